// SPDX-License-Identifier: Apache-2.0

package result

// CensoredAt reports whether a quantile, in thousandths, falls among the unanswered requests, which are recorded with
// the timeout as their latency.
func (l Latency) CensoredAt(permille int64) bool {
	return l.Censored > 0 && permille*l.Count > 1000*(l.Count-l.Censored)
}
