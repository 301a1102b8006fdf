// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Speculation describes a protocol to its Notary. Checkpoints alone would leave the last requests of an idle cluster
// without a certificate. So while a block or a backup waits, the notaries exchange CONFIRM: a history is final once all
// witnesses of one term have it. The protocol must guarantee that such a history is a prefix of all later ones.
type Speculation struct {
	// Term returns the current view or instance, its witnesses, and the length of this replica's durable history in it.
	// There are no witnesses while the replica takes part in no term.
	Term func() (term uint64, witnesses protocols.Group, head uint64)
	// At returns the digest of the history at a position up to head, and the number of requests executed there. ok is
	// false if the position has been pruned.
	At func(position uint64) (history protocols.Digest, index uint64, ok bool)
	// OnStall ends the term. It is called when a block has waited for Timeout in this term, or eight times as long if
	// the network is congested.
	OnStall func()
	// RoundTrip, if set, returns a round trip that faulty replicas cannot inflate. Timeout is raised to 64 of them.
	RoundTrip func() time.Duration
	// Resend is the first interval between retransmissions.
	Resend, Timeout time.Duration
}

// confirmations is the state of the exchange of CONFIRM.
type confirmations struct {
	term           uint64
	peers          []witness
	sent           uint64         // position of the last own CONFIRM in term
	since          protocols.Time // of the last progress, or the start of the wait
	began          protocols.Time // the start of the wait
	congestedUntil protocols.Time // see untilStall
	waits          bool
	queued         bool // timerConfirm is set
	armed          bool // timerReconfirm is set
}

// witness is what one replica has confirmed in the current term.
type witness struct {
	position  uint64     // up to which its history is this replica's
	unreached []*Confirm // in order of arrival; at the bound the newest is replaced
	answered  protocols.Time
}

const (
	maxUnreached = 64

	timerConfirm   uint32 = 0x5307
	timerReconfirm uint32 = 0x5308
)

// term calls Speculation.Term, and discards the CONFIRMs of another term.
func (n *Notary) term() (witnesses protocols.Group, head uint64) {
	c := &n.confirms
	term, witnesses, head := n.protocol.Term()
	if term != c.term || c.peers == nil {
		c.term, c.peers, c.sent, c.since = term, make([]witness, n.cfg.N), 0, n.env.Now()
		c.began = c.since
	}
	return witnesses, head
}

// blockWaits reports whether a complete block is not final yet.
func (n *Notary) blockWaits() bool {
	return n.opt.Block > 0 && n.exec.Executed()/n.opt.Block > n.finalIndex/n.opt.Block
}

// backupWaits reports whether a keeper has recently asked for a state that is executed but not final.
func (n *Notary) backupWaits() bool {
	for i := range n.copies {
		if c := &n.copies[i]; c.at > 0 && c.at <= n.exec.Executed() && n.env.Now().Sub(c.wanted) < holderPatience {
			return true
		}
	}
	return false
}

// Flush signs what has become final, and schedules this replica's CONFIRM.
func (n *Notary) Flush() {
	if n.replaying {
		n.replaying, n.logged = false, nil
		n.certifyReplayed()
	}
	c, waited := &n.confirms, n.confirms.waits
	if c.waits = !n.over && (n.blockWaits() || n.backupWaits()); !c.waits {
		return
	}
	witnesses, head := n.term()
	if c.waits = len(witnesses) > 0; !c.waits {
		return
	}
	if !waited {
		c.since, c.began = n.env.Now(), n.env.Now()
	}
	if head > c.sent && !c.queued && witnesses.Index(n.env.Self()) >= 0 {
		c.queued = true
		n.env.SetTimer(1, timerConfirm, 0) // one CONFIRM covers all messages that are already queued
	}
	if !c.armed {
		c.armed = true
		n.env.SetTimer(n.protocol.Resend, timerReconfirm, 0)
	}
	n.tally(witnesses, head)
}

// tally makes the longest history final that all witnesses have confirmed.
func (n *Notary) tally(witnesses protocols.Group, head uint64) {
	position := head
	for _, id := range witnesses {
		if id != n.env.Self() {
			position = min(position, n.confirmedBy(id, head))
		}
	}
	if _, index, ok := n.protocol.At(position); ok && index > n.finalIndex {
		n.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: index})
		n.Final(index)
	}
}

// confirmedBy returns the position up to which a replica has confirmed this replica's history.
func (n *Notary) confirmedBy(id protocols.NodeID, head uint64) uint64 {
	w := &n.confirms.peers[id]
	w.unreached = slices.DeleteFunc(w.unreached, func(m *Confirm) bool {
		if m.Position > head {
			return false
		}
		if history, _, ok := n.protocol.At(m.Position); ok && history == m.History {
			w.position = max(w.position, m.Position)
		}
		return true
	})
	return w.position
}

// onConfirm handles CONFIRM.
func (n *Notary) onConfirm(from protocols.NodeID, m *Confirm) {
	witnesses, head := n.term()
	if !from.IsReplica() || int(from) >= n.cfg.N || m.Term != n.confirms.term || len(witnesses) == 0 {
		return
	}
	w, now := &n.confirms.peers[from], n.env.Now()
	w.unreached = append(w.unreached[:min(len(w.unreached), maxUnreached-1)], m)
	if m.Ask && witnesses.Index(n.env.Self()) >= 0 && now.Sub(w.answered) >= n.protocol.Resend/2 {
		w.answered = now
		n.confirm(protocols.Group{from}, min(head, m.Position), false)
	}
}

func (n *Notary) confirm(to protocols.Group, position uint64, ask bool) {
	if history, _, ok := n.protocol.At(position); ok {
		for _, id := range to {
			if id != n.env.Self() {
				n.env.Send(id, &Confirm{Term: n.confirms.term, Position: position, History: history, Ask: ask})
			}
		}
	}
}

// Timeout handles a timer if it is the notary's, and reports whether it was.
func (n *Notary) Timeout(t protocols.Timer) bool {
	c := &n.confirms
	switch t.Kind {
	case timerConfirm:
		c.queued = false
		if witnesses, head := n.term(); witnesses.Index(n.env.Self()) >= 0 {
			c.sent = head
			n.confirm(n.cfg.Replicas, head, false)
		}
	case timerReconfirm:
		c.armed = false
		n.reconfirm()
	default:
		return false
	}
	return true
}

// reconfirm asks for the CONFIRMs that are overdue, with exponential backoff, and ends a term that has stalled.
func (n *Notary) reconfirm() {
	c := &n.confirms
	witnesses, head := n.term()
	if !c.waits || len(witnesses) == 0 {
		return
	}
	waited := n.env.Now().Sub(c.since)
	if waited >= n.protocol.Resend {
		current := func(id protocols.NodeID) bool { return n.confirmedBy(id, head) >= head }
		n.confirm(slices.DeleteFunc(slices.Clone(witnesses), current), head, true)
	}
	next, left := max(n.protocol.Resend, min(waited, n.protocol.Timeout/4)), n.untilStall(witnesses, head)
	if left > 0 {
		next = min(next, left)
	}
	c.armed = true
	n.env.SetTimer(next, timerReconfirm, 0)
	if left <= 0 {
		n.protocol.OnStall()
	}
}
