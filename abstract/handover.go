// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// commander is a Backup that supports adaptive switching.
type commander interface {
	// Adaptive reports whether the configuration selects it.
	Adaptive() bool
	// Submit sends a command for an instance to the inner protocol, once. It arrives at Replica.Ordered.
	Submit(command, instance uint64, payload []byte, init []Abort)
	// Leads reports whether a view change has made this replica the primary of the inner protocol.
	Leads() bool
	// Reply sends RESP, if possible in one message with the reply of the inner protocol.
	Reply(client protocols.NodeID, m *Resp)
}

// coordinator chooses the init history of a fast instance, and collects the votes that end a Backup. A fast instance
// needs every replica, so relying on this one costs no fault tolerance.
const coordinator protocols.NodeID = 0

const timerHandover uint32 = 0x4106

// handover is the state of adaptive switching between the stop of an instance and the start of the next one.
type handover struct {
	aborts []*Abort // the latest one of each replica

	instance uint64         // whose ABORT this replica has sent
	sent     protocols.Time // when it first did
	asked    protocols.Time // when it last requested the missing ones
	proven   bool           // 2f+1 ABORTs have arrived
	due      protocols.Time // of the next retransmission, or of skipping the next instance
	wait     time.Duration  // between retransmissions
	timer    protocols.TimerID
}

func (x *Replica) adaptive() bool { return x.commander != nil }

// lastStopped returns the current instance if this replica has stopped it with a history, and nil otherwise.
func (x *Replica) lastStopped() *former {
	if n := len(x.former); x.stopped && n > 0 && x.former[n-1].Instance == x.number {
		return &x.former[n-1]
	}
	return nil
}

// scheduleHandover calls handOver after d, outside the current handler.
func (x *Replica) scheduleHandover(d time.Duration) {
	if x.adaptive() && !x.replaying {
		x.env.CancelTimer(x.handover.timer)
		x.handover.timer = x.env.SetTimer(max(d, 1), timerHandover, 0)
	}
}

// onPeerAbort handles ABORT of another replica.
func (x *Replica) onPeerAbort(from protocols.NodeID, m *Abort) {
	last := x.handover.aborts[from]
	if m.Replica != from || m.Instance == 0 || m.Next != m.Instance+1 || m.History.check() != nil ||
		last != nil && last.Instance > m.Instance {
		return
	}
	x.handover.aborts[from] = m
	if last != nil && last.Instance == m.Instance { // a retransmission: the sender lacks ABORTs
		x.onWhere(from, &Where{Instance: m.Instance})
		x.onAbort(from, m)
	}
	if x.handOver(); m.Instance > x.number {
		x.ask(from)
	}
}

// abortsOf returns the ABORTs that have arrived for an instance, in the order of their replicas.
func (h *handover) abortsOf(instance uint64) []*Abort {
	return slices.DeleteFunc(slices.Clone(h.aborts), func(a *Abort) bool { return a == nil || a.Instance != instance })
}

// aborted reports whether some replica has stopped a fast instance, which can then commit nothing more.
func (x *Replica) aborted(instance uint64) bool {
	return instance > 0 && !x.kindOf(instance).Final && len(x.handover.abortsOf(instance)) > 0
}

// handOver takes the next step towards a running instance.
func (x *Replica) handOver() {
	if x.gone || x.barrier.up {
		return
	}
	if a := x.adoption; a != nil {
		if x.aborted(a.instance) && a.instance > x.number {
			x.skip(a.instance, a.proof)
		}
		return
	}
	if x.aborted(x.number) {
		x.Stop(Panicked)
	}
	own := x.lastStopped()
	if own == nil {
		return
	}
	h, now := &x.handover, x.env.Now()
	firstWait := 4 * x.opt.resend * time.Duration(1+len(own.History.Entries)/moreEntries)
	if h.instance != x.number {
		h.aborts[x.env.Self()] = x.signed(own)
		h.instance, h.sent, h.proven, h.due = x.number, now, false, now
		h.wait = firstWait
	}
	aborts, next := h.abortsOf(x.number), x.number+1
	enough := len(aborts) >= x.proofs.size(x.cfg.F)
	if h.due == h.sent || !enough && now >= h.due {
		x.retransmit(func() { x.env.Multicast(x.cfg.Replicas, x.signed(own)) })
	}
	for _, client := range x.detector.clients {
		x.redirect(client)
	}
	x.detector.clients = nil
	if enough && !h.proven {
		h.wait = min(h.wait, 2*firstWait)
		h.proven, h.due = true, now.Add(x.handoverDelay(aborts)+1)
	}
	switch {
	case !enough: // retransmissions back off, so a small message finds out when a partition has healed
		if now.Sub(h.sent) >= firstWait && now.Sub(h.asked) >= x.opt.resend && !x.congested(h.asked) {
			h.asked = now
			x.env.Multicast(slices.DeleteFunc(slices.Clone(x.cfg.Replicas), func(id protocols.NodeID) bool {
				return slices.Contains(aborts, h.aborts[id])
			}), &Panic{Instance: x.number})
		}
		x.scheduleHandover(x.opt.resend)
		return
	case x.kindOf(next).Final:
		if now >= h.due {
			x.retransmit(func() { x.commander.Submit(commandBegin, next, nil, x.proofOf(aborts)) })
		}
	case x.env.Self() == coordinator && len(aborts) == x.cfg.N && !x.bars(next):
		proof := x.proofOf(aborts)
		x.env.Multicast(x.cfg.Replicas, &Here{Instance: next, Init: proof})
		x.open(proof)
		return
	case now >= h.due && x.kindOf(x.number).Final: // all proofs of a Backup yield the same history
		x.open(x.proofOf(aborts))
		return
	case now >= h.due || x.aborted(next):
		x.skip(next, x.proofOf(aborts))
		return
	}
	x.scheduleHandover(h.due.Sub(now))
}

// retransmit calls send unless an earlier message is still queued, and backs off.
func (x *Replica) retransmit(send func()) {
	h, now := &x.handover, x.env.Now()
	if h.due == h.sent || !x.congested(now.Add(-h.wait/2)) {
		send()
	}
	h.due, h.wait = now.Add(h.wait), backoff.Doubled(h.wait, 1, max(x.opt.clientMost, h.wait))
}

// handoverDelay is how long a replica that has just got 2f+1 ABORTs waits for the next instance to start.
func (x *Replica) handoverDelay(aborts []*Abort) time.Duration {
	exchange := min(x.env.Now().Sub(x.handover.sent), x.opt.clientMost)
	switch {
	case x.kindOf(x.number + 1).Final: // one BEGIN is enough, so the signers take turns
		turn := slices.IndexFunc(aborts, func(a *Abort) bool { return a.Replica == x.env.Self() })
		return time.Duration(turn) * x.handover.wait
	case x.kindOf(x.number).Final: // all replicas have just voted, but some may execute later than others
		return x.votePeriod() + exchange
	}
	return 2 * (x.opt.resend + exchange)
}

// proofOf builds a proof from the shortest histories, so that a Byzantine replica cannot make it too large to order.
func (x *Replica) proofOf(aborts []*Abort) []Abort {
	slices.SortStableFunc(aborts, func(a, b *Abort) int { return cmp.Compare(a.Msgsize(), b.Msgsize()) })
	proof := make([]Abort, x.proofs.size(x.cfg.F))
	for i := range proof {
		proof[i] = *aborts[i]
	}
	slices.SortFunc(proof, func(a, b Abort) int { return cmp.Compare(a.Replica, b.Replica) })
	return condensed(x.env.Auth(), proof)
}

// skip stops a fast instance without starting it: its abort history is its init history.
func (x *Replica) skip(instance uint64, proof []Abort) {
	x.stopInstance(x.env.Self(), &Panic{Instance: instance, Init: proof}, nil)
}
