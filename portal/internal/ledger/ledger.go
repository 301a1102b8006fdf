// SPDX-License-Identifier: Apache-2.0

// Package ledger maintains a local copy of the marketplace: it executes certified blocks, verifies state roots and
// serves reads. It does no networking.
//
// A Ledger starts at genesis or resumes from a file (Save, Load). The follower passes it each block (Apply). Readers
// use View for records and lists, Prove for Merkle proofs, Receipt and Await for transaction results, and Events for
// the event stream. Code that acts on the state reads it through ViewTrusted, IfTrusted or WhenTrusted.
package ledger

import (
	"bytes"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger is a copy of the marketplace. It is safe for concurrent use.
type Ledger struct {
	// Committee, if set, returns the validators that executed the operation at height applied+1. A nil result leaves the
	// committee unchanged. Only the caller of Apply may access this field.
	Committee func(applied uint64) *market.Committee

	scheme           protocols.AppScheme
	genesis          *market.Genesis
	validSignatures  signatureCache
	signatureBatches sharedBatches
	clock            atomic.Pointer[clockRecord] // see publishClock
	progress         atomic.Pointer[Progress]
	lastTickAt       atomic.Pointer[time.Time]

	mu                 sync.RWMutex
	view               View
	receipts           receipts
	events             eventFeed
	incomes            incomes
	trust              trustState
	changed            chan struct{} // closed when the next block has been executed
	lastBlockAt        time.Time     // when the last block arrived
	lastTransferHeight uint64        // the height of the last state transfer
	divergenceErr      error         // set once the state has diverged from the cluster's
}

// View is the marketplace after the last certified block, with indexes that the replicas do not keep.
type View struct {
	*market.State
	*Index
	// Certificate is the certificate of the last block. It is zero at genesis.
	Certificate smr.Certificate

	standings map[market.ID]map[uint64][]Standing
	payments  *paymentHistory
}

// New returns the marketplace at genesis. scheme checks signatures of accounts.
func New(g *market.Genesis, scheme protocols.AppScheme) (*Ledger, error) {
	s, err := market.New(g)
	if err != nil {
		return nil, err
	}
	l := &Ledger{scheme: scheme, genesis: g, changed: make(chan struct{})}
	l.receipts.indexByID, l.receipts.waitersByID = make(map[market.Hash]int), make(map[market.Hash]*waiters)
	l.setState(s, nil)
	return l, nil
}

// setState installs a state and the known remote payments, and rebuilds the indexes.
func (l *Ledger) setState(s *market.State, known []Payment) {
	l.view.State, l.view.Index, l.view.standings = s, newIndex(), nil
	l.view.payments = newPaymentHistory(&l.view, known)
	l.publishClock()
	s.Rows(l.view.newIndexWatcher(nil))
	l.view.timers.popDue(s.Now(), func(timer) {}) // discard the timers that expired before this state
}

// Diverged is the error for a copy whose state differs from the cluster's, because the copy and the cluster have
// different rules or a different genesis.
type Diverged struct {
	Applied   uint64
	Own, Root protocols.Digest
}

func (e *Diverged) Error() string {
	return fmt.Sprintf("at height %d, this copy has the root %x, but the validators certified %x: the copy was made from "+
		"another genesis, or by another release than theirs", e.Applied, e.Own[:8], e.Root[:8])
}

// Position is the number of executed transactions and reads.
func (l *Ledger) Position() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.view.Position()
}

// Applied is the number of executed operations. A bundle counts as one.
func (l *Ledger) Applied() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.view.Version()
}

// Apply executes the transactions of a certified block. The block must begin where the previous block ended.
func (l *Ledger) Apply(c *smr.Certificate, requests []protocols.Request) error {
	ops := make([][]byte, len(requests))
	for i := range requests {
		ops[i] = requests[i].Op
	}
	l.VerifyAhead(ops)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.divergenceErr != nil {
		return l.divergenceErr
	}
	s := l.view.State
	if from := c.Applied - uint64(len(requests)); from != s.Version() {
		return fmt.Errorf("the block starts at height %d, but the ledger is at height %d", from, s.Version())
	}
	before := s.Version()
	for i := range requests {
		l.execute(requests[i].Op)
	}
	if root := s.Root(); root != c.Root {
		l.divergenceErr = &Diverged{Applied: c.Applied, Own: root, Root: c.Root}
		l.trust.suspend(before)
		l.receipts.dropDivergedBlock(before)
		l.events.dropAboveHeight(before)
		return l.divergenceErr
	}
	s.Release(s.Version())
	l.publishClock()
	l.view.Certificate = *c
	l.lastBlockAt = time.Now()
	l.receipts.wakeWaiters()
	l.notifyChanged()
	return nil
}

// execute applies an operation, and records the receipt and the events of each of its transactions.
func (l *Ledger) execute(op []byte) {
	s := l.view.State
	if l.Committee != nil {
		s.SetCommittee(l.Committee(s.Version()))
	}
	h := eventRecorder{height: s.Version() + 1, feed: &l.events, incomes: &l.incomes}
	watcher, before := l.view.newIndexWatcher(&h), s.LastTick()
	s.ApplyEach(op, l.verify, func(tx, result []byte) {
		h.time, h.paidAmount = s.Now(), 0
		l.addReceipt(tx, result, &h)
		s.LastChanges(watcher)
		l.view.timers.popDue(s.Now(), func(a timer) { l.view.fireTimer(a, &h) })
		l.view.dropObsoleteTimers()
		if t := s.LastTick(); t.Paused != before.Paused || t.Rewound != before.Rewound {
			before = t
			h.add(Event{Type: Resync})
		}
	})
}

// addReceipt records a transaction's result. If the transaction made a payment that cannot be derived from the changed
// rows, addReceipt also passes that payment to h.
func (l *Ledger) addReceipt(op, result []byte, h *eventRecorder) {
	s := l.view.State
	if x, p, err := market.DecodeTx(op); err == nil {
		code := market.CodeOf(result)
		l.receipts.add(Receipt{ID: x.ID(), Type: x.Type, Sender: x.Sender, Nonce: x.Nonce, Applied: s.Version(), Code: code, Result: append([]byte(nil), result[2:]...)})
		if code == market.OK {
			switch p := p.(type) {
			case *market.Transfer:
				h.add(Event{Type: Transferred, Account: x.Sender, Counterparty: p.To, Amount: p.Amount})
			case *market.AccessBuy:
				t, _ := s.Topic(p.Topic)
				h.paidAmount = t.UnitPrice * uint64(p.Units)
			case *market.FeatureUnlock:
				h.paidAmount = p.Price
			default:
				l.view.onFederationTx(p, h)
			}
		}
	} else if federation.IsOperation(op) && market.CodeOf(result) == market.OK {
		l.view.onRelayed(op, result[2:], h)
	}
}

// View calls f with the state after the last certified block. f must not modify the state, or retain pointers or slices
// from it.
func (l *Ledger) View(f func(v *View)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	f(&l.view)
}

// Prove answers a query of package market. The answer includes a Merkle proof if the query asks for one. Prove also
// returns the certificate with the state root against which the proof verifies.
func (l *Ledger) Prove(query []byte) (answer []byte, c smr.Certificate) {
	l.mu.Lock() // exclusive, because this updates the Merkle tree
	defer l.mu.Unlock()
	return l.view.Query(query), l.view.Certificate
}

// Usage reports how much of its budget the ledger uses. The report is zero if the ledger has no budget.
func (l *Ledger) Usage() usage.Report {
	l.mu.Lock() // exclusive, because this updates the count
	defer l.mu.Unlock()
	return l.view.StateUsage()
}

// Certified returns the time at which the last block arrived, or the zero time.
func (l *Ledger) Certified() time.Time {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.lastBlockAt
}

func (l *Ledger) notifyChanged() {
	l.publishProgress()
	close(l.changed)
	l.changed = make(chan struct{})
}

// Changed returns a channel that is closed when the next block has been executed, or when the state becomes trusted.
func (l *Ledger) Changed() <-chan struct{} {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.changed
}

// Try returns the result code that a transaction would get now, without changing the state. If the state has
// diverged, Try returns OK, so that the portal rejects no transaction on the basis of a wrong state.
func (l *Ledger) Try(op []byte) market.Code {
	// Verify the signatures without the lock, so that Apply is not delayed.
	l.mu.Lock()
	checks := l.view.Checks(nil, op)
	l.mu.Unlock()
	valid := make([]bool, len(checks))
	for i, c := range checks {
		valid[i] = l.verify(c)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.divergenceErr != nil {
		return market.OK
	}
	s := l.view.State
	before := s.Version()
	result := s.Apply(op, func(c protocols.SigCheck) bool {
		for i := range checks {
			if checks[i].Key == c.Key && checks[i].Cofactored == c.Cofactored && bytes.Equal(checks[i].Signature, c.Signature) && bytes.Equal(checks[i].Message, c.Message) {
				return valid[i]
			}
		}
		return l.verify(c)
	})
	if err := s.Rollback(before); err != nil {
		l.divergenceErr = err // unreachable: the state still has the undo data for this operation
	}
	return market.CodeOf(result)
}

// Nonce returns the nonce of an account's last transaction.
func (l *Ledger) Nonce(account uint64) (nonce uint64, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	a, ok := l.view.Account(account)
	return a.Nonce, ok
}

// Adopt installs the state s, which a state transfer delivered at height c.Applied. The ledger takes ownership of s.
// Adopt discards the stored events. It creates no receipts for the blocks that the transfer skipped.
//
// The caller passes a zero certificate if the old state may be forged. Adopt then also drops the stored receipts and
// incomes.
func (l *Ledger) Adopt(c *smr.Certificate, s *market.State) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	confirmed := c.Applied
	if c.Applied == 0 {
		l.divergenceErr, l.incomes = nil, incomes{}
		l.receipts.dropAbove(0)
		l.trust.lastTrustedHeight = 0
	} else if l.trust.suspended { // unlike a block, a state transfer does not confirm the earlier blocks
		l.receipts.dropAbove(l.trust.lastTrustedHeight)
		confirmed = l.trust.lastTrustedHeight
	}
	if l.divergenceErr != nil {
		return l.divergenceErr
	}
	s.Release(s.Version())
	l.setState(s, l.view.payments.validAfterStateTransfer(l.view.Federation(), s.Federation(), confirmed))
	l.view.Certificate = *c
	l.lastBlockAt = time.Now()
	l.events = eventFeed{completeAfter: Place{Applied: c.Applied, Index: math.MaxInt32}}
	l.incomes.completeSince, l.lastTransferHeight = s.Now(), c.Applied
	for _, w := range l.receipts.waitersByID {
		close(w.done)
	}
	clear(l.receipts.waitersByID)
	l.notifyChanged()
	return nil
}
