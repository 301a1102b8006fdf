// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// checkpointVotes tracks the CHECKPOINTs of the current instance.
//
// Invariant: in a fast instance, peers[i].matchedPosition is 0 or a position at which replica i announced the same
// checkpoint as this replica. So the minimum over all replicas is stable.
type checkpointVotes struct {
	peers    []peerCheckpoints // indexed by replica, including this one
	stableAt protocols.Time    // when a checkpoint last became stable in this instance
	// announcedPosition is the position of this replica's last CHECKPOINT.
	announcedPosition uint64
}

// reset discards the votes of the previous instance.
func (c *checkpointVotes) reset() {
	clear(c.peers)
	c.stableAt, c.announcedPosition = distantPast, 0
}

// recordLocal counts this replica's new checkpoint, and the matching checkpoints that peers have already announced.
func (c *checkpointVotes) recordLocal(self protocols.NodeID, m Mark) {
	for i := range c.peers {
		p := &c.peers[i]
		if protocols.NodeID(i) == self {
			p.matchedPosition = m.Position
		} else if j := slices.Index(p.futureCheckpoints, m); j >= 0 {
			p.matchedPosition = m.Position
			p.futureCheckpoints = slices.Delete(p.futureCheckpoints, 0, j+1)
		}
	}
}

// watermarks returns the highest position at which all replicas' checkpoints match, and the highest position that is
// stable at all replicas. localStable is this replica's last stable position.
func (c *checkpointVotes) watermarks(self protocols.NodeID, localStable uint64) (matched, stableAtAll uint64) {
	matched, stableAtAll = c.peers[0].matchedPosition, localStable
	for i := range c.peers {
		matched = min(matched, c.peers[i].matchedPosition)
		if protocols.NodeID(i) != self {
			stableAtAll = min(stableAtAll, c.peers[i].stablePosition)
		}
	}
	return matched, stableAtAll
}

// peerCheckpoints summarises the CHECKPOINTs that one replica has sent in the current instance.
type peerCheckpoints struct {
	matchedPosition   uint64 // highest position at which the peer's checkpoint equals the local one
	stablePosition    uint64 // highest position that the peer reports as stable
	futureCheckpoints []Mark // the peer's checkpoints beyond the local history, ascending
}

// maxFutureCheckpoints bounds peerCheckpoints.futureCheckpoints. At the bound, the oldest checkpoint is evicted.
const maxFutureCheckpoints = 64

// takeCheckpointIfDue records and returns a new checkpoint if the history's length is a multiple of the checkpoint
// interval. Otherwise it returns nil.
func (x *Replica) takeCheckpointIfDue() *localCheckpoint {
	n := x.history.len()
	if n%x.opt.checkpointInterval != 0 || x.history.checkpoints[len(x.history.checkpoints)-1].Position >= n {
		return nil
	}
	state, root := x.exec.Digest()
	history, _ := x.history.digestAndCountAt(n)
	x.history.checkpoints = append(x.history.checkpoints, localCheckpoint{
		Mark: Mark{Position: n, State: state, History: history}, executedCount: x.exec.Executed(), hasState: true,
		stateRoot: root,
	})
	return &x.history.checkpoints[len(x.history.checkpoints)-1]
}

// sendCheckpoint announces a local checkpoint to the other replicas. In a Backup it is stable immediately, because all
// correct replicas reach the same checkpoint.
func (x *Replica) sendCheckpoint(m *localCheckpoint) {
	if !x.wal.replaying && x.shouldAnnounce(m.Position) {
		x.announceCheckpoint(m.Mark)
	}
	x.compareStates(x.env.Self(), announcement{m.Mark, x.current.number, m.executedCount})
	if x.inBackup() {
		x.markStable(m.Position, true)
		return
	}
	x.checkpoints.recordLocal(x.env.Self(), m.Mark)
}

func (x *Replica) announceCheckpoint(m Mark) {
	x.checkpoints.announcedPosition = m.Position
	x.env.Multicast(x.cfg.Replicas, &Checkpoint{
		Instance: x.current.number, Mark: m, Stable: x.Stable(), Ordered: x.backup.cursor.position,
		Fresh: x.backup.cursor.freshRequests,
	})
}

// onCheckpoint handles CHECKPOINT.
func (x *Replica) onCheckpoint(from protocols.NodeID, m *Checkpoint) {
	if p := x.pinnedStates[from]; p != nil && m.Instance == x.current.number && m.Mark.Position > p.Position {
		x.unpinState(from)
	}
	x.compareStates(from, announcement{Mark: m.Mark, instance: m.Instance})
	if m.Instance != x.current.number || x.current.stopped || m.Mark.Position%x.opt.checkpointInterval != 0 {
		return
	}
	p := &x.checkpoints.peers[from]
	if x.inBackup() {
		p.matchedPosition = max(p.matchedPosition, m.Mark.Position) // pruneBackupHistory uses this to count lagging peers
		// This vote may confirm the state; see compactionThreshold.
		if x.cfg.Journal != nil {
			x.compactLogIfDue()
		}
		return
	}
	p.stablePosition = max(p.stablePosition, m.Stable)
	if from == 0 {
		x.announceLate(m.Mark.Position)
	}
	switch own := x.history.checkpointAt(m.Mark.Position); {
	case own != nil && own.Mark == m.Mark:
		p.matchedPosition = max(p.matchedPosition, m.Mark.Position)
	case own != nil && !x.kindOf(x.current.number).Queues:
		// The histories have diverged, so nothing can commit any more. The clients' PANICs may be queued behind
		// thousands of requests, each of which would lengthen every ABORT.
		x.Stop(Panicked)
		return
	case own == nil && m.Mark.Position > x.history.len():
		if len(p.futureCheckpoints) == maxFutureCheckpoints {
			p.futureCheckpoints = slices.Delete(p.futureCheckpoints, 0, 1)
		}
		p.futureCheckpoints = append(p.futureCheckpoints, m.Mark)
	}
	x.advanceStableCheckpoint()
}

// advanceStableCheckpoint marks the highest checkpoint that all 3f+1 replicas share as stable; its requests will be in
// every later history. It prunes the history only below a checkpoint that all replicas report as stable. So any f+1
// correct histories share a stable checkpoint and list all requests after it, as extract requires.
func (x *Replica) advanceStableCheckpoint() {
	if x.inBackup() {
		if x.adaptive() {
			x.pruneBackupHistory()
		}
		x.compactLogIfDue()
		return
	}
	position, stableAtAll := x.checkpoints.watermarks(x.env.Self(), x.Stable())
	if position > x.Stable() {
		x.resetBackupStreakOnProgress()
		x.checkpoints.stableAt, x.load.staleBytes = x.env.Now(), 0
		x.log(&StableRecord{Position: position})
		x.markStable(position, false)
		x.journalCheckpoint(x.history.lastStable().executedCount, x.history.lastStable().State)
		x.announceNewest()
		x.admitNextGroup()
		if x.deferred.len() > 0 {
			x.retryDeferred()
		}
	}
	x.history.prune(stableAtAll)
	x.compactLogIfDue()
}

// markStable records that all correct replicas permanently agree on the history up to position. It releases the
// application states before that position, unless keep is set.
//
// A fast instance can release them, because all replicas have reached its stable checkpoints. A Backup sets keep: its
// checkpoints are stable before the other replicas reach them, and late replicas need the Backup's initial state.
func (x *Replica) markStable(position uint64, keep bool) {
	before, next := x.Stable(), x.history.stableIndex+1
	x.history.markStable(position)
	x.checkReplay(x.history.checkpoints[next : x.history.stableIndex+1])
	m := x.history.lastStable()
	if !m.hasState {
		return
	}
	if !keep {
		x.notary.Release(m.executedCount)
	}
	if m.Position != before {
		x.wal.countBundles(x.history.items[before-x.history.start() : m.Position-x.history.start()])
		x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: m.executedCount, Root: true, Digest: m.stateRoot})
		x.env.Emit(protocols.Event{
			Kind: protocols.EventCheckpoint, View: x.current.number, Seq: m.Position, Digest: m.State,
		})
	}
}
