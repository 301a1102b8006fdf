// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// bell wakes a lane at a time. The timers of the runtime may be a millisecond late in a process that has nothing else to
// do: nothing for the time-outs of replicas, but as long as a request takes for clients that send at given times.
type bell struct {
	ring   <-chan time.Time
	coarse *time.Timer

	// Where the system has better timers:
	fine *fine
	at   protocols.Time // that it is set to, 0 if it rang
}

// newBell makes a bell; exact asks for a timer of the system.
func newBell(exact bool) *bell {
	b := new(bell)
	if exact {
		b.fine = newFine()
	}
	if b.fine == nil {
		b.coarse = time.NewTimer(time.Hour)
		b.ring = b.coarse.C
		return b
	}
	ring, f := make(chan time.Time, 1), b.fine
	b.ring = ring
	go func() {
		for f.wait() {
			select {
			case ring <- time.Time{}:
			default: // the lane has not heard the last one yet
			}
		}
	}()
	return b
}

// set lets the bell ring at a time at the latest. It may also ring earlier, for what it was set to before.
func (b *bell) set(now, at protocols.Time) {
	switch {
	case b.fine == nil:
		b.coarse.Reset(at.Sub(now))
	case b.at <= now || at < b.at:
		b.at = at
		b.fine.set(max(at.Sub(now), 1))
	}
}

func (b *bell) close() {
	if b.fine != nil {
		b.fine.close()
		return
	}
	b.coarse.Stop()
}
