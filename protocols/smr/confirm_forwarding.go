// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/protocols"
)

// This file routes CONFIRM through a forwarder. Package certroute describes the exchange.

// Durations in retransmission intervals.
const (
	// forwarderResends is how long a replica waits for the forwarder's next message.
	forwarderResends = 4
	// directResends is how long a witness also sends its CONFIRMs directly to a replica that has asked for one.
	directResends = 16 * forwarderResends
)

// confirmForwarding is a replica's state as a user of the forwarder, and as the forwarder itself.
type confirmForwarding struct {
	minWitnesses int // 0 if all CONFIRMs are direct
	queues       certroute.Forwarder
	hasNewInput  bool
	// forwardedIndex is the number of requests that the last forwarded round of the term has confirmed.
	forwardedIndex uint64
	// directUntil is when this replica's last request for direct CONFIRMs expires.
	directUntil protocols.Time
}

func newConfirmForwarding(cfg *protocols.Config, blockSize uint64) (f confirmForwarding) {
	if least := certroute.MinForwardedWitnesses(cfg); least > 0 && least <= cfg.N && blockSize > 0 {
		f.minWitnesses, f.queues = least, make(certroute.Forwarder, cfg.N)
	}
	return f
}

// forwarderOf returns the forwarder among the witnesses of a term, or protocols.Nobody if their CONFIRMs are direct. It
// is the last witness, which in Chain also executes last.
func (n *Notary) forwarderOf(witnesses protocols.Group) protocols.NodeID {
	if least := n.forwarding.minWitnesses; least == 0 || len(witnesses) < least {
		return protocols.Nobody
	}
	return witnesses[len(witnesses)-1]
}

// broadcastConfirm confirms a position to all replicas. A direct CONFIRM never replaces the message to the forwarder,
// on which the other replicas depend. A state for a backup is confirmed directly too, because it need not end a block.
func (n *Notary) broadcastConfirm(witnesses protocols.Group, position uint64) {
	forwarder := n.forwarderOf(witnesses)
	var direct protocols.Group
	for _, id := range n.cfg.Replicas {
		if forwarder == protocols.Nobody || n.env.Now() < n.confirms.peers[id].directUntil || n.backupAwaitsFinality() {
			direct = append(direct, id)
		}
	}
	n.sendConfirm(direct, position, false)
	if forwarder == protocols.Nobody {
		return
	}
	history, _, ok := n.protocol.At(position)
	if !ok {
		return
	}
	auth, m := n.env.Auth(), &certroute.ConfirmVector{Term: n.confirms.term, Position: position, History: history}
	m.MACs = auth.MACs(m.Tag(), n.cfg.Replicas, certroute.ConfirmDigest(auth, m.Term, position, history))
	if forwarder == n.env.Self() {
		n.queueConfirm(forwarder, m)
	} else {
		n.env.Send(forwarder, m)
	}
}

func (n *Notary) queueConfirm(from protocols.NodeID, m *certroute.ConfirmVector) {
	if f := &n.forwarding; f.minWitnesses > 0 {
		f.queues.Add(from, m)
		f.hasNewInput = true
	}
}

// forwardConfirms passes the queued CONFIRMs to all replicas once they make another block final.
func (n *Notary) forwardConfirms() {
	f, self := &n.forwarding, n.env.Self()
	if !f.hasNewInput {
		return
	}
	f.hasNewInput = false
	witnesses, head := n.syncTerm()
	if n.forwarderOf(witnesses) != self {
		return
	}
	position := min(f.queues.Confirmed(n.confirms.term, witnesses), head)
	_, index, ok := n.protocol.At(position)
	if !ok || position == 0 || index/n.opt.Block <= f.forwardedIndex/n.opt.Block {
		return
	}
	f.forwardedIndex = index
	round := f.queues.Take(witnesses, position)
	for _, id := range n.cfg.Replicas {
		m := round.For(n.confirms.term, id)
		if id == self {
			n.onForwardedConfirms(self, m, protocols.Verdicts{}) // admission verified these MACs on their arrival
		} else if len(m.Groups) > 0 {
			n.env.Send(id, m)
		}
	}
}

// onForwardedConfirms handles FORWARDED-CONFIRMS. Each CONFIRM with a valid MAC counts like a direct one.
func (n *Notary) onForwardedConfirms(from protocols.NodeID, m *certroute.ForwardedConfirms, v protocols.Verdicts) {
	witnesses, _ := n.syncTerm()
	if m.Term != n.confirms.term || from != n.forwarderOf(witnesses) || !m.WellFormed() {
		return
	}
	part := 0
	for _, g := range m.Groups {
		confirm := &Confirm{Term: m.Term, Position: g.Position, History: g.History}
		for _, id := range g.Witnesses {
			if v.OK(part) && n.isPeer(id) {
				n.confirms.peers[id].add(confirm)
			}
			part++
		}
	}
}

// usesForwarder reports whether this replica expects its CONFIRMs only from the forwarder.
func (n *Notary) usesForwarder(witnesses protocols.Group) bool {
	return n.forwarderOf(witnesses) != protocols.Nobody && n.env.Now() >= n.forwarding.directUntil
}

// forwarderWaitLeft returns how much longer this replica waits for the forwarder. A forwarder that advances finality
// just in time never looks silent, so the wait of the oldest block is limited too. That limit leaves the witnesses time
// to answer before timeLeft takes missing CONFIRMs for congestion.
func (n *Notary) forwarderWaitLeft() time.Duration {
	now := n.env.Now()
	left := forwarderResends*n.protocol.Resend - now.Sub(n.confirms.lastProgressAt)
	if oldest, start := n.oldestTentativeBlock(); oldest != nil {
		left = min(left, n.protocol.Timeout/4-now.Sub(start))
	}
	return left
}

// requestDirectConfirms asks all witnesses to send their CONFIRMs directly for a while.
func (n *Notary) requestDirectConfirms(witnesses protocols.Group, head uint64) {
	n.forwarding.directUntil = n.env.Now().Add(directResends * n.protocol.Resend)
	n.sendConfirm(witnesses, head, true)
}
