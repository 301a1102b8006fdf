// SPDX-License-Identifier: Apache-2.0

package audit

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger holds the books of one ledger. Different ledgers may record concurrently.
type Ledger struct {
	chain uint32
	// state is the copy that was last recorded, position the last recorded transaction, and latest the last one offered.
	state            *market.State
	position, latest uint64

	money   uint64 // includes backings and unclaimed money
	peers   []*peer
	byChain map[uint32]*peer
	hub     *peer // nil unless the ledger is a site

	due     map[uint64]uint64 // the changes of balances, modulo 2^64, that the current transaction must make
	touched []*peer           // by the current transaction

	opened    []federation.Packet // since the last Check
	ended     []federation.Receipt
	violation *Violation
}

// peer holds a ledger's books about its hub, or about one of its sites.
type peer struct {
	chain                  uint32
	terms                  federation.Terms
	sent, taken            stream
	acked                  uint64
	backing, unclaimed     uint64
	frozen, frozenByAdmins bool
}

type stream struct {
	count, amount uint64
	unmatched     []federation.Packet // not yet compared with the other ledger's books
}

func (s *stream) add(p federation.Packet) {
	s.count, s.amount, s.unmatched = s.count+1, s.amount+p.Amount, append(s.unmatched, p)
}

func newLedger(s *market.State) *Ledger {
	l := &Ledger{
		chain: s.Chain(), state: s, position: s.Position(), money: s.Federation().GenesisSupply(),
		byChain: make(map[uint32]*peer), due: make(map[uint64]uint64),
	}
	for _, k := range s.Federation().Peers() {
		l.open(k.Remote)
	}
	return l
}

// Record books a final transaction. Call it from the callback of State.ApplyEach. Several copies of a ledger may call
// it, because it skips all but the next transaction.
func (l *Ledger) Record(s *market.State, tx, result []byte) {
	position := s.Position()
	if l.latest = max(l.latest, position); position != l.position+1 || l.violation != nil {
		return
	}
	l.state, l.position = s, position
	if federation.IsOperation(tx) {
		l.onRelayed(tx, result)
	} else if !l.onTransaction(tx, result) {
		return
	}
	l.checkBalances()
	for _, p := range l.touched {
		l.checkRow(p)
	}
	l.touched = l.touched[:0]
}

// Gap reports whether a copy has skipped a transaction that no other copy has recorded.
func (l *Ledger) Gap() bool { return l.latest > l.position }

// Watch returns an application that records everything that it executes. It must not be rolled back.
func (l *Ledger) Watch(s *market.State) protocols.Application { return watched{s, l} }

type watched struct {
	*market.State
	books *Ledger
}

func (w watched) Apply(op []byte, verify protocols.Verify) []byte {
	return w.ApplyEach(op, verify, func(tx, result []byte) { w.books.Record(w.State, tx, result) })
}

func (l *Ledger) fail(invariant, format string, args ...any) {
	if l.violation == nil {
		l.violation = &Violation{invariant, l.chain, fmt.Sprintf(format, args...)}
	}
}

func (l *Ledger) pair(peer uint32) federation.Pair {
	return federation.Pair{Local: l.chain, Remote: peer}
}

func (l *Ledger) row(peer uint32) *federation.Peer { return l.state.Federation().Peer(l.pair(peer)) }

func (l *Ledger) checkBalances() {
	l.state.LastChanges(&market.Watcher{Account: func(id uint64, before, now *market.Account) {
		if before != nil && now.Balance != before.Balance+l.due[id] {
			l.fail(Payment, "transaction %d changed the balance of account %d by %d instead of %d",
				l.position, id, int64(now.Balance-before.Balance), int64(l.due[id]))
		}
		delete(l.due, id)
	}})
	if len(l.due) > 0 {
		l.fail(Payment, "transaction %d left %d balances unchanged that it had to change", l.position, len(l.due))
	}
}

func (l *Ledger) checkRow(p *peer) {
	row := l.row(p.chain)
	for _, field := range []struct {
		invariant, name string
		stored, booked  uint64
	}{
		{Prefix, "packets sent to", row.Out.Count, p.sent.count},
		{Prefix, "packets taken from", row.In.Count, p.taken.count},
		{Prefix, "packets acknowledged by", row.Acked, p.acked},
		{Money, "money sent to", row.Out.Amount, p.sent.amount},
		{Money, "money taken from", row.In.Amount, p.taken.amount},
		{Money, "unclaimed money of", row.Unclaimed, p.unclaimed},
		{Backing, "backing of", row.Backing(l.pair(p.chain)), p.backing},
	} {
		if field.stored != field.booked {
			l.fail(field.invariant, "%s chain %d: the state has %d, but the transactions give %d",
				field.name, p.chain, field.stored, field.booked)
		}
	}
	if row.Frozen != p.frozen {
		l.fail(Freeze, "the frozen flag of chain %d is %t without a cause", p.chain, row.Frozen)
	}
}

func (l *Ledger) checkMoney() {
	if l.state.Position() != l.position {
		return
	}
	t := l.state.Totals()
	sum := t.Balances + t.Stakes
	for _, pot := range append(t.Pots[:], t.Tier2[:]...) {
		sum += pot
	}
	for _, p := range l.peers {
		l.checkRow(p)
		sum += p.backing + p.unclaimed
	}
	if sum != l.money {
		l.fail(Money, "accounts, pots and backings hold %d, but the transactions give %d", sum, l.money)
	}
}
