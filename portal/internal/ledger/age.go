// SPDX-License-Identifier: Apache-2.0

package ledger

import "time"

// Age returns how old the state is, as the larger of two measures:
//   - How far the certified ledger time, counted from origin, lags behind now. This measure survives restarts, and
//     exposes blocks that arrive late.
//   - The time since the last block arrived. This measure works even if the machine's clock is behind.
func (l *Ledger) Age(origin, now time.Time) time.Duration {
	l.mu.RLock()
	defer l.mu.RUnlock()
	age := max(0, now.Sub(origin.Add(time.Duration(l.Wall(l.view.Now()))*time.Millisecond)))
	if !l.lastBlockAt.IsZero() {
		age = max(age, now.Sub(l.lastBlockAt))
	}
	return age
}
