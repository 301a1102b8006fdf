// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"runtime"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// verifier verifies the signatures of concurrent requests in batches. The zero value is ready.
type verifier struct {
	mu   sync.Mutex
	open *signatureBatch
}

type signatureBatch struct {
	checks  []protocols.SigCheck
	done    chan struct{}
	invalid []int
}

// verify reports whether a signature is valid. The first caller of a batch yields to the requests that are ready to
// run, and then verifies for all, so an idle gateway adds no delay.
func (v *verifier) verify(c protocols.SigCheck) bool {
	v.mu.Lock()
	if v.open == nil || len(v.open.checks) == edverify.MaxBatch {
		v.open = &signatureBatch{done: make(chan struct{})}
	}
	b, i := v.open, len(v.open.checks)
	b.checks = append(b.checks, c)
	if i == 0 {
		for seen := 0; seen < len(b.checks); {
			seen = len(b.checks)
			v.mu.Unlock()
			runtime.Gosched()
			v.mu.Lock()
		}
		if v.open == b {
			v.open = nil
		}
	}
	v.mu.Unlock()
	if i == 0 {
		b.invalid = edverify.VerifyAll(b.checks)
		close(b.done)
	}
	<-b.done
	return !slices.Contains(b.invalid, i)
}
