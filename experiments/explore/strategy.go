// SPDX-License-Identifier: Apache-2.0

package explore

import "github.com/edgebft/edgebft/experiments/scenario"

// Strategy is a way of choosing faults.
type Strategy struct {
	Name, Doc string
	// weight is the relative probability of drawing this strategy.
	weight int
	// faultKinds lists the kinds of fault to draw from. The field byzantineLevel selects the number of Byzantine
	// replicas: 0 means none, 1 means between 0 and f, and 2 means exactly f.
	faultKinds     []string
	byzantineLevel int
	// attack, if set, names the only attack that is used. The strategy applies only if that attack is registered.
	attack string
	// prefersOwnAttacks prefers the protocol's own attacks, if it has any.
	prefersOwnAttacks bool
	// lossy makes the network drop a large part of all messages before GST.
	lossy bool
	// failsLeaders makes the leader fail several times, so that views change.
	failsLeaders bool
	// hasTriggeredFaults adds event-triggered faults.
	hasTriggeredFaults bool
	// manyRequests gives schedules many requests and small values for options such as the checkpoint interval, so that
	// checkpoints, snapshots, certificates and state transfers are frequent.
	manyRequests bool
	// manyTimeouts makes the schedule long enough for many timeouts to expire in sequence.
	manyTimeouts bool
	// variesLeaderAndLoad draws failsLeaders, manyRequests and reconfigures anew for each schedule.
	variesLeaderAndLoad bool
	// chainsFaults often gives schedules f=2, with one Byzantine replica, so that a disk can be lost too.
	chainsFaults bool
	// usesPriorities lets random message priorities, instead of network delays, decide the delivery order.
	usesPriorities bool
	// failsLinks makes links between replicas fail permanently.
	failsLinks bool
	// reconfigures adds reconfigurations.
	reconfigures bool
	// finishDraw, if set, completes the schedule after all other draws.
	finishDraw func(sp *Space, f *faultDraw)
	// checksThroughput makes schedules check that the protocol reaches its declared share of the fault-free rate.
	checksThroughput bool
	// manyEpochs gives schedules f=2 and at least two reconfigurations.
	manyEpochs bool
	// odds, if set, holds the probabilities with which the strategy combines features.
	odds *featureOdds
	// seedPeriod, if set, assigns the seeds seedOffset, seedOffset+seedPeriod and so on to this strategy. The schedules
	// of all other seeds are unaffected. If strategies are selected by name, Strategy.weight applies instead.
	seedPeriod, seedOffset int64
}

// checksTimeliness reports whether the strategy's schedules set checks.timely.
func (s *Strategy) checksTimeliness() bool { return s.odds != nil || s.Name == backstopStrategy }

var (
	nodeFaultKinds = []string{"crash", "pause", "slow-disk", "disk-corrupt", "disk-error", "disk-full", "isolate", "clock", "disk-misdirect"}
	pathFaultKinds = []string{"partition", "isolate", "slow-link", "loss", "duplicate", "reorder", "corrupt", "capacity", "clog"}
	allFaultKinds  = []string{"crash", "pause", "partition", "isolate", "slow-link", "loss", "duplicate", "reorder", "corrupt", "capacity", "clog", "slow-cpu", "slow-disk", "disk-corrupt", "disk-error", "disk-full", "clock", "disk-misdirect"}
)

// strategies lists the strategies for clusters, in reporting order.
var strategies = []Strategy{
	{Name: "swarm", Doc: "any mixture of faults, with up to f Byzantine replicas", weight: 30, faultKinds: allFaultKinds, byzantineLevel: 1},
	{Name: "crashes", Doc: "crashes with intact, wiped or corrupt disks, pauses, slow, full or failing disks, misdirected writes; no Byzantine faults", weight: 12, faultKinds: nodeFaultKinds},
	{Name: "network", Doc: "partitions, loss, delay, congestion, limited bandwidth; no Byzantine or crash faults", weight: 8, faultKinds: pathFaultKinds},
	{Name: "byzantine", Doc: "f Byzantine replicas, each with an attack of its own, and few other faults", weight: 14, faultKinds: []string{"isolate", "slow-link", "clog"}, byzantineLevel: 2},
	{Name: "traitors", Doc: "f replicas with protocol-specific attacks, while leaders fail and other replicas restart", weight: 14, faultKinds: []string{"isolate", "crash", "slow-link"}, byzantineLevel: 2, prefersOwnAttacks: true, failsLeaders: true},
	{Name: "views", Doc: "leaders fail in sequence, replicas restart from their logs, events trigger faults", weight: 10, faultKinds: []string{"crash", "isolate", "partition", "clog"}, byzantineLevel: 1, failsLeaders: true, hasTriggeredFaults: true},
	{Name: "byzzfuzz", Doc: "f replicas that send plausibly mutated messages in some rounds, and random partitions", weight: 8, faultKinds: []string{"partition", "isolate"}, byzantineLevel: 2, attack: "byzzfuzz"},
	{Name: "twins", Doc: "f identities, each shared by two replicas that communicate with subsets of the others", weight: 6, faultKinds: []string{"isolate", "crash"}, byzantineLevel: 2, attack: "twins", failsLeaders: true},
	{Name: "lossy", Doc: "a tenth to two thirds of all messages are lost, with f Byzantine replicas: quorums form in many ways", weight: 13, faultKinds: []string{"isolate", "crash"}, byzantineLevel: 2, lossy: true},
	{Name: "long", Doc: "50 to 200 requests and small windows: checkpoints, state transfer and compacted logs under crashes", weight: 5, faultKinds: []string{"crash", "pause", "isolate", "partition", "loss", "clog"}, byzantineLevel: 1, manyRequests: true},
	{Name: "pctcp", Doc: "random priorities of messages instead of delays, for bugs of depth 1 to 3 (PCTCP), with f Byzantine replicas and, in half of them, failing leaders", weight: 12, faultKinds: []string{"isolate", "crash"}, byzantineLevel: 2, prefersOwnAttacks: true, failsLeaders: true, usesPriorities: true},
	{Name: "links", Doc: "links between replicas fail permanently, but a majority stays connected; for crash fault tolerant protocols only", weight: 10, faultKinds: []string{"crash", "slow-link"}, failsLinks: true},
	{Name: "members", Doc: "reconfiguration: replicas join and leave, singly or in groups, under crashes, partitions and a few Byzantine faults", weight: 4, faultKinds: []string{"crash", "pause", "isolate", "partition", "slow-link", "loss", "clog"}, byzantineLevel: 1, reconfigures: true},
	{Name: "forgery", Doc: "f replicas forge requests, certificates and proposals, while leaders fail and other replicas restart", weight: 16, faultKinds: []string{"isolate", "crash", "loss"}, byzantineLevel: 2, attack: "forge", failsLeaders: true},
	{Name: "held", Doc: "one or two message types are held back, often for all but one replica, which then crashes", weight: 6, faultKinds: []string{"isolate"}, byzantineLevel: 1, finishDraw: (*Space).holdMessageTypes},
	{Name: "handover", Doc: "as held, during a reconfiguration", weight: 3, reconfigures: true, manyTimeouts: true, finishDraw: (*Space).holdMessageTypes},
	{Name: "disks", Doc: "all replicas lose their disks in turn, each after the previous one has recovered", weight: 2, manyRequests: true, manyTimeouts: true, finishDraw: (*Space).loseDisks},
	{Name: "restarts", Doc: "after every handler, the replica is rebuilt from its log and must not contradict its earlier messages", weight: 1, faultKinds: []string{"isolate"}, failsLeaders: true, finishDraw: (*Space).enableRestartCheck},
	{Name: scenario.Rounds, Doc: "one identity is shared by two replicas, and each phase of the first rounds has its own partition", weight: 12, byzantineLevel: 2, attack: "twins", finishDraw: (*Space).drawTwinRounds},
	{Name: scenario.Forks, Doc: "certificates are hidden from all but one replica, so that competing branches grow; for protocols on kit/blockchain only", weight: 40, finishDraw: (*Space).drawForks},
	{Name: "delays", Doc: "no faults: random delays and contention, and timers of any length", weight: 4, faultKinds: []string{"slow-link"}},
	{
		Name: followersStrategy, weight: 10, faultKinds: append([]string{"crash", "crash", "pause", "clock"}, memberLinkFaultKinds...),
		Doc: "relays and leaves follow the cluster under crashes, lost disks, wrong clocks, bad links, distant " +
			"validators, and Byzantine relays and validators; runs only if named",
	},
	{
		Name: "fields", weight: 10, seedPeriod: 5, seedOffset: 23, faultKinds: []string{"isolate", "crash", "clog"}, byzantineLevel: 2,
		attack: alterAttack, variesLeaderAndLoad: true,
		Doc: "f replicas alter any field of some message types and authenticate the result, often while leaders fail",
	},
	{
		Name: "moments", weight: 10, seedPeriod: 5, seedOffset: 26, byzantineLevel: 1, attack: alterAttack, chainsFaults: true,
		finishDraw: (*Space).chainFaults,
		Doc: "faults begin just after a client accepts, in a view change or switch, and during or after a disk recovery, " +
			"while up to f replicas alter fields",
	},
	{
		Name: devicesStrategy, weight: 10, seedPeriod: 80, seedOffset: 75,
		Doc: "hundreds of mostly idle clients in an open loop, default options, and up to f replicas that stay crashed",
	},
	{
		Name: "epochs", weight: 10, seedPeriod: 80, seedOffset: 35, faultKinds: []string{"crash", "isolate", "slow-link"}, byzantineLevel: 1,
		reconfigures: true, manyEpochs: true,
		Doc: "f=2 and at least two reconfigurations, with enough time to complete them, under crashes and Byzantine faults",
	},
	{
		Name: "combined", weight: 10, seedPeriod: 20, seedOffset: 22, odds: &combinedOdds,
		Doc: "default timeouts and any combination of readers, f=2, colluding replicas, disk loss, reconfigurations, edge, " +
			"gateways, shared channels, clients that choose their timing, and false answers to probes",
	},
	{
		Name: "readers", weight: 10, seedPeriod: 20, seedOffset: 27, odds: &readersOdds,
		Doc: "as combined, always with readers, and mostly with f=2 and disk loss or withheld messages",
	},
	{
		Name: portalsStrategy, weight: 10, seedPeriod: 40, seedOffset: 31, odds: &portalsOdds,
		Doc: "as combined, with the marketplace behind up to three portals, which may crash or be Byzantine",
	},
	{
		Name: sessionsStrategy, weight: 10, seedPeriod: 40, seedOffset: 33, faultKinds: []string{"crash", "isolate", "partition"},
		byzantineLevel: 1, failsLeaders: true, manyRequests: true, finishDraw: (*Space).drawSessions,
		Doc: "devices enrol, sign requests and are revoked, behind a gateway that replays and forges, while leaders fail",
	},
	{
		Name: "censorship", weight: 10, seedPeriod: 40, seedOffset: 49, odds: &censorshipOdds,
		Doc: "as combined, always with replicas that ignore some clients, and for longer than a request may wait",
	},
	{
		Name: invariantStableLeader, weight: 10, seedPeriod: 20, seedOffset: 34, odds: &stableLeaderOdds,
		Doc: "as combined, with correct and timely replicas, and mostly with a client that chooses its timing",
	},
	{
		Name: invariantSlowLeader, weight: 10, seedPeriod: 40, seedOffset: 29, odds: &slowLeaderOdds,
		Doc: "as combined, with edge and replicas that slow down gradually; for RBFT only",
	},
	{
		Name: backstopStrategy, weight: 10, seedPeriod: 200, seedOffset: 100,
		Doc: "a closed loop with hundreds of clients per process, and leaders that slow down at any pace",
	},
	{
		Name: clocksStrategy, weight: 10, seedPeriod: 200, seedOffset: 150,
		Doc: "any clocks step by up to ten years, also back and forth, and the marketplace's time must run again afterwards",
	},
	{Name: Throughput, Doc: "default options and a steady load: after faults, or with Byzantine replicas that do not lead, the declared share of the fault-free rate is reached", weight: 10, checksThroughput: true, seedPeriod: throughputSeedPeriod},
}

// Strategies lists all strategies.
func Strategies() []Strategy { return append([]Strategy(nil), strategies...) }
