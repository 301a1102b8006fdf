// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxStoredRefusals limits the stored refusals. Each takes about 150 bytes.
const maxStoredRefusals = 1 << 14

// outcomes tracks the transactions that the ledger does not record, for clients that poll for a result: pending
// transactions, and those refused without a receipt. It stores only transactions that carry a valid signature of their
// sender, so that a forgery cannot determine the outcome of a genuine transaction.
type outcomes struct {
	mu            sync.Mutex
	inFlightCount int
	pending       map[market.Hash]*submission
	refused       map[market.Hash]ledger.Receipt
	refusedIDs    []market.Hash // a ring buffer of the keys in the map "refused"
	oldestIndex   int
}

// submission is a transaction in flight.
type submission struct {
	done         chan struct{}
	op           []byte
	senderSigned bool
	receipt      ledger.Receipt
	err          error
}

func (f *submission) hasEnded() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// pendingSubmission returns the pending submission of op, or nil. It compares the encoded transactions as well as the
// ID, because the ID does not cover the signatures.
func (o *outcomes) pendingSubmission(id market.Hash, op []byte) *submission {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.pending[id]; f != nil && bytes.Equal(f.op, op) {
		return f
	}
	return nil
}

// begin registers a submission. It returns nil if too many are in flight.
func (o *outcomes) begin(r ledger.Receipt, op []byte, senderSigned bool) *submission {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.inFlightCount >= maxInFlight {
		return nil
	}
	o.inFlightCount++
	f := &submission{done: make(chan struct{}), op: op, senderSigned: senderSigned, receipt: r}
	if senderSigned {
		if o.pending == nil {
			o.pending, o.refused = make(map[market.Hash]*submission), make(map[market.Hash]ledger.Receipt)
		}
		o.pending[r.ID] = f
	}
	return f
}

func (o *outcomes) end(f *submission, r ledger.Receipt, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.inFlightCount--
	id := f.receipt.ID
	if o.pending[id] == f {
		delete(o.pending, id)
	}
	if f.senderSigned && err == nil && r.Code.Refused() {
		if _, known := o.refused[id]; !known {
			if len(o.refusedIDs) < maxStoredRefusals {
				o.refusedIDs = append(o.refusedIDs, id)
			} else {
				delete(o.refused, o.refusedIDs[o.oldestIndex])
				o.refusedIDs[o.oldestIndex] = id
				o.oldestIndex = (o.oldestIndex + 1) % maxStoredRefusals
			}
		}
		o.refused[id] = r
	}
	if err == nil {
		f.receipt = r
	}
	f.err = err
	close(f.done)
}

// lookUp returns the state of a transaction that has no receipt in the ledger.
func (o *outcomes) lookUp(id market.Hash) (r ledger.Receipt, pending, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.pending[id]; f != nil {
		return f.receipt, true, true
	}
	r, ok = o.refused[id]
	return r, false, ok
}
