// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"context"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// trust records whether the portal may act on the state. The zero value is trusted.
type trust struct {
	suspended   bool
	suspensions uint64 // lets a reader detect a suspension that has already ended
	applied     uint64 // the height of the last state before the suspension
}

// Distrust suspends the trusted reads until Trust. Call it before applying a state that may be forged.
func (l *Ledger) Distrust() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trust.suspend(l.view.Version())
}

func (t *trust) suspend(applied uint64) {
	if !t.suspended {
		*t = trust{suspended: true, suspensions: t.suspensions + 1, applied: applied}
	}
}

// Trust resumes the trusted reads, unless the state has diverged.
func (l *Ledger) Trust() {
	if !l.loadTrust().suspended {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken == nil {
		l.trust.suspended = false
		l.notify()
	}
}

func (l *Ledger) loadTrust() trust {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.trust
}

// IfTrusted calls f if the state is trusted, and reports whether it stayed so. If not, discard the results of f.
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

// ViewTrusted is View, but waits for a trusted state. It returns false without calling f if done is closed first.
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

// ViewCertified is View with exclusive access, which proofs need. It returns false without calling f unless the state is
// trusted and has a certificate.
func (l *Ledger) ViewCertified(f func(*View)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ok := !l.trust.suspended && l.broken == nil && len(l.view.Certificate.Signers) > 0
	if ok {
		f(&l.view)
	}
	return ok
}

// truncate drops the receipts after a log position.
func (r *receipts) truncate(applied uint64) {
	oldestFirst := slices.Concat(r.list[r.next:], r.list[:r.next])
	*r = receipts{byID: make(map[market.Hash]int), waiting: r.waiting}
	for _, x := range oldestFirst {
		if x.Applied <= applied {
			r.add(x)
		}
	}
	r.fresh = nil
}
