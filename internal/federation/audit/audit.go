// SPDX-License-Identifier: Apache-2.0

// Package audit checks the invariants on money across all ledgers of a simulated federation.
//
// A [Ledger] derives its own books from one ledger's final transactions and their results, and compares the ledger's
// balances and rows with them. The [Auditor] then matches the books of the hub and of each site. The books hold only
// packets in flight, and they use no hash, proof or routing function of the rules that they check.
package audit

import (
	"cmp"
	"fmt"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// Names of the invariants.
const (
	// Prefix: a ledger has taken a prefix of its peer's packets, and keeps each of its own until the peer has taken it.
	Prefix = "stream-prefix"
	// Payment: a payment takes the right route, and ends at most once and at the right account.
	Payment = "payment"
	// Money: a hub's money is constant, and a site's money changes only by what it takes and sends.
	Money = "money"
	// Backing: a correct site's backing equals its money plus the packets in flight, and no site takes out more.
	Backing = "backing"
	// Freeze: only administrators freeze a correct peer.
	Freeze = "freeze"
	// Settlement: every payment between correct, unfrozen ledgers ends. The caller decides when; see Auditor.Pending.
	Settlement = "settlement"
)

// Violation is a broken invariant.
type Violation struct {
	Invariant string
	// Chain is the ledger at which it shows.
	Chain  uint32
	Detail string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s at chain %d: %s", v.Invariant, v.Chain, v.Detail)
}

// Counts counts the payments between correct ledgers, and how they ended.
type Counts struct{ Sent, Credited, Refunded, Unclaimed int }

// paymentID identifies the transaction that sent a payment.
type paymentID struct {
	chain          uint32
	account, nonce uint64
}

func idOf(p *federation.Packet) paymentID { return paymentID{p.From, p.Account, p.Nonce} }

// Auditor checks one federation. Its methods must not run concurrently with Ledger.Record.
type Auditor struct {
	ledgers   []*Ledger
	byChain   map[uint32]*Ledger
	byzantine map[uint32]bool
	open      map[paymentID]bool
	routes    map[[2]uint32]int // the number of open payments by origin and destination
	counts    Counts
}

// New returns an auditor without ledgers.
func New() *Auditor {
	return &Auditor{
		byChain: make(map[uint32]*Ledger), byzantine: make(map[uint32]bool), open: make(map[paymentID]bool),
		routes: make(map[[2]uint32]int),
	}
}

// Add registers a ledger in a state in which it has not yet sent or taken a packet.
func (a *Auditor) Add(s *market.State) *Ledger {
	l := newLedger(s)
	a.ledgers, a.byChain[l.chain] = append(a.ledgers, l), l
	return l
}

// Distrust declares, before the first Check, that a site's validators may certify anything. The site must still stay
// within its backing, and must not affect payments between other ledgers.
func (a *Auditor) Distrust(chain uint32) { a.byzantine[chain] = true }

// Check returns the first violation so far, or nil. Each ledger must have recorded all states that it has proved to a
// peer. After a Ledger.Gap, only the invariants of single ledgers are checked.
func (a *Auditor) Check() *Violation {
	if a.violation() == nil && a.Complete() {
		for _, pass := range []func(*Ledger){a.matchPeers, a.openPayments, a.endPayments} {
			for _, l := range a.ledgers {
				if pass(l); l.violation != nil {
					return l.violation
				}
			}
		}
	}
	return a.violation()
}

// Finish is Check after adding up all accounts of the states that were last recorded.
func (a *Auditor) Finish() *Violation {
	for _, l := range a.ledgers {
		l.checkMoney()
	}
	return a.Check()
}

// Complete reports whether no ledger has a gap.
func (a *Auditor) Complete() bool {
	for _, l := range a.ledgers {
		if l.Gap() {
			return false
		}
	}
	return true
}

func (a *Auditor) violation() (first *Violation) {
	for _, l := range a.ledgers {
		first = cmp.Or(first, l.violation)
	}
	return first
}

// Counts returns the totals at the last Check.
func (a *Auditor) Counts() Counts { return a.counts }

// Pending returns the number of payments between correct, unfrozen ledgers that had not ended at the last Check.
func (a *Auditor) Pending() (payments int) {
	for route, n := range a.routes {
		if !a.isFrozen(route[0]) && !a.isFrozen(route[1]) {
			payments += n
		}
	}
	return payments
}

// Unacknowledged returns the number of packets that correct, unfrozen ledgers still store for each other.
func (a *Auditor) Unacknowledged() (packets int) {
	for _, l := range a.ledgers {
		for _, p := range l.peers {
			if a.trusts(l.chain, p.chain) && !p.frozen && !a.mirror(l, p).frozen {
				packets += int(p.sent.count - p.acked)
			}
		}
	}
	return packets
}

// isFrozen reports whether a chain is a site that has frozen its hub, or that its hub has frozen.
func (a *Auditor) isFrozen(chain uint32) bool {
	l := a.byChain[chain]
	return l != nil && l.hub != nil && (l.hub.frozen || a.mirror(l, l.hub).frozen)
}

func (a *Auditor) trusts(x, y uint32) bool { return !a.byzantine[x] && !a.byzantine[y] }

// mirror returns the books that a ledger's peer keeps about it. They are empty if the peer has not opened it.
func (a *Auditor) mirror(l *Ledger, p *peer) *peer {
	if other := a.byChain[p.chain]; other != nil && other.byChain[l.chain] != nil {
		return other.byChain[l.chain]
	}
	return new(peer)
}

func (a *Auditor) matchPeers(l *Ledger) {
	for _, p := range l.peers {
		if !a.trusts(l.chain, p.chain) {
			p.sent.unmatched, p.taken.unmatched = nil, nil
			continue
		}
		q := a.mirror(l, p)
		matchPackets(l, p, q)
		if p.acked > q.taken.count {
			l.fail(Prefix, "%d packets to chain %d are deleted, but it has taken only %d", p.acked, p.chain, q.taken.count)
		}
		if p.frozen && !p.frozenByAdmins && !q.frozenByAdmins {
			l.fail(Freeze, "a delivery froze chain %d, which is correct", p.chain)
		}
		if p == l.hub && q.terms == p.terms && !q.frozen {
			inFlight := p.sent.amount - q.taken.amount + q.sent.amount - p.taken.amount
			if q.backing != l.money+inFlight {
				l.fail(Backing, "the site has %d and %d in flight, but its backing is %d", l.money, inFlight, q.backing)
			}
		}
	}
}

// matchPackets compares the packets that a ledger has newly taken with those that its peer sent.
func matchPackets(l *Ledger, receiver, sender *peer) {
	number := receiver.taken.count - uint64(len(receiver.taken.unmatched))
	for _, taken := range receiver.taken.unmatched {
		if number++; len(sender.sent.unmatched) == 0 {
			l.fail(Prefix, "took packet %d from chain %d, which has sent only %d: %s",
				number, receiver.chain, sender.sent.count, describe(&taken))
			return
		}
		if sent := &sender.sent.unmatched[0]; taken != *sent {
			l.fail(Prefix, "packet %d from chain %d is %s, but was taken as %s",
				number, receiver.chain, describe(sent), describe(&taken))
		}
		sender.sent.unmatched = sender.sent.unmatched[1:]
	}
	receiver.taken.unmatched = receiver.taken.unmatched[:0]
}

func (a *Auditor) openPayments(l *Ledger) {
	for _, p := range l.opened {
		if a.trusts(p.From, p.To) {
			a.open[idOf(&p)] = true
			a.routes[[2]uint32{p.From, p.To}]++
			a.counts.Sent++
		}
	}
	l.opened = l.opened[:0]
}

func (a *Auditor) endPayments(l *Ledger) {
	for _, r := range l.ended {
		if !a.trusts(r.From, r.To) {
			continue
		}
		if !a.open[idOf(&r.Packet)] {
			l.fail(Payment, "%s has ended before, or was never sent", describe(&r.Packet))
		}
		delete(a.open, idOf(&r.Packet))
		route := [2]uint32{r.From, r.To}
		if a.routes[route]--; a.routes[route] == 0 {
			delete(a.routes, route)
		}
		switch r.Outcome {
		case federation.Credited:
			a.counts.Credited++
		case federation.Refunded:
			a.counts.Refunded++
		default:
			a.counts.Unclaimed++
		}
	}
	l.ended = l.ended[:0]
}

func describe(p *federation.Packet) string {
	kind := "the payment"
	if p.Kind != federation.Payment {
		kind = "the returned payment"
	}
	return fmt.Sprintf("%s of %d from account %d (nonce %d) at chain %d to key %x at chain %d",
		kind, p.Amount, p.Account, p.Nonce, p.From, p.Key[:4], p.To)
}
