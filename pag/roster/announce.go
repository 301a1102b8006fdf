// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"slices"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// maxEpochRepliesPerRound bounds the nodes whose requests for an epoch are answered in one round. The others repeat
// their request.
const maxEpochRepliesPerRound = protocols.MaxReplicas

// announcement holds the message and the recipients for announcing the latest epoch.
type announcement struct {
	change     *announce.Change // nil if the clerk lacks the previous epoch
	recipients protocols.Group  // the members and sources of this epoch and the previous one
}

// announce sends a new epoch as its difference from the previous epoch, which may be nil. A member needs Faulty+1 equal
// announcements, so only 2*Faulty+1 of the sources send one.
func (c *Clerk) announce(previous, e *pag.Epoch) {
	c.announcement = announcement{recipients: slices.Concat(e.Members, e.Sources)}
	clear(c.answeredNodes)
	if previous == nil {
		return
	}
	left := func(ids []protocols.NodeID) []protocols.NodeID {
		return slices.DeleteFunc(slices.Clone(ids), func(id protocols.NodeID) bool { return epochContains(e, id) })
	}
	change := &announce.Change{
		Number: e.Number, First: e.First, Left: left(previous.Members), Joined: e.Joined, Sources: e.Sources,
	}
	c.announcement = announcement{change, slices.Concat(c.announcement.recipients, change.Left, left(previous.Sources))}
	rank := slices.Index(e.Sources, c.env.Self())
	if e.First >= c.round && (rank < 0 || (uint64(rank)+e.Number)%uint64(len(e.Sources)) <= uint64(2*c.cfg.Faulty)) {
		c.env.Multicast(c.announcement.recipients, change)
	}
}

// sendEpochReminder sends the number of an epoch that has not begun, so that a member that missed the announcement
// requests it.
func (c *Clerk) sendEpochReminder() {
	clear(c.answeredNodes)
	if e := c.state.latestEpoch(); e.First >= c.round && len(c.announcement.recipients) > 0 {
		c.env.Multicast(c.announcement.recipients, &announce.Latest{Number: e.Number})
	}
}

// sendEpoch sends the latest epoch to a node, at most once per round. The argument known is the number of the node's
// latest epoch. It sends the full member list only if the node cannot use the difference.
func (c *Clerk) sendEpoch(to protocols.NodeID, known uint64) {
	e := c.state.latestEpoch()
	if known >= e.Number || c.answeredNodes[to] || len(c.answeredNodes) == maxEpochRepliesPerRound {
		return
	}
	c.answeredNodes[to] = true
	if known+1 == e.Number && c.announcement.change != nil {
		c.env.Send(to, c.announcement.change)
	} else {
		c.env.Send(to, e)
	}
}
