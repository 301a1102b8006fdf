// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync"
	"time"
)

// alarm lets one goroutine sleep until a timeout or until another goroutine calls poke. A poke that precedes the sleep
// is not lost. Go's timers can be a millisecond late in an idle process, which is too imprecise for short delays. An
// alarm therefore uses a high-resolution timer where the system provides one.
type alarm struct {
	wake chan struct{}

	mu                 sync.Mutex
	poked              bool
	preciseTimer       *preciseTimer // nil until first needed, or if unavailable
	preciseUnavailable bool          // no high-resolution timer could be created, or the alarm is closed
	preciseInUse       bool          // a goroutine is waiting on the precise timer
}

func (a *alarm) init() { a.wake = make(chan struct{}, 1) }

// sleep returns after d or when poked. A negative d means no timeout. Spurious early returns are possible.
func (a *alarm) sleep(d time.Duration) {
	a.mu.Lock()
	if a.poked {
		a.poked = false
		a.mu.Unlock()
		return
	}
	if d >= 0 && a.preciseTimer == nil && !a.preciseUnavailable {
		a.preciseTimer = newPreciseTimer()
		a.preciseUnavailable = a.preciseTimer == nil
	}
	f := a.preciseTimer
	if d < 0 || f == nil {
		a.mu.Unlock()
		var due <-chan time.Time
		if d >= 0 {
			t := time.NewTimer(d)
			defer t.Stop()
			due = t.C
		}
		select {
		case <-a.wake:
		case <-due:
		}
		a.mu.Lock()
	} else {
		a.preciseInUse = true
		f.set(max(d, 1))
		a.mu.Unlock()
		f.wait()
		a.mu.Lock()
		a.preciseInUse = false
	}
	a.poked = false
	a.mu.Unlock()
}

// poke interrupts the current sleep, or makes the next sleep return immediately.
func (a *alarm) poke() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.poked {
		return
	}
	a.poked = true
	if a.preciseInUse {
		if a.preciseTimer != nil {
			a.preciseTimer.set(1)
		}
		return
	}
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// close interrupts the sleep and releases the kernel timer.
func (a *alarm) close() {
	a.poke()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.preciseTimer != nil {
		a.preciseTimer.close()
		a.preciseTimer = nil
	}
	a.preciseUnavailable = true
}
