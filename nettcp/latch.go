// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync"
	"sync/atomic"
)

// latch is a flag that is set at most once and can be awaited. The zero value is unset. It replaces chansync.SetOnce,
// which would add five modules to every client program.
type latch struct {
	set      atomic.Bool
	initOnce sync.Once
	done     chan struct{}
}

// Done returns a channel that Set closes.
func (l *latch) Done() <-chan struct{} {
	l.initOnce.Do(func() { l.done = make(chan struct{}) })
	return l.done
}

// Set sets the flag. Further calls do nothing.
func (l *latch) Set() {
	if l.Done(); !l.set.Swap(true) {
		close(l.done)
	}
}

// IsSet reports whether Set has been called.
func (l *latch) IsSet() bool { return l.set.Load() }
