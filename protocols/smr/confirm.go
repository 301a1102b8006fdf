// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/protocols"
)

// Speculation describes a protocol to its Notary. Checkpoints alone would leave the last requests of an idle cluster
// without a certificate, so the notaries exchange CONFIRM while a block or a backup waits. A term is a view or an
// instance, and its witnesses are the replicas that must confirm a history. A history is final once all witnesses of
// one term have it. The protocol must guarantee that such a history is a prefix of all later ones.
type Speculation struct {
	// Term returns the current term (a view or an instance), the replicas that must confirm histories in it, and the
	// length of this replica's durable history. While this replica takes part in no term, witnesses is empty.
	Term func() (term uint64, witnesses protocols.Group, head uint64)
	// At returns the digest of the history up to a position, and the number of requests executed there. The position is
	// at most the length that Term returns. ok is false if the position has been pruned or is inside a batch.
	At func(position uint64) (history protocols.Digest, index uint64, ok bool)
	// OnStall must end the current view or instance. It is called when a block has waited there for Timeout without
	// becoming final, or without its certificate while a replica that is not a witness reports such a wait. On a
	// congested network the wait is eight times as long.
	OnStall func()
	// RoundTrip, if set, returns a round-trip time that faulty replicas cannot inflate. If 64 round trips take longer
	// than Timeout, that time is used instead of Timeout.
	RoundTrip func() time.Duration
	// Barrier is called when a reader asks how far the ledger has advanced. The replica answers with its position once
	// settled returns true. It must be set if a client can accept a request before this replica has executed it.
	Barrier func() (settled func() bool)
	// Persist, if set, lets a replica that is not a witness take the place of one whose CONFIRM is overdue. It must log
	// the history up to a position durably. Set it only if the guarantee holds for any replicas as many as the witnesses.
	Persist func(position uint64)
	// Resend is the first interval between retransmissions.
	Resend, Timeout time.Duration
}

// confirmations is the state of the exchange of CONFIRM.
type confirmations struct {
	term              uint64
	termStart         protocols.Time
	peers             []witnessProgress
	sentPosition      uint64         // position of this replica's last CONFIRM in the term
	lastProgressAt    protocols.Time // when finality last advanced, or waitStart if that is later
	waitStart         protocols.Time // when the current wait for finality began
	congestedUntil    protocols.Time // the stall timeout is extended until this time
	hasDistributors   bool           // voteRouting.distributors has been chosen for this term
	awaitingFinality  bool
	confirmTimerSet   bool
	reconfirmTimerSet bool
}

// witnessProgress tracks one replica's CONFIRMs in the current term.
type witnessProgress struct {
	// confirmedPosition is the position up to which the witness's history is known to match the local one.
	confirmedPosition uint64
	// uncheckedConfirms have not yet been compared with the local history. When the list is full, an arriving CONFIRM
	// replaces the newest entry.
	uncheckedConfirms []*Confirm
	lastAnsweredAt    protocols.Time
	// directUntil is the time until which the replica gets this replica's CONFIRMs directly, even with a forwarder.
	directUntil protocols.Time
}

func (w *witnessProgress) add(m *Confirm) {
	w.uncheckedConfirms = append(w.uncheckedConfirms[:min(len(w.uncheckedConfirms), maxPendingConfirms-1)], m)
}

const (
	maxPendingConfirms = 64

	timerConfirm   uint32 = 0x5307
	timerReconfirm uint32 = 0x5308
)

// syncTerm calls Speculation.Term, and discards the CONFIRMs of another term.
func (n *Notary) syncTerm() (witnesses protocols.Group, head uint64) {
	c := &n.confirms
	term, witnesses, head := n.protocol.Term()
	if term != c.term || c.peers == nil {
		c.term, c.peers, c.sentPosition, c.lastProgressAt = term, make([]witnessProgress, n.cfg.N), 0, n.env.Now()
		c.termStart, c.waitStart = c.lastProgressAt, c.lastProgressAt
		n.forwarding.forwardedIndex, n.forwarding.directUntil = 0, 0
		c.hasDistributors = false
	}
	if !c.hasDistributors && len(witnesses) > 0 {
		c.hasDistributors, n.routing.distributors = true, certroute.Distributors(n.cfg.Replicas, witnesses)
	}
	return witnesses, head
}

// blockAwaitsFinality reports whether a complete block is not final yet.
func (n *Notary) blockAwaitsFinality() bool {
	return n.opt.Block > 0 && n.exec.Executed()/n.opt.Block > n.finalIndex/n.opt.Block
}

// backupAwaitsFinality reports whether a backup client has recently requested a state that is executed but not final.
func (n *Notary) backupAwaitsFinality() bool {
	for i := range n.backups {
		if c := &n.backups[i]; c.position > 0 && c.position <= n.exec.Executed() &&
			n.env.Now().Sub(c.requestedAt) < snapshotSourceTimeout {
			return true
		}
	}
	return false
}

// Flush ends the current batch, signs the blocks and states that have become final, and schedules this replica's
// CONFIRM.
func (n *Notary) Flush() {
	n.EndBatch()
	if n.replaying {
		n.replaying, n.loggedBlocks, n.replayedIndex = false, nil, n.exec.Executed()
		n.certifyReplayedBlocks()
	}
	n.answerChallenges()
	n.forwardConfirms()
	c, waited := &n.confirms, n.confirms.awaitingFinality
	c.awaitingFinality = !n.epochEnded && (n.blockAwaitsFinality() || n.backupAwaitsFinality())
	if !c.awaitingFinality {
		return
	}
	witnesses, head := n.syncTerm()
	if c.awaitingFinality = len(witnesses) > 0; !c.awaitingFinality {
		return
	}
	if !waited {
		c.lastProgressAt, c.waitStart = n.env.Now(), n.env.Now()
	}
	if head > c.sentPosition && !c.confirmTimerSet && witnesses.Index(n.env.Self()) >= 0 && !n.lastConfirmSuffices() {
		c.confirmTimerSet = true
		// Send the CONFIRM from an immediate timer, so that it also covers the messages that are already queued.
		n.env.SetTimer(1, timerConfirm, 0)
	}
	if !c.reconfirmTimerSet {
		c.reconfirmTimerSet = true
		n.env.SetTimer(n.protocol.Resend, timerReconfirm, 0)
	}
	n.finalizeConfirmed(witnesses, head)
}

// lastConfirmSuffices reports whether this replica's last CONFIRM covers everything that waits for finality. The
// requests of an incomplete block need no CONFIRM yet.
func (n *Notary) lastConfirmSuffices() bool {
	if n.opt.Block <= 1 || n.backupAwaitsFinality() {
		return false
	}
	_, index, ok := n.protocol.At(n.confirms.sentPosition)
	return ok && index/n.opt.Block == n.exec.Executed()/n.opt.Block
}

// finalizeConfirmed finalizes the longest history that all witnesses have confirmed.
func (n *Notary) finalizeConfirmed(witnesses protocols.Group, head uint64) {
	position := head
	for _, id := range witnesses {
		if id != n.env.Self() {
			position = min(position, n.positionConfirmedBy(id, head))
		}
	}
	if _, index, ok := n.protocol.At(position); ok && index > n.finalIndex {
		n.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: index})
		n.Final(index)
	}
}

// replaceSlowestWitness finalizes the longest history that this replica and all witnesses but one have. Only witnesses
// can end a term, so a Byzantine witness could otherwise keep the other replicas from signing the blocks of readers.
func (n *Notary) replaceSlowestWitness(witnesses protocols.Group, head uint64) {
	if n.protocol.Persist == nil || n.blocks.disabled || len(witnesses) < 2 || witnesses.Index(n.env.Self()) >= 0 {
		return
	}
	others := slices.SortedStableFunc(slices.Values(witnesses), func(a, b protocols.NodeID) int {
		return cmp.Compare(n.positionConfirmedBy(a, head), n.positionConfirmedBy(b, head))
	})[1:]
	position := min(head, n.positionConfirmedBy(others[0], head))
	if _, index, ok := n.protocol.At(position); ok && index > n.finalIndex {
		n.protocol.Persist(position)
		n.finalizeConfirmed(others, position)
	}
}

// positionConfirmedBy returns the position up to which a replica has confirmed this replica's history.
func (n *Notary) positionConfirmedBy(id protocols.NodeID, head uint64) uint64 {
	w := &n.confirms.peers[id]
	w.uncheckedConfirms = slices.DeleteFunc(w.uncheckedConfirms, func(m *Confirm) bool {
		if m.Position > head {
			return false
		}
		if history, _, ok := n.protocol.At(m.Position); ok && history == m.History {
			w.confirmedPosition = max(w.confirmedPosition, m.Position)
		}
		return true
	})
	return w.confirmedPosition
}

// onConfirm handles CONFIRM. A replica that is not a witness cannot end a term, and sends CONFIRM without Ask only to
// report a stall. The report alone proves nothing, and neither does a missing certificate, whose votes may be lost.
func (n *Notary) onConfirm(from protocols.NodeID, m *Confirm) {
	witnesses, head := n.syncTerm()
	if !from.IsReplica() || int(from) >= n.cfg.N || m.Term != n.confirms.term || len(witnesses) == 0 {
		return
	}
	w, now := &n.confirms.peers[from], n.env.Now()
	w.add(m)
	if m.Ask {
		w.directUntil = now.Add(directResends * n.protocol.Resend)
	}
	if m.Ask && witnesses.Index(n.env.Self()) >= 0 && now.Sub(w.lastAnsweredAt) >= n.protocol.Resend/2 {
		w.lastAnsweredAt = now
		n.sendConfirm(protocols.Group{from}, min(head, m.Position), false)
	}
	if !m.Ask && witnesses.Index(from) < 0 && n.certificateOverdue() {
		n.protocol.OnStall()
	}
}

func (n *Notary) sendConfirm(to protocols.Group, position uint64, ask bool) {
	if history, _, ok := n.protocol.At(position); ok {
		for _, id := range to {
			if id != n.env.Self() {
				n.env.Send(id, &Confirm{Term: n.confirms.term, Position: position, History: history, Ask: ask})
			}
		}
	}
}

// Timeout handles the timers of the exchanges of CONFIRM and CERTIFY, and reports whether t was one of them.
func (n *Notary) Timeout(t protocols.Timer) bool {
	c := &n.confirms
	switch t.Kind {
	case timerConfirm:
		c.confirmTimerSet = false
		if witnesses, head := n.syncTerm(); witnesses.Index(n.env.Self()) >= 0 {
			c.sentPosition = head
			n.broadcastConfirm(witnesses, head)
		}
	case timerReconfirm:
		c.reconfirmTimerSet = false
		n.requestOverdueConfirms()
	case timerWantVotes:
		n.onWantVotesTimer()
	default:
		return false
	}
	return true
}

// requestOverdueConfirms requests the overdue CONFIRMs, with exponential backoff, and ends a term that has stalled.
func (n *Notary) requestOverdueConfirms() {
	c := &n.confirms
	witnesses, head := n.syncTerm()
	if !c.awaitingFinality || len(witnesses) == 0 {
		return
	}
	waited := n.env.Now().Sub(c.lastProgressAt)
	next := max(n.protocol.Resend, min(waited, n.protocol.Timeout/4))
	if n.usesForwarder(witnesses) {
		if left := n.forwarderWaitLeft(); left > 0 {
			next = min(next, left)
		} else {
			n.requestDirectConfirms(witnesses, head)
		}
	} else if waited >= n.protocol.Resend {
		current := func(id protocols.NodeID) bool { return n.positionConfirmedBy(id, head) >= head }
		n.sendConfirm(slices.DeleteFunc(slices.Clone(witnesses), current), head, true)
		n.replaceSlowestWitness(witnesses, head)
	}
	left := n.timeUntilStall(witnesses, head)
	if left > 0 {
		next = min(next, left)
	}
	c.reconfirmTimerSet = true
	n.env.SetTimer(next, timerReconfirm, 0)
	if left <= 0 {
		if witnesses.Index(n.env.Self()) < 0 {
			n.sendConfirm(witnesses, head, false) // see onConfirm
		}
		n.protocol.OnStall()
	}
}
