// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Membership computes the members of the next epoch for a Registrar.
//
// A node convicted of cheating or refusal is banned permanently. A node that crashed, paused or was partitioned is
// removed, and can be readmitted on request after minAbsenceRounds. By then its monitors have stopped requesting the
// messages that it missed.
//
// A cheater gains little by leaving just before its conviction and returning later: it saves one round of forwarding,
// but misses the updates of minAbsenceRounds rounds.
type Membership struct {
	latestEpoch *Epoch
	nodes       map[protocols.NodeID]*memberStatus // nodes that were convicted or asked to join or leave
}

// memberStatus holds a node's convictions and its pending membership change.
type memberStatus struct {
	lastChangeRound uint64 // first round of the epoch that last added or removed the node
	convicted       bool   // the node was convicted after it was last added or removed
	banned          bool
	remove, admit   bool // the change to make in the next epoch
	// wantsRejoin is set if the node is being removed for inactivity and has asked to return.
	wantsRejoin bool
}

// minAbsenceRounds is the minimum time between a node's removal and its readmission. Monitors review a round for this
// long.
const minAbsenceRounds = 3

// NewMembership returns a Membership whose latest epoch is e.
func NewMembership(e *Epoch) *Membership {
	return &Membership{latestEpoch: e, nodes: make(map[protocols.NodeID]*memberStatus)}
}

func (m *Membership) statusOf(id protocols.NodeID) *memberStatus {
	s := m.nodes[id]
	if s == nil {
		s = new(memberStatus)
		m.nodes[id] = s
	}
	return s
}

// Convict records a verified verdict, and reports whether it changes the status of the accused.
func (m *Membership) Convict(v *Verdict) bool {
	s := m.statusOf(v.Accused)
	unresponsive := v.Kind == Unresponsive
	if s.banned || unresponsive && (s.convicted || v.Round < s.lastChangeRound || !m.latestEpoch.has(v.Accused)) {
		return false
	}
	s.convicted, s.banned = true, !unresponsive
	s.remove, s.admit, s.wantsRejoin = m.latestEpoch.has(v.Accused), false, s.wantsRejoin && unresponsive
	return true
}

// Join records a join request that a node sent in the given round.
func (m *Membership) Join(id protocols.NodeID, round uint64) {
	s := m.statusOf(id)
	switch {
	case s.banned || round < s.lastChangeRound: // banned, or the request predates the node's last change
	case slices.Contains(m.latestEpoch.Sources, id):
		s.admit = true // a source has no received updates to forward, so it can rejoin at once
	case m.latestEpoch.has(id):
		// An inactive member must be removed before it can be readmitted. It will send JOIN again after its removal.
		s.remove, s.wantsRejoin = true, true
	default:
		s.admit = true
	}
}

// Leave records a node's request to leave.
func (m *Membership) Leave(id protocols.NodeID) {
	s := m.statusOf(id)
	s.remove, s.admit, s.wantsRejoin = m.latestEpoch.has(id), false, false
}

// Next applies the pending changes and returns the epoch that begins in round first. It returns nil if nothing changes
// or too few members would remain.
func (m *Membership) Next(first uint64, r *Relations) *Epoch {
	var out, in []protocols.NodeID
	for id, s := range m.nodes { //lint:allow determinism in is sorted below, and out is used as a set
		switch {
		case s.remove:
			out = append(out, id)
		case s.admit && (first >= s.lastChangeRound+minAbsenceRounds || s.lastChangeRound == 0):
			in = append(in, id)
		}
	}
	if len(out)+len(in) == 0 {
		return nil
	}
	slices.Sort(in)
	e := m.latestEpoch.Next(first, out, in)
	if r.check(e) != nil {
		// Nearly all members were inactive, as after a network outage. Readmit them together without a waiting period.
		rejoining := slices.DeleteFunc(slices.Clone(out), func(id protocols.NodeID) bool {
			return !m.nodes[id].wantsRejoin
		})
		out = slices.DeleteFunc(out, func(id protocols.NodeID) bool { return m.nodes[id].wantsRejoin })
		in = append(in, rejoining...)
		slices.Sort(in)
		if e = m.latestEpoch.Next(first, out, in); r.check(e) != nil {
			return nil
		}
	}
	for _, id := range append(out, in...) {
		s := m.nodes[id]
		s.lastChangeRound, s.remove, s.admit, s.wantsRejoin, s.convicted = first, false, false, false, false
	}
	m.latestEpoch = e
	return e
}

// Next returns the successor of e, with the same seed. The argument out lists the nodes to remove. The last argument
// lists the nodes to admit, which are new members or returning sources and must be in ascending order.
func (e *Epoch) Next(first uint64, out, in []protocols.NodeID) *Epoch {
	gone := func(id protocols.NodeID) bool { return slices.Contains(out, id) }
	n := &Epoch{Number: e.Number + 1, First: first, Seed: e.Seed, Joined: in}
	n.Members = slices.DeleteFunc(slices.Clone(e.Members), gone)
	n.Sources = slices.DeleteFunc(slices.Clone(e.Sources), gone)
	for _, id := range in {
		if i, ok := slices.BinarySearch(n.Members, id); !ok && !slices.Contains(n.Sources, id) {
			n.Members = slices.Insert(n.Members, i, id)
		}
	}
	return n
}

// has reports whether a node takes part in an epoch.
func (e *Epoch) has(id protocols.NodeID) bool {
	_, member := slices.BinarySearch(e.Members, id)
	return member || slices.Contains(e.Sources, id)
}
