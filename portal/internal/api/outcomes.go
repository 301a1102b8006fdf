// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// refusalsKept bounds the refusals that are remembered, of some 150 bytes each.
const refusalsKept = 1 << 14

// outcomes remembers what the ledger does not: transactions that are on their way, and those that were refused without a trace,
// for those who did not wait. Only what its sender signed is remembered, so that nobody can put a word in another's mouth.
type outcomes struct {
	mu      sync.Mutex
	flying  int
	pending map[market.Hash]*flight
	refused map[market.Hash]ledger.Receipt
	ring    []market.Hash // of refused, next is the oldest once it is full
	next    int
}

// flight is one transaction on its way.
type flight struct {
	done    chan struct{}
	op      []byte
	own     bool
	receipt ledger.Receipt
	err     error
}

func (f *flight) ended() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// flightOf returns the pending flight of these bytes, or nil. The id does not cover the signatures.
func (o *outcomes) flightOf(id market.Hash, op []byte) *flight {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.pending[id]; f != nil && bytes.Equal(f.op, op) {
		return f
	}
	return nil
}

// begin returns nil if there are too many on their way.
func (o *outcomes) begin(r ledger.Receipt, op []byte, own bool) *flight {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.flying >= flightsMost {
		return nil
	}
	o.flying++
	f := &flight{done: make(chan struct{}), op: op, own: own, receipt: r}
	if own {
		if o.pending == nil {
			o.pending, o.refused = make(map[market.Hash]*flight), make(map[market.Hash]ledger.Receipt)
		}
		o.pending[r.ID] = f
	}
	return f
}

func (o *outcomes) end(f *flight, r ledger.Receipt, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.flying--
	id := f.receipt.ID
	if o.pending[id] == f {
		delete(o.pending, id)
	}
	if f.own && err == nil && r.Code.Refused() {
		if _, known := o.refused[id]; !known {
			if len(o.ring) < refusalsKept {
				o.ring = append(o.ring, id)
			} else {
				delete(o.refused, o.ring[o.next])
				o.ring[o.next] = id
				o.next = (o.next + 1) % refusalsKept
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

// of returns what is known of a transaction that the ledger does not have.
func (o *outcomes) of(id market.Hash) (r ledger.Receipt, pending, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.pending[id]; f != nil {
		return f.receipt, true, true
	}
	r, ok = o.refused[id]
	return r, false, ok
}
