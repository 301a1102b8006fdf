// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"runtime"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// verifier verifies the signatures of concurrent requests in batches. The zero value is ready.
type verifier struct {
	mu        sync.Mutex
	openBatch *signatureBatch
}

type signatureBatch struct {
	checks         []protocols.SigCheck
	done           chan struct{}
	invalidIndexes []int
}

// verify reports whether a signature is valid. The first caller of a batch yields the processor so that other runnable
// requests can join, and then verifies the whole batch. No timer is involved, so an idle gateway adds no delay.
func (v *verifier) verify(c protocols.SigCheck) bool {
	v.mu.Lock()
	if v.openBatch == nil || len(v.openBatch.checks) == edverify.MaxBatch {
		v.openBatch = &signatureBatch{done: make(chan struct{})}
	}
	b, i := v.openBatch, len(v.openBatch.checks)
	b.checks = append(b.checks, c)
	if i == 0 {
		for seen := 0; seen < len(b.checks); {
			seen = len(b.checks)
			v.mu.Unlock()
			runtime.Gosched()
			v.mu.Lock()
		}
		if v.openBatch == b {
			v.openBatch = nil
		}
	}
	v.mu.Unlock()
	if i == 0 {
		b.invalidIndexes = edverify.VerifyAll(b.checks)
		close(b.done)
	}
	<-b.done
	return !slices.Contains(b.invalidIndexes, i)
}
