// SPDX-License-Identifier: Apache-2.0

package ledger

import "time"

// Resync is the type of the event that follows a pause of ledger time. Clients then reload their state, and with it the
// time from which they derive their timers.
const Resync = "resync"

// publishClock stores a copy of the clock's row. Its readers take no lock, so they may run within View.
func (l *Ledger) publishClock() {
	c := l.view.Clock()
	l.clock.Store(&c)
}

// Wall converts a ledger time to ms since the cluster's origin.
func (l *Ledger) Wall(ms uint64) uint64 { return l.clock.Load().Wall(ms) }

// TimeAt estimates the ledger time at a duration after the cluster's origin. The estimate keeps running during an
// outage, and steps back at the next tick.
func (l *Ledger) TimeAt(sinceOrigin time.Duration) uint64 {
	wall := uint64(max(0, sinceOrigin.Milliseconds()))
	return wall - min(wall, l.clock.Load().Paused)
}
