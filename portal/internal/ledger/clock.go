// SPDX-License-Identifier: Apache-2.0

package ledger

import "time"

// Resync is the type of the event that follows a pause of ledger time. Clients then reload their state, and with it the
// time from which they derive their timers.
const Resync = "resync"

// publishClock stores a copy of the clock's row. Its readers take no lock, so they may run within View.
func (l *Ledger) publishClock() {
	c := l.view.Clock()
	if old := l.clock.Swap(&c); old != nil && old.Tick != c.Tick {
		l.tickArrived.Store(time.Now().UnixNano())
	}
}

// TickArrived returns when this copy last executed a tick.
func (l *Ledger) TickArrived() time.Time { return time.Unix(0, l.tickArrived.Load()) }

// Wall converts a ledger time to ms since the cluster's origin.
func (l *Ledger) Wall(ms uint64) uint64 { return l.clock.Load().Wall(ms) }

// TimeAt estimates the ledger time at a duration after the cluster's origin. The estimate keeps running during an
// outage, and steps back at the next tick.
func (l *Ledger) TimeAt(sinceOrigin time.Duration) uint64 {
	wall := uint64(max(0, sinceOrigin.Milliseconds()))
	return wall - min(wall, l.clock.Load().Paused)
}

// Progress is the part of the last trusted state that the submitting event loop needs.
type Progress struct {
	// Tick is the number of the last clock tick, and Reading the validators' time at that tick in ms.
	Tick, Reading uint64
	// Paused is the total of all pauses in ms.
	Paused         uint64
	AcceptsBundles bool
}

func (l *Ledger) publishProgress() {
	if c := l.clock.Load(); !l.trust.suspended {
		l.progress.Store(&Progress{
			Tick: c.Tick, Reading: c.Wall(c.Now), Paused: c.Paused, AcceptsBundles: l.view.AcceptsBundles(),
		})
	}
}

// Progress does not wait for a block that is being executed. It is zero until the first block or call of Trust.
func (l *Ledger) Progress() Progress {
	if p := l.progress.Load(); p != nil {
		return *p
	}
	return Progress{}
}
