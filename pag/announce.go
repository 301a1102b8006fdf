// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// announcement is an epoch with those of the committee who announced it.
type announcement struct {
	epoch *Epoch
	by    protocols.Group
}

// maxEpochs bounds the epochs that a node remembers. If there are more in the rounds that it looks
// back on, it does not judge the oldest of these.
const maxEpochs = 32

// onEpoch counts the members of the committee that announce an epoch.
func (n *Node) onEpoch(from protocols.NodeID, m *Epoch) {
	if n.Committee.Index(from) < 0 || m.Number <= n.plans[len(n.plans)-1].Number {
		return
	}
	// Each has one word: the latest.
	n.announced = slices.DeleteFunc(n.announced, func(a announcement) bool {
		return len(a.by) == 1 && a.by[0] == from && !a.epoch.equal(m)
	})
	i := slices.IndexFunc(n.announced, func(a announcement) bool { return a.epoch.equal(m) })
	if i < 0 {
		i = len(n.announced)
		n.announced = append(n.announced, announcement{epoch: m})
	}
	a := &n.announced[i]
	if a.by.Index(from) < 0 {
		a.by = append(a.by, from)
	}
	if len(a.by) > n.Faulty {
		n.Announce(a.epoch)
	}
}

// onChange handles EPOCH-CHANGE as the announcement of the epoch that it describes.
func (n *Node) onChange(from protocols.NodeID, m *announce.Change) {
	last := n.Epoch()
	if n.Committee.Index(from) < 0 || m.Number != last.Number+1 {
		n.requestEpoch(from, m.Number)
		return
	}
	members := slices.DeleteFunc(slices.Concat(last.Members, m.Joined), func(id protocols.NodeID) bool {
		_, left := slices.BinarySearch(m.Left, id)
		_, source := slices.BinarySearch(m.Sources, id)
		return left || source
	})
	slices.Sort(members)
	n.onEpoch(from, &Epoch{
		Number: m.Number, First: m.First, Seed: last.Seed,
		Members: slices.Compact(members), Sources: m.Sources, Joined: m.Joined,
	})
}

// requestEpoch asks a member of the committee for its epoch if that is later than the node's.
func (n *Node) requestEpoch(from protocols.NodeID, number uint64) {
	if own := n.Epoch().Number; number > own && n.Committee.Index(from) >= 0 {
		n.env.Send(from, &announce.Latest{Number: own})
	}
}

// Seat gives the node another Config.Committee and Config.Faulty. What the old committee has announced in part is forgotten.
func (n *Node) Seat(committee protocols.Group, faulty int) {
	own := *n.Config
	own.Committee, own.Faulty = committee, faulty
	n.Config, n.announced = &own, nil
}

// Announce tells the node of the next epoch; a node that embeds it may call this within a handler instead
// of having the committee send it. The epoch counts from its first round on. A node that learns
// of it later than that stays away until the one after: it has done things that the others
// did not expect.
func (n *Node) Announce(e *Epoch) {
	last := n.plans[len(n.plans)-1]
	p, err := n.Plans.Of(e)
	if err != nil || e.Number <= last.Number || e.First < last.First {
		return
	}
	n.announced = nil
	if e.First <= n.round {
		n.away = true
	}
	if e.Number > last.Number+1 {
		n.plans, n.away = nil, true // it does not know what happened between
	}
	n.plans = append(n.plans, p)
	// No message is about rounds that are further back.
	for len(n.plans) > maxEpochs || len(n.plans) > 1 && n.plans[1].First+uint64(n.depth()+n.Expiry) < n.round {
		n.plans = slices.Delete(n.plans, 0, 1)
	}
}

// Void returns how many accusations of a node, in this epoch, this one found to be without
// cause as a monitor of the accused: it had acknowledged in time. Lost messages cause some.
func (n *Node) Void(accuser protocols.NodeID) uint32 { return n.void[accuser] }
