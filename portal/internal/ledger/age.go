// SPDX-License-Identifier: Apache-2.0

package ledger

import "time"

// Age returns how old the state is: the lag of the certified ledger time, which counts from origin, or the time since
// the last block arrived if that is longer. The first survives restarts and exposes blocks that arrive late. The second
// holds on a machine whose clock is behind.
func (l *Ledger) Age(origin, now time.Time) time.Duration {
	l.mu.RLock()
	defer l.mu.RUnlock()
	age := max(0, now.Sub(origin.Add(time.Duration(l.Wall(l.view.Now()))*time.Millisecond)))
	if !l.arrived.IsZero() {
		age = max(age, now.Sub(l.arrived))
	}
	return age
}
