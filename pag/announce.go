// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// announcement is a candidate for the next epoch, with the committee members that announced it.
type announcement struct {
	epoch      *Epoch
	announcers protocols.Group
}

// maxEpochs bounds the epochs that a node retains. If epochs change very quickly, a node may drop an epoch whose rounds
// it still stores. It can then no longer check those rounds.
const maxEpochs = 32

// onEpoch handles EPOCH. The node accepts an epoch once Faulty+1 committee members have announced it.
func (n *Node) onEpoch(from protocols.NodeID, m *Epoch) {
	if n.Committee.Index(from) < 0 || m.Number <= n.plans[len(n.plans)-1].Number {
		return
	}
	// Only the latest announcement of each committee member counts, which bounds the list by the committee's size.
	for i := range n.announcements {
		a := &n.announcements[i]
		a.announcers = slices.DeleteFunc(a.announcers, func(id protocols.NodeID) bool { return id == from })
	}
	n.announcements = slices.DeleteFunc(n.announcements, func(a announcement) bool { return len(a.announcers) == 0 })
	i := slices.IndexFunc(n.announcements, func(a announcement) bool { return a.epoch.equal(m) })
	if i < 0 {
		i = len(n.announcements)
		n.announcements = append(n.announcements, announcement{epoch: m})
	}
	a := &n.announcements[i]
	a.announcers = append(a.announcers, from)
	if len(a.announcers) > n.Faulty {
		n.Announce(a.epoch)
	}
}

// onEpochChange handles EPOCH-CHANGE as the announcement of the epoch that it describes.
func (n *Node) onEpochChange(from protocols.NodeID, m *announce.Change) {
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

// requestEpoch asks a committee member for its latest epoch, if that epoch's number is higher than this node's.
func (n *Node) requestEpoch(from protocols.NodeID, number uint64) {
	if own := n.Epoch().Number; number > own && n.Committee.Index(from) >= 0 {
		n.env.Send(from, &announce.Latest{Number: own})
	}
}

// Seat replaces the node's Config.Committee and Config.Faulty. It discards announcements of the old committee that have
// not reached a quorum.
func (n *Node) Seat(committee protocols.Group, faulty int) {
	own := *n.Config
	own.Committee, own.Faulty = committee, faulty
	n.Config, n.announcements = &own, nil
}

// Announce installs the next epoch, which takes effect in its first round. An embedding node may call Announce from a
// handler, as an alternative to EPOCH messages from the committee. If the epoch has already begun, the node has been
// following an outdated plan, so it becomes inactive until a later epoch readmits it.
func (n *Node) Announce(e *Epoch) {
	last := n.plans[len(n.plans)-1]
	p, err := n.Plans.Of(e)
	if err != nil || e.Number <= last.Number || e.First < last.First {
		return
	}
	n.announcements = nil
	if e.First <= n.round {
		n.inactive = true
	}
	if e.Number > last.Number+1 {
		n.plans, n.inactive = nil, true // the node has missed an epoch
	}
	n.plans = append(n.plans, p)
	// Prune the epochs that are too old for any message to refer to.
	for len(n.plans) > maxEpochs || len(n.plans) > 1 && n.plans[1].First+uint64(n.retainedRounds()+n.Expiry) < n.round {
		n.plans = slices.Delete(n.plans, 0, 1)
	}
}
