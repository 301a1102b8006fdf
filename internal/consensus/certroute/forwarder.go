// SPDX-License-Identifier: Apache-2.0

package certroute

import (
	"math"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// MaxQueuedConfirms is the number of CONFIRM-VECTOR messages that a Forwarder holds for each replica.
const MaxQueuedConfirms = 64

// Forwarder holds the CONFIRM-VECTOR messages that wait for the other witnesses. It is indexed by replica.
type Forwarder []witnessQueue

// witnessQueue holds one replica's CONFIRMs of the term that it named last. That term may lie ahead of the forwarder's.
type witnessQueue struct {
	term      uint64
	forwarded uint64           // position of the last forwarded CONFIRM
	queued    []*ConfirmVector // in ascending order of their positions, which are above forwarded
}

func (q *witnessQueue) highestPosition() uint64 {
	if len(q.queued) == 0 {
		return q.forwarded
	}
	return q.queued[len(q.queued)-1].Position
}

// Add queues a replica's CONFIRM, which must have a MAC for each replica. If the queue is full, the CONFIRM
// replaces the newest entry.
func (f Forwarder) Add(from protocols.NodeID, m *ConfirmVector) {
	q := &f[from]
	if m.Term != q.term {
		*q = witnessQueue{term: m.Term}
	}
	if m.Position > q.highestPosition() {
		q.queued = append(q.queued[:min(len(q.queued), MaxQueuedConfirms-1)], m)
	}
}

// Confirmed returns the highest position that all witnesses of a term have confirmed or passed.
func (f Forwarder) Confirmed(term uint64, witnesses protocols.Group) uint64 {
	position := uint64(math.MaxUint64)
	for _, id := range witnesses {
		if f[id].term != term {
			return 0
		}
		position = min(position, f[id].highestPosition())
	}
	return position
}

// Take removes the CONFIRMs that prove a position, which must not exceed the result of Confirmed. It selects the
// earliest sufficient CONFIRM of each witness, because a receiver can check a CONFIRM only after it has executed that
// far.
func (f Forwarder) Take(witnesses protocols.Group, position uint64) (round Round) {
	for _, id := range witnesses {
		q := &f[id]
		if q.forwarded >= position {
			continue
		}
		i := slices.IndexFunc(q.queued, func(m *ConfirmVector) bool { return m.Position >= position })
		round.add(id, q.queued[i])
		q.forwarded = q.queued[i].Position
		q.queued = slices.Delete(q.queued, 0, i+1)
	}
	return round
}

// Round is a set of CONFIRMs that are forwarded together, grouped by their content.
type Round []roundGroup

type roundGroup struct {
	witnesses protocols.Group
	confirms  []*ConfirmVector
}

func (r *Round) add(witness protocols.NodeID, m *ConfirmVector) {
	i := slices.IndexFunc(*r, func(g roundGroup) bool {
		return g.confirms[0].Position == m.Position && g.confirms[0].History == m.History
	})
	if i < 0 {
		i, *r = len(*r), append(*r, roundGroup{})
	}
	g := &(*r)[i]
	g.witnesses, g.confirms = append(g.witnesses, witness), append(g.confirms, m)
}

// For returns the message that passes the round to one replica. It omits that replica's own CONFIRM.
func (r Round) For(term uint64, receiver protocols.NodeID) *ForwardedConfirms {
	m := &ForwardedConfirms{Term: term}
	for _, g := range r {
		out := ConfirmGroup{
			Position: g.confirms[0].Position, History: g.confirms[0].History,
			Witnesses: make([]protocols.NodeID, 0, len(g.witnesses)), MACs: make([]byte, 0, len(g.witnesses)*protocols.MACSize),
		}
		for i, witness := range g.witnesses {
			if witness != receiver {
				out.Witnesses = append(out.Witnesses, witness)
				out.MACs = append(out.MACs, macAt(g.confirms[i].MACs, int(receiver))...)
			}
		}
		if len(out.Witnesses) > 0 {
			m.Groups = append(m.Groups, out)
		}
	}
	return m
}
