// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"runtime"
	"sync"
)

// maxSharedBatch is the maximum number of transactions in a shared batch. One forged signature slows down the
// verification of its whole batch, so this also limits the harm of a forgery.
const maxSharedBatch = 64

// sharedBatches collects the transactions of concurrent requests into batches. Verifying signatures as a batch takes
// less than half as long as verifying them one by one. There is no timer: a batch waits only for the goroutines that
// are ready to run.
type sharedBatches struct {
	mu        sync.Mutex
	openBatch *sharedBatch
}

type sharedBatch struct {
	ops  [][]byte
	done chan struct{}
}

// join adds op to a batch, and returns once that batch has been verified. The caller that started the batch runs the
// callback verify for all of its members.
func (s *sharedBatches) join(op []byte, verify func(ops [][]byte)) {
	s.mu.Lock()
	if b := s.openBatch; b != nil && len(b.ops) < maxSharedBatch {
		b.ops = append(b.ops, op)
		s.mu.Unlock()
		<-b.done
		return
	}
	b := &sharedBatch{ops: [][]byte{op}, done: make(chan struct{})}
	defer close(b.done)
	s.openBatch = b
	for joined := 0; joined < len(b.ops); {
		joined = len(b.ops)
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
	}
	if s.openBatch == b {
		s.openBatch = nil
	}
	s.mu.Unlock()
	verify(b.ops)
}

// VerifyRequest is like [Ledger.VerifyAhead], for the transactions of one client request. Concurrent requests that each
// hold a single transaction are verified together in one batch.
func (l *Ledger) VerifyRequest(ops [][]byte) {
	if len(ops) == 1 {
		l.signatureBatches.join(ops[0], l.VerifyAhead)
	} else {
		l.VerifyAhead(ops)
	}
}
