// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// stallTimeout is the default of the option client_timeout_max.
const stallTimeout = 8 * time.Second

// replicaWithBlock returns one of n replicas after it has committed slot 1, which is a block for a reader.
func replicaWithBlock(t *testing.T, self protocols.NodeID, n int) *fixture {
	options, err := protocols.ResolveOptions(Options(), map[string]int64{"block": 1})
	require.NoError(t, err)
	return newFixture(t, self, n, func(x *Replica) {
		x.cfg.Options, x.cfg.Readers = options, nodes{protocols.FirstAgent}
	}).commit(1)
}

// commit commits a slot of view 0 at replica 1 or at a passive replica.
func (f *fixture) commit(seq uint64) *fixture {
	if x := f.replica; !x.active() {
		f.receive(1, lazyOf(entryOf(0, seq, digestOf(seq), x.group.Members...), batchOf(seq)))
	} else if f.receive(0, prepareOf(seq, seq)); !x.singleFollower() {
		f.receive(2, commitOf(2, seq, seq))
	}
	require.Equal(f.t, seq, f.replica.exec.Executed())
	return f
}

// signsAfter delivers a CONFIRM from each sender, lets the others become overdue, and reports whether the replica signs.
func (f *fixture) signsAfter(m smr.Confirm, senders ...protocols.NodeID) bool {
	for _, id := range senders {
		f.Deliver(f.replica, id, "", &m)
	}
	f.Advance(f.replica, time.Second)
	return len(scripted.Sent[*smr.Certify](f.Host)) > 0
}

func TestFinalityDependsOnConfirmersAndDiskLoss(t *testing.T) {
	for name, c := range map[string]struct {
		n          int
		self       protocols.NodeID
		loss       diskLoss
		confirmers nodes
		final      bool
	}{
		"active, whole group":                    {5, 1, diskLoss{}, nodes{0, 2}, true},
		"active, all but one member":             {5, 1, diskLoss{}, nodes{0, 3, 4}, false},
		"active, barred from this view":          {5, 1, diskLoss{firstSafeView: 1}, nodes{0, 2}, false},
		"passive, whole group":                   {5, 4, diskLoss{}, nodes{0, 1, 2}, true},
		"passive, all but one member":            {5, 4, diskLoss{}, nodes{0, 1, 3}, false},
		"passive and barred, whole group":        {5, 4, diskLoss{firstSafeView: 2}, nodes{0, 1, 2}, true},
		"passive and recovering":                 {5, 4, diskLoss{logIncomplete: true}, nodes{0, 1, 2}, false},
		"t=1, active with the passive":           {3, 1, diskLoss{}, nodes{2}, false},
		"t=1, passive alone":                     {3, 2, diskLoss{}, nil, false},
		"t=1, passive with the primary":          {3, 2, diskLoss{}, nodes{0}, true},
		"t=1, passive barred from this view":     {3, 2, diskLoss{firstSafeView: 1}, nodes{1}, true},
		"t=1, passive barred from the next view": {3, 2, diskLoss{firstSafeView: 2}, nodes{1}, false},
	} {
		f := replicaWithBlock(t, c.self, c.n)
		f.replica.diskLoss = c.loss
		require.Equal(t, c.final, f.signsAfter(smr.Confirm{Position: 1}, c.confirmers...), name)
	}
}

func TestFinalityNeedsEntryAndConfirmsOfTheCurrentView(t *testing.T) {
	all := protocols.Replicas(4)
	require.False(t, replicaWithBlock(t, 4, 5).signsAfter(smr.Confirm{}, all...), "earlier slot")
	require.False(t, replicaWithBlock(t, 4, 5).signsAfter(smr.Confirm{Term: 1, Position: 1}, all...), "later view")

	f := replicaWithBlock(t, 4, 5).enterView(1)
	require.False(t, f.signsAfter(smr.Confirm{Term: 1, Position: 1}, all...), "entry of an earlier view")

	f = replicaWithBlock(t, 4, 5)
	require.False(t, f.signsAfter(smr.Confirm{Position: 1}, 0, 1))
	f.enterView(1).receive(1, lazyOf(entryOf(1, 1, digestOf(1), 0, 1, 3), batchOf(1)))
	require.False(t, f.signsAfter(smr.Confirm{Term: 1, Position: 1}, 3), "CONFIRMs of two views")
	require.True(t, f.signsAfter(smr.Confirm{Term: 1, Position: 1}, 0, 1))
}

func TestFinalityNeedsTheCommittedBatchToBeExecuted(t *testing.T) {
	for name, edit := range map[string]func(*slotLog){
		"not committed": func(l *slotLog) { l.lastCommitted = 0 },
		"not executed":  func(l *slotLog) { l.slotAt(1).executed = false },
		"other batch":   func(l *slotLog) { l.slotAt(1).executedDigest = digestOf(2) },
	} {
		f := replicaWithBlock(t, 4, 5)
		edit(&f.replica.log)
		require.False(t, f.signsAfter(smr.Confirm{Position: 1}, 0, 1, 2), name)
	}
}

func TestPassiveReplicaReplacesNoConfirmWithoutReaders(t *testing.T) {
	f := replicaWithBlock(t, 2, 3)
	f.replica.cfg.Readers = nil
	require.False(t, f.boot(protocols.Boot{}).commit(1).signsAfter(smr.Confirm{Position: 1}, 0))
}

func TestReplicaConfirmsNothingBeforeItsViewAndEpochHaveStarted(t *testing.T) {
	f := replicaWithBlock(t, 1, 5)
	require.Empty(t, scripted.Sent[*smr.Confirm](f.enterView(1).ask(1).Host))
	f = replicaWithBlock(t, 1, 5)
	sentOnce[*smr.Confirm](f.ask(0))
	f.replica.Follow(&smr.Changes{Missing: new(smr.Missing)})
	require.Empty(t, scripted.Sent[*smr.Confirm](f.ask(0).Host))
}

func (f *fixture) ask(view uint64) *fixture {
	f.Now = f.Now.Add(time.Second)
	return f.receive(4, &smr.Confirm{Term: view, Position: 1, Ask: true})
}

func TestPassiveReplicaSyncsTheEntryThatItCounts(t *testing.T) {
	f := replicaWithBlock(t, 2, 3)
	require.True(t, f.signsAfter(smr.Confirm{Position: 1}, 0))
	require.Len(t, sentOnce[*ViewChange](f.boot(f.Crash()).enterView(1)).Log, 1)
}

func TestPassiveReplicaReportsAStallToTheWholeGroup(t *testing.T) {
	f := replicaWithBlock(t, 4, 5).receive(2, &smr.Confirm{Position: 1})
	reportedWithin := func(d time.Duration) (to nodes) {
		f.Advance(f.replica, d)
		for _, s := range f.Sends {
			if m, ok := s.Message.(*smr.Confirm); ok && !m.Ask {
				to = append(to, s.To...)
			}
		}
		return to
	}
	require.Empty(t, reportedWithin(stallTimeout-1))
	require.Equal(t, nodes{0, 1, 2}, reportedWithin(1))
}

func TestStallReportEndsTheViewOnlyIfACertificateIsOverdue(t *testing.T) {
	certify := func(blocks ...int) func(*fixture) {
		return func(f *fixture) {
			own := scripted.Sent[*smr.Certify](f.Host)
			for _, i := range blocks {
				for _, id := range (nodes{0, 2}) {
					m := *own[i]
					m.Signature = authOf(id).Sign(smr.TagCertify, m.Digest(authOf(id)))
					f.receive(id, &m)
				}
			}
		}
	}
	restart := func(f *fixture) {
		f.Now = f.Now.Add(1)
		f.boot(f.Crash()).receive(0, &smr.Confirm{Position: 2}).receive(2, &smr.Confirm{Position: 2})
	}
	for name, c := range map[string]struct {
		before    func(*fixture)
		wait      time.Duration
		from      protocols.NodeID
		ask, ends bool
	}{
		"first block is overdue":   {certify(1), stallTimeout, 4, false, true},
		"last block is overdue":    {certify(0), stallTimeout, 4, false, true},
		"too early":                {certify(), stallTimeout - 1, 4, false, false},
		"replayed after a restart": {restart, stallTimeout, 4, false, false},
		"request for CONFIRM":      {certify(), stallTimeout, 4, true, false},
		"active sender":            {certify(), stallTimeout, 2, false, false},
		"certified":                {certify(0, 1), stallTimeout, 4, false, false},
		"stable checkpoint":        {func(f *fixture) { f.stabilize() }, stallTimeout, 4, false, false},
	} {
		f := replicaWithBlock(t, 1, 5).commit(2)
		f.Now = f.Now.Add(time.Second)
		c.before(f.receive(0, &smr.Confirm{Position: 2}).receive(2, &smr.Confirm{Position: 2}))
		f.Now = f.Now.Add(c.wait)
		f.receive(c.from, &smr.Confirm{Position: 2, Ask: c.ask})
		require.Equal(t, c.ends, f.replica.view == 1, name)
	}
}

// The first quorum may contain only one holder of an entry, and that replica may be Byzantine.
func TestWipedReplicaWaitsTwoDeltaForTheRemainingRecalls(t *testing.T) {
	recallQuorum := func(f *fixture) *fixture {
		f.replica.opt.delta = 5 * time.Second
		for _, id := range (nodes{0, 1, 3}) {
			f.receive(id, recallOf(id, f.replica.view+1))
		}
		f.Advance(f.replica, 2*f.replica.opt.delta)
		require.True(t, f.replica.diskLoss.recovering())
		return f
	}
	f := recallQuorum(wipedPassiveReplica(t)).receive(2, recallOf(2, 1))
	require.False(t, f.replica.diskLoss.recovering(), "all have answered")

	f = recallQuorum(recallQuorum(wipedPassiveReplica(t)).enterView(1)) // each view has its own wait
	f.Advance(f.replica, f.replica.opt.delta)
	require.False(t, f.replica.diskLoss.recovering(), "the wait has ended")
}

func TestPassiveReplicaVouchesOnlyAfterPollingAndCatchingUp(t *testing.T) {
	require.True(t, followerAtSlot2(t).replica.vouchBarrier()(), "an active replica vouches at once")

	f := passiveAtSlot2(t)
	passed := f.replica.vouchBarrier()
	sentOnce[*Status](f)
	require.False(t, passed())
	f.waitTwoDelta()
	require.True(t, passed())

	f = newFixture(t, 2, 3).receive(0, proofOf(2, stateAtSlot2(t)))
	passed = f.replica.vouchBarrier()
	f.waitTwoDelta().commit(1)
	require.False(t, passed())
	f.commit(2)
	require.True(t, passed())
}
