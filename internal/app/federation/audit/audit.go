// SPDX-License-Identifier: Apache-2.0

// Package audit checks the invariants on money across all ledgers of a simulated federation.
//
// For each audited ledger, a [Ledger] keeps independent accounting records ("books"). It derives them from the
// finalized transactions and their results, and compares them with the ledger's actual state. The [Auditor] then checks
// that the hub's books agree with each site's books.
//
// The books store a packet only while it is in flight. To stay independent, this package uses none of the hash, proof
// or routing functions of the code that it checks.
package audit

import (
	"cmp"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// Names of the invariants.
const (
	// Prefix requires that a ledger accepts its peer's packets in order and without gaps. The ledger must also store each
	// outgoing packet until the peer has accepted that packet.
	Prefix = "stream-prefix"
	// Payment requires that a payment takes the right route, and is paid out at most once and to the right account.
	Payment = "payment"
	// Money requires that a hub's total money is constant, and that a site's total changes only by the packets that it
	// receives and sends.
	Money = "money"
	// Backing requires that the money that a hub holds for a correct site equals the site's money plus the packets in
	// flight. No site may withdraw more than the hub holds for it.
	Backing = "backing"
	// Freeze requires that a correct peer is only ever frozen by administrators, and that a Byzantine peer is frozen at
	// its first packet that no correct peer would send.
	Freeze = "freeze"
	// Settlement requires that every payment between correct ledgers eventually completes, unless a ledger on its route
	// has frozen the previous one. The caller chooses the deadline, and checks it with [Auditor.Unsettled].
	Settlement = "settlement"
)

// Violation is a broken invariant.
type Violation struct {
	Invariant string
	// Chain is the chain id of the ledger at which the violation was detected.
	Chain  uint32
	Detail string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s at chain %d: %s", v.Invariant, v.Chain, v.Detail)
}

// Counts holds the number of payments sent between correct ledgers, and how many of them ended in each way.
type Counts struct{ Sent, Credited, Refunded, Unclaimed int }

// paymentID identifies the transaction that sent a payment.
type paymentID struct {
	senderChainID  uint32
	account, nonce uint64
}

func idOf(p *federation.Packet) paymentID { return paymentID{p.From, p.Account, p.Nonce} }

// Auditor checks one federation. Its methods must not run concurrently with Ledger.Record.
type Auditor struct {
	ledgers         []*Ledger
	ledgersByChain  map[uint32]*Ledger
	byzantineChains map[uint32]bool
	pendingPayments map[paymentID]bool
	counts          Counts
}

// New returns an auditor without ledgers.
func New() *Auditor {
	return &Auditor{
		ledgersByChain: make(map[uint32]*Ledger), byzantineChains: make(map[uint32]bool),
		pendingPayments: make(map[paymentID]bool),
	}
}

// Add registers a ledger for auditing. The ledger must not have sent or received a packet yet.
func (a *Auditor) Add(s *market.State) *Ledger { return a.register(NewLedger(s)) }

func (a *Auditor) register(l *Ledger) *Ledger {
	a.ledgers, a.ledgersByChain[l.chainID] = append(a.ledgers, l), l
	return l
}

// Distrust marks the streams between a site and its hub as Byzantine: the validators of either side may certify
// anything to the other. Call it before the first Check that could see a payment from or to the site.
//
// Both cases excuse the same checks, because a Byzantine hub can give a site money that nothing backs. The auditor
// still checks how each side routes and books every packet. It requires that the site spends at most its backing, and
// that payments between other ledgers are unaffected.
func (a *Auditor) Distrust(site uint32) { a.byzantineChains[site] = true }

// Check returns the first violation so far, or nil. Before the call, each ledger's books must be up to date with every
// state that the ledger has proved to a peer. If a ledger has missed a transaction (see [Ledger.Gap]), the checks
// across ledgers are skipped.
func (a *Auditor) Check() *Violation {
	if a.firstViolation() == nil && a.Complete() {
		for _, pass := range []func(*Ledger){a.crossCheckPeerBooks, a.trackNewPayments, a.trackEndedPayments} {
			for _, l := range a.ledgers {
				if pass(l); l.violation != nil {
					return l.violation
				}
			}
		}
	}
	return a.firstViolation()
}

// Finish is like [Auditor.Check], but first verifies each ledger's total money by adding up all accounts in its last
// recorded state.
func (a *Auditor) Finish() *Violation {
	for _, l := range a.ledgers {
		l.checkMoney()
	}
	return a.Check()
}

// Complete reports whether all ledgers have recorded every transaction; see [Ledger.Gap].
func (a *Auditor) Complete() bool {
	for _, l := range a.ledgers {
		if l.Gap() {
			return false
		}
	}
	return true
}

func (a *Auditor) firstViolation() (first *Violation) {
	for _, l := range a.ledgers {
		first = cmp.Or(first, l.violation)
	}
	return first
}

// Counts returns the payment counts as of the last call of Check.
func (a *Auditor) Counts() Counts { return a.counts }

func (a *Auditor) areBothCorrect(x, y uint32) bool {
	return !a.byzantineChains[x] && !a.byzantineChains[y]
}

// counterpartBooks returns the books that the peer p keeps about the ledger l. Those books are empty if p has not
// registered l as its peer.
func (a *Auditor) counterpartBooks(l *Ledger, p *peerBooks) *peerBooks {
	if other := a.ledgersByChain[p.peerChainID]; other != nil && other.peersByChain[l.chainID] != nil {
		return other.peersByChain[l.chainID]
	}
	return new(peerBooks)
}

func (a *Auditor) crossCheckPeerBooks(l *Ledger) {
	for _, p := range l.peers {
		if !a.areBothCorrect(l.chainID, p.peerChainID) {
			p.sent.unmatchedPackets, p.received.unmatchedPackets = nil, nil
			continue
		}
		q := a.counterpartBooks(l, p)
		matchPackets(l, p, q)
		if p.ackedCount > q.received.count {
			l.recordViolation(Prefix, "%d packets to chain %d are deleted, but it has taken only %d", p.ackedCount, p.peerChainID,
				q.received.count)
		}
		if p.frozen && !p.frozenByAdmins && !q.frozenByAdmins {
			l.recordViolation(Freeze, "a delivery froze chain %d, which is correct", p.peerChainID)
		}
		if p == l.hub && q.terms == p.terms && !q.frozen {
			inFlight := p.sent.amount - q.received.amount + q.sent.amount - p.received.amount
			if q.backing != l.totalMoney+inFlight {
				l.recordViolation(Backing, "the site has %d and %d in flight, but its backing is %d", l.totalMoney, inFlight, q.backing)
			}
		}
	}
}

// matchPackets compares the packets that l has accepted since the last call with the packets that its peer sent. They
// must be equal.
func matchPackets(l *Ledger, receiver, sender *peerBooks) {
	number := receiver.received.count - uint64(len(receiver.received.unmatchedPackets))
	for _, taken := range receiver.received.unmatchedPackets {
		if number++; len(sender.sent.unmatchedPackets) == 0 {
			l.recordViolation(Prefix, "took packet %d from chain %d, which has sent only %d: %s",
				number, receiver.peerChainID, sender.sent.count, describePacket(&taken))
			return
		}
		if sent := &sender.sent.unmatchedPackets[0]; taken != *sent {
			l.recordViolation(Prefix, "packet %d from chain %d is %s, but was taken as %s",
				number, receiver.peerChainID, describePacket(sent), describePacket(&taken))
		}
		sender.sent.unmatchedPackets = sender.sent.unmatchedPackets[1:]
	}
	receiver.received.unmatchedPackets = receiver.received.unmatchedPackets[:0]
}

func (a *Auditor) trackNewPayments(l *Ledger) {
	for _, p := range l.newPayments {
		if a.areBothCorrect(p.From, p.To) {
			a.pendingPayments[idOf(&p)] = true
			a.counts.Sent++
		}
	}
	l.newPayments = l.newPayments[:0]
}

func (a *Auditor) trackEndedPayments(l *Ledger) {
	for _, r := range l.endedPayments {
		if !a.areBothCorrect(r.From, r.To) {
			continue
		}
		if !a.pendingPayments[idOf(&r.Packet)] {
			l.recordViolation(Payment, "%s has ended before, or was never sent", describePacket(&r.Packet))
		}
		delete(a.pendingPayments, idOf(&r.Packet))
		switch r.Outcome {
		case federation.Credited:
			a.counts.Credited++
		case federation.Refunded:
			a.counts.Refunded++
		default:
			a.counts.Unclaimed++
		}
	}
	l.endedPayments = l.endedPayments[:0]
}

func describePacket(p *federation.Packet) string {
	kind := "the payment"
	if p.Kind != federation.Payment {
		kind = "the returned payment"
	}
	return fmt.Sprintf("%s of %d from account %d (nonce %d) at chain %d to key %x at chain %d",
		kind, p.Amount, p.Account, p.Nonce, p.From, p.Key[:4], p.To)
}
