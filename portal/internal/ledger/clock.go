// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Resync is the type of the event that follows a pause of ledger time, or a rewind of the validators' clocks. On this
// event, clients reload their state, including the ledger time on which their timers are based.
const Resync = "resync"

// clockRecord is the ledger's clock record, with market.LastTick.Lead.
type clockRecord struct {
	market.Clock
	lead uint64
}

// publishClock stores a copy of the ledger's clock record in l.clock. Methods that read this copy take no lock, so a
// callback of [Ledger.View] may call them.
func (l *Ledger) publishClock() {
	c := clockRecord{l.view.Clock(), l.view.LastTick().Lead}
	if old := l.clock.Swap(&c); old != nil && old.Tick != c.Tick {
		l.lastTickAt.Store(new(time.Now()))
	}
}

// TickArrived returns the time at which this ledger copy last executed a clock tick, or zero. The time has a monotonic
// clock reading.
func (l *Ledger) TickArrived() time.Time {
	if at := l.lastTickAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Wall converts a ledger time to wall-clock time, in ms since the cluster's time origin.
func (l *Ledger) Wall(ms uint64) uint64 {
	c := l.clock.Load()
	wall := c.Wall(ms)
	return wall - min(wall, c.lead)
}

// TimeAt estimates the ledger time from the wall-clock time that has elapsed since the cluster's origin. Unlike ledger
// time, the estimate keeps running during an outage. It therefore jumps back at the first clock tick after the outage.
func (l *Ledger) TimeAt(sinceOrigin time.Duration) uint64 {
	c := l.clock.Load()
	ms := uint64(max(0, sinceOrigin.Milliseconds())) + c.lead
	return ms - min(ms, c.Paused)
}

// Progress summarises the last trusted state for the event loop that submits transactions.
type Progress struct {
	// Tick is the number of the last clock tick, and Reading is the time on the validators' clocks at that tick, in ms.
	Tick, Reading uint64
	// Paused is the total duration for which ledger time has stood still, in ms.
	Paused         uint64
	AcceptsBundles bool
}

func (l *Ledger) publishProgress() {
	if l.trust.suspended {
		return
	}
	t := l.view.LastTick()
	l.progress.Store(&Progress{
		Tick: t.Tick, Reading: t.Reading, Paused: t.Paused, AcceptsBundles: l.view.AcceptsBundles(),
	})
}

// Progress returns a summary of the last trusted state, without waiting for a block that is being executed. The result
// is zero until the first block or the first call of Trust.
func (l *Ledger) Progress() Progress {
	if p := l.progress.Load(); p != nil {
		return *p
	}
	return Progress{}
}
