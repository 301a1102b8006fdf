// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"context"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// trustState records whether the portal may act on the ledger state, or must wait because the state may be forged. The
// zero value means that the state is trusted.
type trustState struct {
	suspended         bool
	suspensionCount   uint64 // lets a reader detect a suspension that has already ended
	lastTrustedHeight uint64 // the height of the last state before trust was suspended
}

// Distrust marks the state as untrusted until the next call of Trust. Meanwhile, IfTrusted fails, and WhenTrusted and
// ViewTrusted wait. Call Distrust before applying a state that may be forged.
func (l *Ledger) Distrust() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trust.suspend(l.view.Version())
}

func (t *trustState) suspend(applied uint64) {
	if !t.suspended {
		*t = trustState{suspended: true, suspensionCount: t.suspensionCount + 1, lastTrustedHeight: applied}
	}
}

// Trust undoes Distrust, unless the state has diverged from the cluster's.
func (l *Ledger) Trust() {
	if !l.loadTrust().suspended {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.divergenceErr == nil {
		l.trust.suspended = false
		l.notifyChanged()
	}
}

func (l *Ledger) loadTrust() trustState {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.trust
}

// IfTrusted calls f if the state is trusted, and reports whether the state stayed trusted throughout the call. If it
// returns false, the caller must discard the results of f.
func (l *Ledger) IfTrusted(f func()) bool {
	before := l.loadTrust()
	if before.suspended {
		return false
	}
	f()
	return l.loadTrust() == before
}

// WhenTrusted repeats IfTrusted until it succeeds or ctx is done. f must be idempotent.
func (l *Ledger) WhenTrusted(ctx context.Context, f func()) error {
	for !l.IfTrusted(f) {
		if !l.ViewTrusted(ctx.Done(), func(*View) {}) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// ViewTrusted is like [Ledger.View], but waits for a trusted state. If the channel done is closed first, it returns
// false without calling f.
func (l *Ledger) ViewTrusted(done <-chan struct{}, f func(*View)) bool {
	for {
		var changed <-chan struct{}
		l.View(func(v *View) {
			if l.trust.suspended {
				changed = l.changed
			} else {
				f(v)
			}
		})
		if changed == nil {
			return true
		}
		select {
		case <-changed:
		case <-done:
			return false
		}
	}
}

// ViewCertified is like [Ledger.View], but holds the exclusive lock, so that f can build proofs. If the state is
// untrusted or has no certificate, it returns false without calling f.
func (l *Ledger) ViewCertified(f func(*View)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ok := !l.trust.suspended && l.divergenceErr == nil && len(l.view.Certificate.Signers) > 0
	if ok {
		f(&l.view)
	}
	return ok
}

// dropAbove drops the receipts above the given height.
func (r *receipts) dropAbove(applied uint64) {
	oldestFirst := slices.Concat(r.list[r.oldestIndex:], r.list[:r.oldestIndex])
	*r = receipts{indexByID: make(map[market.Hash]int), waitersByID: r.waitersByID}
	for _, x := range oldestFirst {
		if x.Applied <= applied {
			r.add(x)
		}
	}
	r.currentBlockTxIDs = nil
}
