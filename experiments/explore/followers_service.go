// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Names of the invariants on how well correct followers are served after GST.
const (
	invariantLag        = "lag"
	invariantContinuity = "continuity"
	invariantMembership = "gossip-membership"
)

const (
	followerSamplePeriod = 250 * time.Millisecond
	// recoveryGracePeriod is the grace period after a fault or a reconfiguration. A follower's lag is measured from the
	// end of this period.
	recoveryGracePeriod = 10 * time.Second
	// maxSourceLag bounds how long a source agent may lack a block that its own replica has executed and certified.
	maxSourceLag = 2 * time.Second
	// A relay or a leaf may lack a certified block for at most baseFollowerLagLimit plus one gossip term. Each Byzantine
	// node adds extraLagPerByzantineNode to this limit, because a follower may have to try every Byzantine node in turn.
	baseFollowerLagLimit, extraLagPerByzantineNode = 10 * time.Second, 20 * time.Second
	// A follower's lag counts as growing if, for lagGrowthTerms consecutive gossip terms, the minimum lag in each term is
	// at least lagGrowthPerTerm higher than in the previous term, even though the follower is receiving blocks.
	lagGrowthPerTerm, lagGrowthTerms = 500 * time.Millisecond, 4
	// toleratedLag is the delay that a Byzantine validator can add before a follower switches to another peer.
	toleratedLag = 6 * time.Second
	// A relay must join the gossip within maxTermsToJoin gossip terms. After that, it must gossip in minGossipPercent
	// percent of the terms. It may miss extraMissedTerms further terms, because a short run can begin and end with the
	// term of a Byzantine proposer.
	maxTermsToJoin, minGossipPercent, extraMissedTerms = 3, 70, 1
)

// serviceChecker samples the correct followers of a run, and keeps the first violation.
type serviceChecker struct {
	x               *simulation
	termLength      time.Duration
	nextSampleAt    protocols.Time // the time of the next sample
	disturbedAt     protocols.Time // GST or the latest reconfiguration; 0 if there is neither
	epoch           uint64
	maxLag          time.Duration
	followers       []followerRecord
	servableHeights []heightTimeline // the blocks that each replica could serve
	finalHeights    []heightTimeline // the blocks that each replica has certified and finalized
	violation       *protocols.Violation
}

// followerRecord holds what the serviceChecker has observed of one correct follower.
type followerRecord struct {
	id protocols.NodeID
	// isFaultFreeRelay is true for a relay that no fault affects. mustGossip is true if the relay is also required to
	// gossip, which is the case only if enough relays are connected.
	isFaultFreeRelay, mustGossip bool
	// recovered is set once the follower has a block that was certified after the grace period for recovery.
	recovered          bool
	stateTransferCount uint64
	height             uint64 // at the last sample
	crossedAt          uint64 // the height after the last state transfer that a reconfiguration made necessary
	growth             lagGrowth
	// timeInGossip and timeOutOfGossip are how long the relay has and has not been a gossip member.
	timeInGossip, timeOutOfGossip time.Duration
}

// newServiceChecker returns the checker for the followers of a run. It returns nil if the scenario's network or hosts
// may be too slow for the lag limits to apply.
func newServiceChecker(x *simulation) *serviceChecker {
	s := x.s
	if !timelyAfterGST(s) {
		return nil
	}
	v := &serviceChecker{
		x: x, termLength: relay.TermRounds * s.Gossip.Round.Std(), disturbedAt: protocols.Time(CalmAt(s)),
		servableHeights: make([]heightTimeline, s.Machines()), finalHeights: make([]heightTimeline, s.Machines()),
	}
	relays := protocols.Group(scenario.Members(0, s.Gossip.Nodes).IDs())
	connected := slices.DeleteFunc(slices.Clone(relays), x.Lies)
	byzantineRelays := len(relays) - len(connected)
	v.maxLag = baseFollowerLagLimit + v.termLength + time.Duration(byzantineRelays+len(s.Byzantine()))*extraLagPerByzantineNode
	faulty := *s
	faulty.Faults = slices.DeleteFunc(slices.Clone(s.Faults), isValidatorDelay)
	for _, t := range disruptions(&faulty) {
		if connected = connected.Without(t.Node); t.Node.IsReplica() {
			connected = nil
		}
	}
	gossips := s.Gossip.Way == scenario.WayPAG && s.Gossip.Round.Std() >= gossipRoundLength && byzantineRelays == 0 &&
		len(s.Byzantine()) <= 1 && len(connected) >= (&relay.Config{Gossip: *x.Gossip.Config}).MinMembers()
	for _, id := range x.liveFollowers() {
		ok := connected.Index(id) >= 0
		v.followers = append(v.followers, followerRecord{id: id, isFaultFreeRelay: ok, mustGossip: ok && gossips})
	}
	return v
}

// timelyAfterGST reports whether the network and the hosts are fast and reliable after GST, so that any delay of a
// block must be caused by the protocols.
func timelyAfterGST(s *scenario.Scenario) bool {
	permanent := func(f scenario.Fault) bool { return f.For == 0 && f.Kind != "clock" && !isValidatorDelay(f) }
	return s.Costs == scenario.CostsNone && s.Loss == 0 && !slices.ContainsFunc(s.Faults, permanent) &&
		slices.Contains([]string{"lan", "lan-1ms", "lan-10ms"}, s.Topology) &&
		s.Options.Set[certificatesOption] == deployedCertificateCount
}

// isValidatorDelay reports whether a fault only models the network distance between validators.
func isValidatorDelay(f scenario.Fault) bool {
	other := func(n scenario.Node) bool { _, ok := n.Replica(); return !ok }
	return f.Kind == "slow-link" && f.For == 0 && (f.Delay+f.Jitter).Std() <= maxValidatorDelay &&
		len(f.From) > 0 && len(f.To) > 0 && !slices.ContainsFunc(slices.Concat(f.From, f.To), other)
}

// sampleUntil runs the simulation to the last sampling time that is not after end.
func (v *serviceChecker) sampleUntil(end protocols.Time) (stopped bool, err error) {
	for ; v.nextSampleAt <= end && v.violation == nil; v.nextSampleAt = v.nextSampleAt.Add(followerSamplePeriod) {
		if err = v.x.Sim.Run(v.nextSampleAt); err != nil || v.x.Sim.Now() < v.nextSampleAt {
			return err == nil, err
		}
		v.sample(v.nextSampleAt)
	}
	return false, nil
}

func (v *serviceChecker) sample(now protocols.Time) {
	x := v.x
	if x.progress.epoch > v.epoch {
		v.epoch, v.disturbedAt = x.progress.epoch, max(v.disturbedAt, now)
	}
	var steady protocols.Time
	if v.disturbedAt > 0 {
		steady = v.disturbedAt.Add(recoveryGracePeriod)
	}
	for i := range v.servableHeights {
		id := protocols.NodeID(i)
		servable := min(x.certifiedHeights.heightByReplica[i], x.progress.executedIndex[i])
		if x.s.Checks.Timely && x.Entry.FaultModel == protocols.CrossFault && len(x.s.Byzantine()) > 0 {
			// Count only final blocks. If a Byzantine replica withholds its CONFIRM, even a certified block stays tentative
			// at this replica until the view ends.
			servable = min(servable, x.certifiedHeights.finalIndexes[i])
			// An earlier block may also lack the vote of another replica, for as long as that replica's CONFIRM is withheld.
			v.finalHeights[i].add(now, servable)
			overdue := v.finalHeights[i].heightAt(now.Add(-x.s.Options.Resolved.Duration("client_timeout_max")))
			servable = max(min(servable, x.certifiedHeights.certifiableHeight(x.s.F)), overdue)
		}
		v.servableHeights[i].add(now, servable)
		if x.Faulty(id) || x.progress.isNonMember[i] {
			continue
		}
		height := x.Gossip.Followers.SourceHeight(id)
		if lag := min(v.servableHeights[i].lag(now, height), now.Sub(steady)); lag > maxSourceLag {
			v.recordViolation(invariantLag, id, "the source agent at height %d is %s behind its replica; the limit is %s",
				height, lag, maxSourceLag)
		}
	}
	for i := range v.followers {
		v.checkBlocks(&v.followers[i], now, steady)
		v.checkMembership(&v.followers[i], now)
	}
}

// blockLength returns the number of requests per block in the epoch of a record.
func (v *serviceChecker) blockLength(r *epoch.Record) int {
	if length, ok := r.Setting(scenario.BlockOption); ok {
		return int(length)
	}
	return v.x.s.Options.Resolved.Int(scenario.BlockOption)
}

func (v *serviceChecker) checkBlocks(f *followerRecord, now, steady protocols.Time) {
	if now == 0 || now < steady && !f.isFaultFreeRelay { // the follower may not be running
		f.recovered = now >= steady
		return
	}
	s, name := v.x.statusOf(f.id), f.id-scenario.FirstMember
	// From epoch 2 on, allow a state transfer if the follower has not reached the start of the epoch. The blocks that the
	// follower needs may no longer be certifiable: new replicas start from a snapshot, so after several reconfigurations
	// too few replicas may have those blocks.
	trail := v.x.Gossip.Followers.Follower(int(name)).Trail()
	orphaned := trail.Record().Epoch >= 2 && f.height < trail.Begun()
	// Followers cross a change of the block length by a state transfer.
	resized := v.blockLength(trail.At(trail.Begun())) != v.blockLength(trail.Record())
	crosses := orphaned || resized && f.height <= trail.Begun()
	// Its peers then fetch states too, and those that fetch a later state lack the follower's next block. That excuses
	// one more transfer.
	mayTransfer := crosses || f.crossedAt > 0 && f.height == f.crossedAt
	f.height = s.Applied
	if s.Transfers > f.stateTransferCount && crosses {
		f.crossedAt = s.Applied
	}
	if s.Transfers > f.stateTransferCount && (f.recovered || f.isFaultFreeRelay) && !mayTransfer {
		v.recordViolation(invariantContinuity, f.id,
			"follower m%d stayed connected, but needed a state transfer to reach height %d", name, s.Applied)
	}
	ledger := v.x.certifiedHeights.ledgerHeights
	f.stateTransferCount, f.recovered = s.Transfers, f.recovered || s.Applied > ledger.heightAt(steady)
	lag := max(0, min(ledger.lag(now, s.Applied), now.Sub(steady))).Round(time.Millisecond)
	if lag > v.maxLag {
		v.recordViolation(invariantLag, f.id, "follower m%d at height %d is %s behind the ledger; the limit is %s",
			name, s.Applied, lag, v.maxLag)
	}
	if f.growth.add(int64(now)/int64(v.termLength), s.Applied, lag) >= lagGrowthTerms &&
		(lag > toleratedLag || len(v.x.s.Byzantine()) == 0) {
		v.recordViolation(invariantLag, f.id, "follower m%d gets blocks, but its lag has grown for %d terms in a row, to %s",
			name, lagGrowthTerms, lag)
	}
}

func (v *serviceChecker) checkMembership(f *followerRecord, now protocols.Time) {
	i := int(f.id - scenario.FirstMember)
	if !f.mustGossip || now < v.disturbedAt.Add(maxTermsToJoin*v.termLength) {
		return
	}
	standing := v.x.Gossip.Followers.Relay(i).Standing()
	if standing == relay.Member {
		f.timeInGossip += followerSamplePeriod
		return
	}
	f.timeOutOfGossip += followerSamplePeriod
	total := f.timeInGossip + f.timeOutOfGossip + max(0, protocols.Time(v.x.s.Window.Total()).Sub(now))
	if f.timeOutOfGossip > total*(100-minGossipPercent)/100+extraMissedTerms*v.termLength {
		v.recordViolation(invariantMembership, f.id,
			"relay m%d (%s) has missed %.1f of the run's %.1f terms, but must gossip in %d %% of them",
			i, standing, f.timeOutOfGossip.Seconds()/v.termLength.Seconds(), total.Seconds()/v.termLength.Seconds(), minGossipPercent)
	}
}

func (v *serviceChecker) recordViolation(invariant string, node protocols.NodeID, format string, args ...any) {
	if v.violation == nil {
		v.violation = &protocols.Violation{Invariant: invariant, At: v.nextSampleAt, Node: node, Detail: fmt.Sprintf(format, args...)}
	}
}

// lagGrowth detects a follower that advances more slowly than the ledger. Comparing the minimum lag of each term
// ignores delays from which the follower recovers.
type lagGrowth struct {
	term                   int64
	height                 uint64 // at the start of the term
	minLag, previousMinLag time.Duration
	risingTermCount        int
}

// add records a sample, and returns the number of consecutive complete terms in which the lag has grown.
func (g *lagGrowth) add(term int64, height uint64, lag time.Duration) int {
	if term != g.term {
		if g.risingTermCount++; height == g.height || g.minLag < g.previousMinLag+lagGrowthPerTerm {
			g.risingTermCount = 0
		}
		g.term, g.height, g.previousMinLag, g.minLag = term, height, g.minLag, lag
	}
	g.minLag = min(g.minLag, lag)
	return g.risingTermCount
}
