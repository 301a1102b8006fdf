// SPDX-License-Identifier: Apache-2.0

package agent

import "slices"

// outageMarginMS is the time before and after an outage that an auditor treats as unobserved.
const outageMarginMS = 3000

// discountOutage discards the observations of an outage that has ended, because their ledger times will recur. The
// caller holds w.mu.
func (w *auditor) discountOutage() {
	w.station.mu.Lock()
	ended := w.resumed
	w.resumed = false
	w.station.mu.Unlock()
	if now := w.Clock(); ended {
		w.count()
		w.tally.rewind(now - min(now, outageMarginMS))
		w.since = now + outageMarginMS
	}
}

// rewind discards all observations after a time.
func (t *tally) rewind(to uint64) {
	cut := func(list []span) []span {
		list = slices.DeleteFunc(list, func(s span) bool { return s[0] >= to })
		if n := len(list); n > 0 {
			list[n-1][1] = min(list[n-1][1], to)
		}
		return list
	}
	t.Up, t.Watched = cut(t.Up), cut(t.Watched)
	for _, s := range t.Services {
		s.Runs = cut(s.Runs)
	}
}
