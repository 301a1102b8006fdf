// SPDX-License-Identifier: Apache-2.0

package audit

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger holds the auditor's independent bookkeeping for one ledger. Record may be called concurrently on different
// Ledgers.
type Ledger struct {
	chainID uint32
	// lastState is the state that executed the last recorded transaction, and position is that transaction's position.
	// highestSeenPosition also covers the transactions that Record has skipped.
	lastState                     *market.State
	position, highestSeenPosition uint64

	totalMoney   uint64 // total money, including collateral held for sites and unclaimed money
	peers        []*peerBooks
	peersByChain map[uint32]*peerBooks
	hub          *peerBooks   // nil unless the ledger is a site
	formerPeers  []*peerBooks // registered under earlier chain ids, oldest first
	replaced     bool         // a ledger restored from a backup has taken over

	expectedBalanceChanges map[uint64]uint64 // by account: the balance change, modulo 2^64, of the current transaction
	touchedPeers           []*peerBooks      // the peers that the current transaction changes

	newPayments   []federation.Packet // payments sent since the last call of Auditor.Check
	endedPayments []federation.Receipt
	violation     *Violation
}

// peerBooks holds a ledger's books about its hub, or about one of its sites.
type peerBooks struct {
	localChainID, peerChainID uint32
	terms                     federation.Terms
	sent, received            stream
	ackedCount                uint64
	backing, unclaimed        uint64
	frozen, frozenByAdmins    bool
}

type stream struct {
	count, amount    uint64
	unmatchedPackets []federation.Packet // not yet compared with the other ledger's books
}

func (s *stream) add(p federation.Packet) {
	s.count, s.amount, s.unmatchedPackets = s.count+1, s.amount+p.Amount, append(s.unmatchedPackets, p)
}

// NewLedger returns books that belong to no [Auditor]. The ledger must not have sent or received a packet yet.
func NewLedger(s *market.State) *Ledger {
	l := &Ledger{
		chainID: s.Chain(), lastState: s, position: s.Position(), totalMoney: s.Federation().GenesisSupply(),
		peersByChain: make(map[uint32]*peerBooks), expectedBalanceChanges: make(map[uint64]uint64),
	}
	for _, k := range s.Federation().Peers() {
		l.openPeer(k.Remote)
	}
	return l
}

// Record adds a finalized transaction to the auditor's books. Call it from the callback of State.ApplyEach. Several
// replicas of a ledger may report the same transaction, because Record ignores every transaction except the next in
// sequence.
func (l *Ledger) Record(s *market.State, tx, result []byte) {
	position := s.Position()
	if l.highestSeenPosition = max(l.highestSeenPosition, position); position != l.position+1 || l.violation != nil {
		return
	}
	l.lastState, l.position = s, position
	if federation.IsOperation(tx) {
		l.onRelayed(tx, result)
	} else if !l.onTransaction(tx, result) {
		return
	}
	l.checkBalances()
	for _, p := range l.touchedPeers {
		l.checkPeerEntry(p)
	}
	l.touchedPeers = l.touchedPeers[:0]
}

// Gap reports whether the books lack a transaction, because one replica has skipped it and no other replica has
// recorded it.
func (l *Ledger) Gap() bool { return l.highestSeenPosition > l.position }

// Watch wraps s in an application that passes every executed transaction to Record. The application must not be rolled
// back.
func (l *Ledger) Watch(s *market.State) protocols.Application { return auditedState{s, l} }

type auditedState struct {
	*market.State
	books *Ledger
}

func (w auditedState) Apply(op []byte, verify protocols.Verify) []byte {
	return w.ApplyEach(op, verify, func(tx, result []byte) { w.books.Record(w.State, tx, result) })
}

func (l *Ledger) recordViolation(invariant, format string, args ...any) {
	if l.violation == nil {
		l.violation = &Violation{invariant, l.chainID, fmt.Sprintf(format, args...)}
	}
}

func (p *peerBooks) key() federation.Pair {
	return federation.Pair{Local: p.localChainID, Remote: p.peerChainID}
}

func (l *Ledger) peerRow(p *peerBooks) *federation.Peer {
	return l.lastState.Federation().Peer(p.key())
}

func (l *Ledger) allPeers() []*peerBooks { return slices.Concat(l.formerPeers, l.peers) }

func (l *Ledger) checkBalances() {
	l.lastState.LastChanges(&market.Watcher{Account: func(id uint64, before, now *market.Account) {
		if before != nil && now.Balance != before.Balance+l.expectedBalanceChanges[id] {
			l.recordViolation(Payment, "transaction %d changed the balance of account %d by %d instead of %d",
				l.position, id, int64(now.Balance-before.Balance), int64(l.expectedBalanceChanges[id]))
		}
		delete(l.expectedBalanceChanges, id)
	}})
	if len(l.expectedBalanceChanges) > 0 {
		l.recordViolation(Payment, "transaction %d left %d balances unchanged that it had to change", l.position,
			len(l.expectedBalanceChanges))
	}
}

func (l *Ledger) checkPeerEntry(p *peerBooks) {
	row := l.peerRow(p)
	for _, field := range []struct {
		invariant, name string
		stored, booked  uint64
	}{
		{Prefix, "packets sent to", row.Out.Count, p.sent.count},
		{Prefix, "packets taken from", row.In.Count, p.received.count},
		{Prefix, "packets acknowledged by", row.Acked, p.ackedCount},
		{Money, "money sent to", row.Out.Amount, p.sent.amount},
		{Money, "money taken from", row.In.Amount, p.received.amount},
		{Money, "unclaimed money of", row.Unclaimed, p.unclaimed},
		{Backing, "backing of", row.Backing(p.key()), p.backing},
	} {
		if field.stored != field.booked {
			l.recordViolation(field.invariant, "%s chain %d: the state has %d, but the transactions give %d",
				field.name, p.peerChainID, field.stored, field.booked)
		}
	}
	if row.Frozen != p.frozen {
		l.recordViolation(Freeze, "the frozen flag of chain %d is %t, but the transactions give %t",
			p.peerChainID, row.Frozen, p.frozen)
	}
}

func (l *Ledger) checkMoney() {
	if l.lastState.Position() != l.position {
		return
	}
	t := l.lastState.Totals()
	sum := t.Balances + t.Stakes
	for _, pot := range append(t.Pots[:], t.Tier2[:]...) {
		sum += pot
	}
	for _, p := range l.allPeers() {
		l.checkPeerEntry(p)
		sum += p.backing + p.unclaimed
	}
	if sum != l.totalMoney {
		l.recordViolation(Money, "accounts, pots and backings hold %d, but the transactions give %d", sum, l.totalMoney)
	}
}
