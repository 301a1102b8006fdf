// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// viewWindow is the number of views by which a proposal or vote may be early or late.
	viewWindow = 16
	// maxRounds bounds the views that a replica stores. See "Limits" in the package comment.
	maxRounds = 1 << 16
)

// round holds the messages of one view.
type round struct {
	view    uint64
	tallies []tally // by kind
	// proposal is the leader's first block. Its requests are verified when a rule first asks for it.
	proposal          *node
	verified, invalid bool
}

func (r *round) hasOwnVote() bool {
	return slices.ContainsFunc(r.tallies, func(t tally) bool { return t.ownVote != nil })
}

func (r *round) hasVoteOf(id protocols.NodeID) bool {
	for i := range r.tallies {
		if r.tallies[i].votes.Has(id) {
			return true
		}
	}
	return false
}

// certificates returns the certificates of a round, which may be nil, in the order of their kinds.
func (r *round) certificates() (all []*certificate) {
	for i := 0; r != nil && i < len(r.tallies); i++ {
		all = append(all, r.tallies[i].certificates...)
	}
	return all
}

func (c *Chain) findRound(view uint64) (int, bool) {
	return slices.BinarySearchFunc(c.rounds, view, func(r *round, v uint64) int { return cmp.Compare(r.view, v) })
}

func (c *Chain) round(view uint64) *round {
	if at, ok := c.findRound(view); ok {
		return c.rounds[at]
	}
	return nil
}

// openRound returns the round of a view, and creates it if necessary. It returns nil if the view has been pruned or
// the table is full.
func (c *Chain) openRound(view uint64) *round {
	at, ok := c.findRound(view)
	if !ok {
		if view < c.firstView() || len(c.rounds) >= maxRounds {
			return nil
		}
		c.rounds = slices.Insert(c.rounds, at, &round{view: view, tallies: make([]tally, len(c.spec.Votes))})
	}
	return c.rounds[at]
}

// firstView returns the lowest view whose messages are stored. It can be below the committed view, because proposals of
// committed blocks may still be in transit.
func (c *Chain) firstView() uint64 {
	return max(c.root.View, max(c.committed.View, viewWindow+1)-viewWindow)
}

// admit records that a replica takes part in a view, and returns the round for its message. It returns nil if the view
// is too far from the current view.
func (c *Chain) admit(from protocols.NodeID, view uint64) *round {
	c.peerViews[from] = max(c.peerViews[from], view)
	c.fastSkip.Heard(from)
	switch {
	case view > c.view+viewWindow:
		c.replica.CatchUp(from)
		return nil
	case view+viewWindow < c.view:
		return c.round(view)
	}
	return c.openRound(view)
}

// View returns the current view. Views begin at 1, and replica (view-1) mod n leads.
func (c *Chain) View() uint64 { return c.view }

func (c *Chain) leader(view uint64) protocols.NodeID {
	return protocols.NodeID((view - 1) % uint64(c.replica.N))
}

func (c *Chain) isLeader() bool { return c.leader(c.view) == c.replica.Self }

// Enter moves to a later view and restarts the view's timer. It has no effect if the replica has reached that view.
// The replica must hold a certificate, of any kind, for the preceding view; Enter forwards it to the new leader.
func (c *Chain) Enter(view uint64) {
	if view <= c.view {
		return
	}
	proofs := c.round(view - 1).certificates()
	if len(proofs) == 0 {
		c.stopOnMisuse("Enter(%d) in view %d needs a certificate for view %d; to leave a view on a timer, cast a Timeout vote "+
			"and enter the next view on its certificate", view, c.view, view-1)
		return
	}
	c.view, c.changed = view, true
	c.resetTimers()
	if leader := c.leader(view); !c.isLeader() && c.peerViews[leader] < view {
		c.replica.Env().Send(leader, proofs[0])
	}
	if c.spec.Votes[proofs[0].Kind].Timeout {
		c.replica.ReportViewChange()
	}
}

func (c *Chain) reportRotation() {
	c.reportedView = c.view
	c.replica.Env().Emit(protocols.Event{
		Kind: protocols.EventProtocol, Note: protocols.NoteRotated, View: c.view, Peer: c.leader(c.view),
	})
}
