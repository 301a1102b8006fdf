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
	// maxStoredViews bounds the number of views whose messages a replica stores. See "Limits" in the package comment.
	maxStoredViews = 1 << 16
)

// viewMessages holds the messages of one view.
type viewMessages struct {
	view    uint64
	tallies []tally // by kind
	// proposal is the leader's first block. The block's requests are verified when a rule first calls [Chain.Proposal].
	proposal          *node
	verified, invalid bool
}

func (r *viewMessages) hasOwnVote() bool {
	return slices.ContainsFunc(r.tallies, func(t tally) bool { return t.ownVote != nil })
}

func (r *viewMessages) hasVoteOf(id protocols.NodeID) bool {
	for i := range r.tallies {
		if r.tallies[i].votes.Has(id) {
			return true
		}
	}
	return false
}

// certificates returns the view's certificates, ordered by kind of vote. The receiver may be nil.
func (r *viewMessages) certificates() (all []*certificate) {
	for i := 0; r != nil && i < len(r.tallies); i++ {
		all = append(all, r.tallies[i].certificates...)
	}
	return all
}

func (c *Chain) findViewIndex(view uint64) (int, bool) {
	return slices.BinarySearchFunc(c.storedViews, view, func(r *viewMessages, v uint64) int { return cmp.Compare(r.view, v) })
}

func (c *Chain) viewMessages(view uint64) *viewMessages {
	if at, ok := c.findViewIndex(view); ok {
		return c.storedViews[at]
	}
	return nil
}

// openViewMessages returns the message store of a view, and creates that store if necessary. It returns nil if the view
// has been pruned, or if maxStoredViews views are already stored.
func (c *Chain) openViewMessages(view uint64) *viewMessages {
	at, ok := c.findViewIndex(view)
	if !ok {
		if view < c.lowestStoredView() || len(c.storedViews) >= maxStoredViews {
			return nil
		}
		c.storedViews = slices.Insert(c.storedViews, at, &viewMessages{view: view, tallies: make([]tally, len(c.spec.Votes))})
	}
	return c.storedViews[at]
}

// lowestStoredView returns the lowest view whose messages are stored. It can be below the committed view, because
// proposals of committed blocks may still be in transit.
func (c *Chain) lowestStoredView() uint64 {
	return max(c.root.View, max(c.committed.View, viewWindow+1)-viewWindow)
}

// admitMessage is called when a message of the given view arrives from a peer. It records that the peer takes part in
// that view, and returns the store in which to keep the message. It returns nil if the view is too far ahead of the
// current view, or if the view has no store and none may be created: the view is too far behind, or maxStoredViews is
// reached.
func (c *Chain) admitMessage(from protocols.NodeID, view uint64) *viewMessages {
	c.peerViews[from] = max(c.peerViews[from], view)
	c.fastSkip.Heard(from)
	switch {
	case view > c.view+viewWindow:
		c.replica.CatchUp(from)
		return nil
	case view+viewWindow < c.view:
		return c.viewMessages(view)
	}
	return c.openViewMessages(view)
}

// View returns the current view. View numbers start at 1, and the leader is replica (view-1) mod n.
func (c *Chain) View() uint64 { return c.view }

func (c *Chain) leader(view uint64) protocols.NodeID {
	return protocols.NodeID((view - 1) % uint64(c.replica.N))
}

func (c *Chain) isLeader() bool { return c.leader(c.view) == c.replica.Self }

// Enter moves to a later view and restarts the view's timer. It has no effect if the replica has reached that view. The
// replica must hold a certificate, of any kind, for the preceding view; Enter forwards that certificate to the new
// leader.
func (c *Chain) Enter(view uint64) {
	if view <= c.view {
		return
	}
	proofs := c.viewMessages(view - 1).certificates()
	if len(proofs) == 0 {
		c.stopOnMisuse("Enter(%d) in view %d needs a certificate for view %d; to leave a view on a timer, cast a Timeout vote "+
			"and enter the next view on its certificate", view, c.view, view-1)
		return
	}
	c.view, c.ruleHadEffect = view, true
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
