// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

const (
	// transferBytes is the size of a marketplace transfer. In this test, a transfer consists of a public key, a number
	// and a signature, which begins at signatureOffset.
	transferBytes, signatureOffset = 126, 62
	devices, portalClients         = 1024, 62
	// restartedReplica is the replica whose log is replayed. Under XPaxos, it is one of the active replicas.
	restartedReplica protocols.NodeID = 1
)

// signatureCheckingApp verifies and counts transactions. The simulator charges it the same CPU costs as the marketplace
// ledger.
type signatureCheckingApp struct {
	protocols.Application
	executedCount *int
}

func (signatureCheckingApp) CoalescesBlocks() bool { return true }

func (signatureCheckingApp) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	transactions, ok := bundle.Decode(op)
	if !ok && len(op) == transferBytes {
		transactions = [][]byte{op}
	}
	for _, tx := range transactions {
		dst = append(dst, protocols.SigCheck{
			Key: [32]byte(tx), Message: tx[:signatureOffset], Signature: tx[signatureOffset:], Cofactored: true,
		})
	}
	return dst
}

func (a signatureCheckingApp) Apply(op []byte, verify protocols.Verify) (results []byte) {
	a.Application.Apply(op, verify)
	for _, c := range a.Checks(nil, op) {
		if verify(c) {
			*a.executedCount++
		}
		results = bundle.AppendResult(results, nil)
	}
	return results
}

// portalLoad simulates closed-loop devices whose transactions pass through the portal's batcher.
type portalLoad struct {
	*batcher.Batcher
	env            protocols.LoadEnv
	key            [32]byte
	committedCount int
}

func (l *portalLoad) Start(env protocols.LoadEnv, _ int) {
	l.env, l.key = env, env.Scheme().Public([32]byte{})
	for range devices {
		l.submit()
	}
	env.WakeAt(env.Now())
}

func (l *portalLoad) Wake(now protocols.Time)           { l.Flush(now) }
func (*portalLoad) Completed(int, protocols.Completion) {}

func (l *portalLoad) submit() {
	tx := make([]byte, signatureOffset, transferBytes)
	binary.BigEndian.PutUint64(tx[copy(tx, l.key[:]):], l.Added())
	signature := l.env.Scheme().Sign([32]byte{}, tx)
	// Add cannot fail, because the queue has room for all devices.
	_ = l.Add(batcher.Submission{Op: append(tx, signature[:]...), OnResult: func([]byte, error) {
		l.committedCount++
		l.submit()
	}})
}

// beforeSnapshotHook is called just before a snapshot replaces a replica's log. The log is longest at that moment.
type beforeSnapshotHook func()

func (f beforeSnapshotHook) Env(_ int, env protocols.Env) protocols.Env { return tappedEnv{env, f} }
func (beforeSnapshotHook) Node(_ int, n protocols.Node) protocols.Node  { return n }

type tappedEnv struct {
	protocols.Env
	tap beforeSnapshotHook
}

func (e tappedEnv) Sub(label string) protocols.Env { return tappedEnv{e.Env.Sub(label), e.tap} }

func (e tappedEnv) Compact(m protocols.WireMessage) {
	switch m.(type) {
	case protocols.StateHolder, *smr.StateRecord:
		e.tap()
	}
	e.Env.Compact(m)
}

// replayCost is the cost of replaying a log at one restart.
type replayCost struct {
	transactions int
	duration     time.Duration
}

// replayingLane wraps one lane (event loop) of a replica. It boots the lane from the log of another simulation, and
// polls to find out when the replay ends.
type replayingLane struct {
	protocols.Node
	boot             protocols.Boot
	replay           *replayCost
	env              protocols.Env
	seenTransactions int
}

func (l *replayingLane) Start(env protocols.Env, _ protocols.Boot) {
	l.Node.Start(env, l.boot)
	l.env = env.Sub("poll")
	l.env.SetTimer(cluster.Hop, 0, 0)
}

func (l *replayingLane) Timeout(t protocols.Timer) {
	if t.Path != l.env.Path() {
		l.Node.Timeout(t)
		return
	}
	if l.seenTransactions < l.replay.transactions {
		l.seenTransactions, l.replay.duration = l.replay.transactions, l.env.Now().Sub(0)
	}
	l.env.SetTimer(10*cluster.Hop, 0, 0)
}

// restartCase describes a cluster of Raspberry Pis on a wired LAN, loaded by one saturated portal.
type restartCase struct {
	entry           protocols.Entry
	bundled         bool
	lastReplicaDown bool // the last replica is down
	options         map[string]int64
}

func (c restartCase) setup(t testing.TB, executed *int) cluster.Setup {
	site, err := topology.Load("lan")
	require.NoError(t, err)
	board, err := profile.Load("pi4")
	require.NoError(t, err)
	options := map[string]int64{"block": 1, "certificates": 1024}
	maps.Copy(options, c.options)
	return cluster.Setup{
		Entry: c.entry, Topology: site, Options: options,
		App:    func() protocols.Application { return signatureCheckingApp{micro.New(micro.Config{}), executed} },
		Config: func(c *netsim.Config) { c.Profile, c.Ledger, c.Observers = board, true, nil },
	}
}

// measureRestart starts a copy of restartedReplica from its current log, without peers, and returns the cost of the
// replay.
func (c restartCase) measureRestart(t testing.TB, from *cluster.World) (r replayCost) {
	boots, err := from.Sim.Boots(restartedReplica)
	require.NoError(t, err)
	s := c.setup(t, &r.transactions)
	s.Replica = func(cfg *protocols.Config) []protocols.Node {
		lanes := c.entry.NewReplica(cfg)
		for i := 0; cfg.Self == restartedReplica && i < len(lanes); i++ {
			lanes[i] = &replayingLane{Node: lanes[i], boot: boots[i], replay: &r}
		}
		return lanes
	}
	w := cluster.New(t, s)
	require.NoError(t, w.Sim.Crash(protocols.Replicas(w.N).Without(restartedReplica)...))
	// Run for 1 ms per transaction, which is twice as long as the replay needs.
	for w.Sim.Now().Sub(0) < time.Second+time.Duration(r.transactions)*time.Millisecond {
		w.Run(t, time.Second)
	}
	require.Equal(t, r.transactions > 0, r.duration > 0, "the replay has not ended")
	return r
}

// run commits the given number of transactions. It returns the goodput and, for each snapshot, the cost of a restart
// just before that snapshot.
func (c restartCase) run(t testing.TB, transactions int) (goodput float64, replays []replayCost) {
	var w *cluster.World
	load := &portalLoad{Batcher: batcher.New(batcher.Config{
		Instances: c.entry.Instances, CanBundle: func() bool { return c.bundled },
	})}
	s := c.setup(t, new(int))
	s.Taps = map[protocols.NodeID]protocols.Adversary{
		restartedReplica: beforeSnapshotHook(func() { replays = append(replays, c.measureRestart(t, w)) }),
	}
	w = cluster.New(t, s)
	options, err := protocols.ResolveOptions(c.entry.Options, s.Options)
	require.NoError(t, err)
	host, err := w.Sim.AddHost(netsim.HostSpec{Place: s.Topology.Replicas[0]})
	require.NoError(t, err)
	require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: protocols.FirstClient, Count: portalClients, Load: load,
		New: func(id protocols.NodeID) protocols.Client {
			return load.AddClient(c.entry.NewClient(&protocols.Config{
				Self: id, Cluster: cluster.ID, N: w.N, F: w.F, Replicas: protocols.Replicas(w.N), Options: options,
			}))
		},
	}))
	if c.lastReplicaDown {
		require.NoError(t, w.Sim.Crash(protocols.NodeID(w.N-1)))
	}
	for load.committedCount < transactions {
		w.Run(t, 100*time.Millisecond)
		require.Less(t, w.Sim.Now().Sub(0).Seconds(), float64(10+load.committedCount/100), "the cluster has stalled")
	}
	return float64(load.committedCount) / w.Sim.Now().Sub(0).Seconds(), replays
}

func longestReplay(replays []replayCost) (r replayCost) {
	for _, x := range replays {
		r = replayCost{max(r.transactions, x.transactions), max(r.duration, x.duration)}
	}
	return r
}

// BenchmarkRestart reports the longest replay during b.N transactions, and during their second half ("late"), in
// simulated time. Set b.N with -benchtime.
func BenchmarkRestart(b *testing.B) {
	for _, e := range mainProtocols() {
		cases := map[string]restartCase{"single": {}, "bundled": {bundled: true}}
		if len(e.Instances) > 0 {
			cases["backup-single"] = restartCase{lastReplicaDown: true}
			cases["backup-bundled"] = restartCase{lastReplicaDown: true, bundled: true}
		}
		// Add cases with frequent checkpoints, because Quorum's Backup protocol orders one large bundle at a time.
		if e.Name == "quorum" {
			short := map[string]int64{"checkpoint": 16, "pbft_checkpoint": 16}
			cases["bundled-16"] = restartCase{bundled: true, options: short}
			cases["backup-bundled-16"] = restartCase{lastReplicaDown: true, bundled: true, options: short}
		}
		for _, name := range slices.Sorted(maps.Keys(cases)) {
			c := cases[name]
			c.entry = e
			b.Run(fmt.Sprint(e.Name, "/", name), func(b *testing.B) {
				if b.N == 1 { // skip the initial run that package testing makes
					return
				}
				goodput, replays := c.run(b, b.N)
				b.ReportMetric(goodput, "tx/s")
				b.ReportMetric(float64(longestReplay(replays).transactions), "replayed-tx")
				b.ReportMetric(longestReplay(replays).duration.Seconds(), "restart-s")
				b.ReportMetric(longestReplay(replays[len(replays)/2:]).duration.Seconds(), "late-restart-s")
			})
		}
	}
}

// One checkpoint interval holds slightly fewer transactions than snapshot_every. The snapshot must not be postponed by
// a whole further interval.
func TestBundlesDoNotDelayASnapshotByAnInterval(t *testing.T) {
	testenv.Slow(t)
	const interval, snapshotEvery = 24, 24*devices/batcher.WindowSize + 100
	for _, e := range mainProtocols() {
		t.Run(e.Name, func(t *testing.T) {
			options := map[string]int64{"checkpoint": interval, "snapshot_every": snapshotEvery}
			_, replays := restartCase{entry: e, bundled: true, options: options}.run(t, 5*snapshotEvery)
			require.Greater(t, len(replays), 1)
			// The bound leaves a margin for requests in flight, which lengthen the replay. The first replay is skipped,
			// because the first bundle is unusually large: it holds the transactions of all devices.
			require.Less(t, longestReplay(replays[1:]).transactions, snapshotEvery*3/2)
		})
	}
}
