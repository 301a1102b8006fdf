// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"context"
	"errors"

	"github.com/edgebft/edgebft/workloads/market"
)

// receiptsKept limits the stored receipts. Each takes about 150 bytes.
const receiptsKept = 1 << 17

// Receipt is the outcome of an ordered transaction.
type Receipt struct {
	ID     market.Hash
	Type   market.Type
	Sender uint64
	Nonce  uint64
	// Applied is the height at which the transaction was executed.
	Applied uint64
	Code    market.Code
	// Result holds the result bytes after the code: see market.State.Apply.
	Result []byte
}

// waiters tracks the callers of Await for one transaction.
type waiters struct {
	done  chan struct{}
	count int
}

// receipts stores the receipts of the latest transactions. A client can resend a transaction, so it may be ordered more
// than once. The first receipt is kept, unless it is a refusal that left the state unchanged.
type receipts struct {
	list              []Receipt // a ring buffer; once it is full, list[oldestIndex] is the oldest receipt
	oldestIndex       int
	indexByID         map[market.Hash]int
	waitersByID       map[market.Hash]*waiters
	currentBlockTxIDs []market.Hash // the IDs of the current block's receipts
}

func (r *receipts) add(x Receipt) {
	if i, ok := r.indexByID[x.ID]; ok {
		if r.list[i].Code.Refused() {
			r.list[i] = x
			r.currentBlockTxIDs = append(r.currentBlockTxIDs, x.ID)
		}
		return
	}
	at := len(r.list)
	if at < receiptsKept {
		r.list = append(r.list, x)
	} else {
		at = r.oldestIndex
		r.oldestIndex = (r.oldestIndex + 1) % receiptsKept
		if old := r.list[at].ID; r.indexByID[old] == at {
			delete(r.indexByID, old)
		}
		r.list[at] = x
	}
	r.indexByID[x.ID] = at
	r.currentBlockTxIDs = append(r.currentBlockTxIDs, x.ID)
}

// Refusals counts the recently rejected transactions by result code.
func (l *Ledger) Refusals() map[market.Code]int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	all := make(map[market.Code]int)
	for i := range l.receipts.list {
		if c := l.receipts.list[i].Code; c != market.OK {
			all[c]++
		}
	}
	return all
}

// wakeWaiters wakes the callers of Await whose transactions are in the block that was just certified.
func (r *receipts) wakeWaiters() {
	for _, id := range r.currentBlockTxIDs {
		if w := r.waitersByID[id]; w != nil {
			close(w.done)
			delete(r.waitersByID, id)
		}
	}
	r.currentBlockTxIDs = r.currentBlockTxIDs[:0]
}

// dropDivergedBlock deletes the receipts of a block on which the copy and the cluster disagree.
func (r *receipts) dropDivergedBlock(applied uint64) {
	for _, id := range r.currentBlockTxIDs {
		if i, ok := r.indexByID[id]; ok && r.list[i].Applied > applied {
			delete(r.indexByID, id)
		}
	}
	r.currentBlockTxIDs = r.currentBlockTxIDs[:0]
}

// Receipt returns a transaction's receipt. ok is false if the transaction was not ordered or the receipt was evicted.
func (l *Ledger) Receipt(id market.Hash) (x Receipt, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i, ok := l.receipts.indexByID[id]
	if ok {
		x = l.receipts.list[i]
	}
	return x, ok
}

// ErrSkipped is returned by Await after a state transfer, because the skipped blocks yield no receipts. The field
// Applied of the returned receipt is then the height of the transferred state.
var ErrSkipped = errors.New("a state transfer may have skipped the transaction's block")

// Await waits until a transaction is in a certified block above the given height, or ctx is done.
func (l *Ledger) Await(ctx context.Context, id market.Hash, after uint64) (Receipt, error) {
	r := &l.receipts
	for {
		l.mu.Lock()
		if i, ok := r.indexByID[id]; ok && r.list[i].Applied > after {
			x := r.list[i]
			l.mu.Unlock()
			return x, nil
		}
		if adopted := l.lastTransferHeight; adopted > after {
			l.mu.Unlock()
			return Receipt{Applied: adopted}, ErrSkipped
		}
		w := r.waitersByID[id]
		if w == nil {
			w = &waiters{done: make(chan struct{})}
			r.waitersByID[id] = w
		}
		w.count++
		l.mu.Unlock()
		select {
		case <-w.done:
		case <-ctx.Done():
			l.mu.Lock()
			defer l.mu.Unlock()
			if w.count--; w.count == 0 && r.waitersByID[id] == w {
				delete(r.waitersByID, id)
			}
			return Receipt{}, context.Cause(ctx)
		}
	}
}

// Remembered rebuilds a transaction's receipt from the sender's account record, so it works even after the receipt was
// evicted. From rules version 2, each account record stores the outcome of the account's last transaction. It does not
// store the height, so the receipt has none.
func (l *Ledger) Remembered(x *market.Tx) (Receipt, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	a, _ := l.view.Account(x.Sender)
	if a.Last == nil || a.Last.Tx != x.ID() {
		return Receipt{}, false
	}
	r := Receipt{ID: a.Last.Tx, Type: x.Type, Sender: x.Sender, Nonce: x.Nonce, Code: a.Last.Code}
	r.Result = a.Last.Result(x.Type)
	return r, true
}
