// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// stateComparison compares the states that replicas reach with equal histories. Different histories are a normal result
// of speculation; different states after equal histories are a fault. Unlike checkpointVotes, it covers Backups and
// outlives instances, because the first differing CHECKPOINT may stop the instance.
type stateComparison struct {
	divergence.Monitor
	announced [][]announcement // recent CHECKPOINTs by replica, including this one; at most maxFutureCheckpoints each
}

// timerDiverged stops a fast instance in which this replica has diverged, outside the execution of a batch. The switch
// lets the replica fetch the state of the others; see tryAdopt.
const timerDiverged uint32 = 0x4120

// announcement is the content of a CHECKPOINT. Only those of one instance are comparable: a reconfiguration request
// changes the state in a Backup, but not in a fast instance.
type announcement struct {
	Mark
	instance      uint64
	executedCount uint64 // known only for this replica
}

// find returns a replica's announcement for the same instance and history as a, or nil.
func (c *stateComparison) find(replica protocols.NodeID, a *announcement) *announcement {
	list := c.announced[replica]
	for i := range list {
		if o := &list[i]; o.Position == a.Position && o.instance == a.instance && o.History == a.History {
			return o
		}
	}
	return nil
}

// compareStates records a checkpoint of any replica, and compares the local state there with those of the peers.
func (x *Replica) compareStates(from protocols.NodeID, a announcement) {
	c := &x.comparison
	list := slices.DeleteFunc(c.announced[from], func(o announcement) bool { return o.Position < c.AgreedAt() })
	if len(list) == maxFutureCheckpoints {
		list = slices.Delete(list, 0, 1)
	}
	c.announced[from] = append(list, a)
	own := c.find(x.env.Self(), &a)
	if own == nil {
		return
	}
	equal, different := 0, 0
	for _, replica := range x.cfg.Replicas {
		switch other := c.find(replica, own); {
		case other == nil:
		case other.State == own.State:
			equal++
		default:
			different++
			c.Differs(replica, own.Position, own.executedCount)
		}
	}
	if different > x.cfg.F && !x.kindOf(own.instance).Final {
		x.env.SetTimer(1, timerDiverged, own.instance)
	}
	if equal < x.cfg.N-x.cfg.F {
		return
	}
	c.Agreed(own.Position)
	if x.kindOf(own.instance).Final {
		x.journalCheckpoint(own.executedCount, own.State)
	}
}

// journalCheckpoint records a final state that a quorum shares. It omits an epoch's last state, which may be migrated.
func (x *Replica) journalCheckpoint(index uint64, state protocols.Digest) {
	if x.cfg.Journal != nil && x.wal.mismatch == nil && !x.exec.Ended() {
		x.cfg.Journal.RecordCheckpoint(index, state)
	}
}

// compareAbort compares the last checkpoints of a peer's and this replica's ABORT. Replicas that restart after
// divergence has stopped them exchange only ABORTs.
func (x *Replica) compareAbort(from protocols.NodeID, m *Abort) {
	stopped := x.currentInstanceIfStopped()
	if stopped == nil || len(m.History.Stable) == 0 {
		return
	}
	if own := x.history.conflictWith(m.History.Last()); own != nil && own.Mark == stopped.History.Last() {
		x.comparison.Differs(from, own.Position, own.executedCount)
	}
}

// conflictWith returns the local checkpoint that has the history of m but another state, or nil.
func (l *localHistory) conflictWith(m Mark) *localCheckpoint {
	if own := l.checkpointAt(m.Position); own != nil && own.hasState && own.History == m.History && own.State != m.State {
		return own
	}
	return nil
}

// withReplayedStates returns a logged history with the state digests that the replay computed. They differ only if the
// application has changed. Diverged replicas end a Backup with different digests, so their ABORTs form a proof only
// after a corrected application has recomputed them. checkReplay protects the checkpoints that a quorum shared.
func (x *Replica) withReplayedStates(h History) History {
	h.Stable = slices.Clone(h.Stable)
	for i, m := range h.Stable {
		if own := x.history.conflictWith(m); own != nil {
			h.Stable[i] = own.Mark
		}
	}
	return h
}

// checkReplay stops the replica if one of these stable checkpoints differs from that of an earlier incarnation.
func (x *Replica) checkReplay(stable []localCheckpoint) {
	for i := 0; i < len(stable) && x.wal.mismatch == nil; i++ {
		if x.wal.mismatch = divergence.CheckReplay(x.cfg.Journal, stable[i].executedCount, stable[i].State); x.wal.mismatch != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: x.wal.mismatch.Error()})
		}
	}
}

// Factors by which the log may exceed snapshot_every while no quorum has confirmed the state that would replace it.
const (
	unconfirmedLogFactor = 2
	divergedLogFactor    = 16
)

// compactionThreshold returns the number of requests after which the log is compacted. A Backup's checkpoints are
// stable before they are compared, and a corrected application can repair a state only from the requests. So a replica
// whose program may change, which is one with a journal, waits for the comparison. The bundles of the last checkpoint
// interval do not shorten that wait, because they alone can exceed the threshold. They count twice in
// wrapper.ProjectedWeight.
func (x *Replica) compactionThreshold() uint64 {
	switch {
	case x.cfg.Journal == nil || x.comparison.AgreedAt() >= x.Stable():
		return x.opt.snapshotInterval
	case x.comparison.Diverged():
		return divergedLogFactor*x.opt.snapshotInterval + 2*x.wal.lastBundleWeight
	}
	return unconfirmedLogFactor*x.opt.snapshotInterval + 2*x.wal.lastBundleWeight
}
