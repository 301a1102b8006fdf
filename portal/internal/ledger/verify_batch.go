// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"runtime"
	"sync"
)

// maxSharedBatch bounds the transactions whose verification one forged signature can slow down.
const maxSharedBatch = 64

// sharedBatches collects the transactions of concurrent requests, because a batch of signatures verifies in less than
// half of the time. It has no timer: a batch waits only for the goroutines that are ready to run.
type sharedBatches struct {
	mu   sync.Mutex
	open *sharedBatch
}

type sharedBatch struct {
	ops  [][]byte
	done chan struct{}
}

// join returns after some caller has passed op to verify.
func (s *sharedBatches) join(op []byte, verify func(ops [][]byte)) {
	s.mu.Lock()
	if b := s.open; b != nil && len(b.ops) < maxSharedBatch {
		b.ops = append(b.ops, op)
		s.mu.Unlock()
		<-b.done
		return
	}
	b := &sharedBatch{ops: [][]byte{op}, done: make(chan struct{})}
	defer close(b.done)
	s.open = b
	for joined := 0; joined < len(b.ops); {
		joined = len(b.ops)
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
	}
	if s.open == b {
		s.open = nil
	}
	s.mu.Unlock()
	verify(b.ops)
}

// VerifyRequest is VerifyAhead for the transactions of a request. Concurrent requests of one transaction share a batch.
func (l *Ledger) VerifyRequest(ops [][]byte) {
	if len(ops) == 1 {
		l.batches.join(ops[0], l.VerifyAhead)
	} else {
		l.VerifyAhead(ops)
	}
}
