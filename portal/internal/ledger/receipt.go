// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"context"
	"errors"

	"github.com/edgebft/edgebft/workloads/market"
)

// receiptsKept bounds the transactions whose outcome is remembered, of some 150 bytes each.
const receiptsKept = 1 << 17

// Receipt says what became of a transaction that was ordered.
type Receipt struct {
	ID     market.Hash
	Type   market.Type
	Sender uint64
	Nonce  uint64
	// Applied is its place in the order.
	Applied uint64
	Code    market.Code
	// Result is what follows the code: see market.State.Apply.
	Result []byte
}

// waiters are those who wait for one transaction.
type waiters struct {
	done chan struct{}
	n    int
}

// receipts are those of the last transactions. The same bytes may be ordered more than once, since nothing stops a client
// from sending them again; the first receipt counts, unless its code left no trace.
type receipts struct {
	list    []Receipt // a ring; next is the place of the oldest once it is full
	next    int
	byID    map[market.Hash]int
	waiting map[market.Hash]*waiters
	fresh   []market.Hash // of the present block
}

func (r *receipts) add(x Receipt) {
	if i, ok := r.byID[x.ID]; ok {
		if r.list[i].Code.Refused() {
			r.list[i] = x
			r.fresh = append(r.fresh, x.ID)
		}
		return
	}
	at := len(r.list)
	if at < receiptsKept {
		r.list = append(r.list, x)
	} else {
		at = r.next
		r.next = (r.next + 1) % receiptsKept
		if old := r.list[at].ID; r.byID[old] == at {
			delete(r.byID, old)
		}
		r.list[at] = x
	}
	r.byID[x.ID] = at
	r.fresh = append(r.fresh, x.ID)
}

// Refusals counts the transactions of late that had no effect, by the reason.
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

// settle tells those who wait that a block was certified.
func (r *receipts) settle() {
	for _, id := range r.fresh {
		if w := r.waiting[id]; w != nil {
			close(w.done)
			delete(r.waiting, id)
		}
	}
	r.fresh = r.fresh[:0]
}

// drop forgets receipts of a block that the copy and the cluster do not agree on.
func (r *receipts) drop(applied uint64) {
	for _, id := range r.fresh {
		if i, ok := r.byID[id]; ok && r.list[i].Applied > applied {
			delete(r.byID, id)
		}
	}
	r.fresh = r.fresh[:0]
}

// Receipt returns what became of a transaction; ok is false if it was not ordered, or too long ago.
func (l *Ledger) Receipt(id market.Hash) (x Receipt, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i, ok := l.receipts.byID[id]
	if ok {
		x = l.receipts.list[i]
	}
	return x, ok
}

// ErrSkipped is the error of Await after a state transfer, which yields no receipts. The Applied of the returned receipt
// is then the height of the transferred state.
var ErrSkipped = errors.New("a state transfer may have skipped the transaction's block")

// Await waits until a transaction is in a certified block, behind a place in the order, or ctx is done.
func (l *Ledger) Await(ctx context.Context, id market.Hash, after uint64) (Receipt, error) {
	r := &l.receipts
	for {
		l.mu.Lock()
		if i, ok := r.byID[id]; ok && r.list[i].Applied > after {
			x := r.list[i]
			l.mu.Unlock()
			return x, nil
		}
		if adopted := l.adopted; adopted > after {
			l.mu.Unlock()
			return Receipt{Applied: adopted}, ErrSkipped
		}
		w := r.waiting[id]
		if w == nil {
			w = &waiters{done: make(chan struct{})}
			r.waiting[id] = w
		}
		w.n++
		l.mu.Unlock()
		select {
		case <-w.done:
		case <-ctx.Done():
			l.mu.Lock()
			defer l.mu.Unlock()
			if w.n--; w.n == 0 && r.waiting[id] == w {
				delete(r.waiting, id)
			}
			return Receipt{}, context.Cause(ctx)
		}
	}
}

// Remembered returns what became of a transaction as its sender's account has it, which outlives receipts: the ledger keeps
// the last one of each account under version 2 of its rules. Its place in the order is not known.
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
