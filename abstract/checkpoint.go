// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// peer is what a replica has said in CHECKPOINTs of the present instance.
type peer struct {
	agrees uint64 // highest position at which its mark is this replica's too
	stable uint64 // up to where it knows that all agree
	ahead  []Mark // marks that this replica has not reached, ascending
}

// maxAhead bounds the marks of one replica that this one has not reached; the oldest goes.
const maxAhead = 64

// markHere notes the state if the local history has got to a multiple of the interval.
func (x *Replica) markHere() *mark {
	n := x.lh.len()
	if n%x.opt.interval != 0 || x.lh.marks[len(x.lh.marks)-1].Position >= n {
		return nil
	}
	state, root := x.exec.Digest()
	history, _ := x.lh.at(n)
	x.lh.marks = append(x.lh.marks, mark{Mark: Mark{Position: n, State: state, History: history}, index: x.exec.Executed(), known: true, root: root})
	return &x.lh.marks[len(x.lh.marks)-1]
}

// checkpoint tells the others of an own mark. In a Backup all correct replicas get to the
// same one, so that nothing needs to be agreed on.
func (x *Replica) checkpoint(m *mark) {
	if !x.replaying {
		x.env.Multicast(x.cfg.Replicas, &Checkpoint{Instance: x.number, Mark: m.Mark, Stable: x.lh.last().Position, Ordered: x.place.ordered, Fresh: x.place.fresh})
	}
	if x.kindOf(x.number).Final {
		x.settle(m.Position, true)
		return
	}
	for i := range x.peers {
		p := &x.peers[i]
		if protocols.NodeID(i) == x.env.Self() {
			p.agrees = m.Position
		} else if j := slices.Index(p.ahead, m.Mark); j >= 0 {
			p.agrees = m.Position
			p.ahead = slices.Delete(p.ahead, 0, j+1)
		}
	}
}

// onCheckpoint handles CHECKPOINT.
func (x *Replica) onCheckpoint(from protocols.NodeID, m *Checkpoint) {
	if p := x.pins[from]; p != nil && m.Instance == x.number && m.Mark.Position > p.Position {
		x.unpin(from)
	}
	if m.Instance != x.number || x.stopped || m.Mark.Position%x.opt.interval != 0 {
		return
	}
	p := &x.peers[from]
	if x.kindOf(x.number).Final {
		p.agrees = max(p.agrees, m.Mark.Position) // see pruneBackup
		return
	}
	p.stable = max(p.stable, m.Stable)
	switch own := x.lh.markAt(m.Mark.Position); {
	case own != nil && own.Mark == m.Mark:
		p.agrees = max(p.agrees, m.Mark.Position)
	case own != nil && !x.kindOf(x.number).Queues:
		// The histories have diverged, so nothing can commit any more. The clients' PANICs may be queued behind
		// thousands of requests, each of which would lengthen every ABORT.
		x.Stop(Panicked)
		return
	case own == nil && m.Mark.Position > x.lh.len():
		if len(p.ahead) == maxAhead {
			p.ahead = slices.Delete(p.ahead, 0, 1)
		}
		p.ahead = append(p.ahead, m.Mark)
	}
	x.agreed()
}

// agreed looks for a checkpoint that all 3f+1 replicas have: whatever happens, its requests
// will be in every later history. What is below the last one that all replicas know of as
// stable is forgotten: then any f+1 correct histories have a stable mark in common and show
// everything after it, which extraction rests on.
func (x *Replica) agreed() {
	if x.kindOf(x.number).Final {
		if x.adaptive() {
			x.pruneBackup()
		}
		x.save()
		return
	}
	position, known := x.peers[0].agrees, x.lh.last().Position
	for i := range x.peers {
		position = min(position, x.peers[i].agrees)
		if protocols.NodeID(i) != x.env.Self() {
			known = min(known, x.peers[i].stable)
		}
	}
	before := x.lh.last().Position
	if position > before {
		x.endRow()
		x.agreedAt, x.wasted = x.env.Now(), 0
		x.log(&StableRecord{Position: position})
		x.settle(position, false)
		x.admit()
		if len(x.held)+x.waiting.len() > 0 {
			x.release()
		}
	}
	x.lh.cut(known)
	x.save()
}

// settle says that the local history is the same at all correct replicas, for ever, up to a
// position. That holds at once for what a Backup executes; but the state that it began with is
// kept until the next instance begins, for replicas that come late. In other instances all replicas have been at the
// last stable checkpoint.
func (x *Replica) settle(position uint64, keep bool) {
	before := x.lh.last().Position
	x.lh.settle(position)
	m := x.lh.last()
	if !m.known {
		return
	}
	if !keep {
		x.notary.Release(m.index)
	}
	if m.Position != before {
		x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: m.index, Root: true, Digest: m.root})
		x.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: x.number, Seq: m.Position, Digest: m.State})
	}
}
