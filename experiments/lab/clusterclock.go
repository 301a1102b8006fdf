// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
)

// maxTickDelay is how late a tick may be before ledger time counts as stopped.
const maxTickDelay = 10 * time.Second

// describeStoppedClock returns why ledger time has stopped advancing. It returns "" if ledger time advances at any
// replica, or if too few replicas report their ledger time, as during an upgrade.
func describeStoppedClock(list []deploy.Status, h clusterHealth) string {
	var overdue []uint64
	signed, requested := 0, false
	for _, st := range list {
		if s := st.Said.LedgerTime; s != nil && st.State == "up" {
			overdue, requested = append(overdue, s.OverdueMS), requested || s.Requested
			if s.Signed {
				signed++
			}
		}
	}
	if len(overdue) < max(1, min(h.quorum, h.availableCount)) {
		return ""
	}
	delay := time.Duration(slices.Min(overdue)/1000) * time.Second
	cause := `no portal collects clock readings; run a portal without --no-clock, or "edgebft portal clock"`
	switch {
	case delay < maxTickDelay:
		return ""
	case h.spareFaults() < 0:
		cause = "too few validators are ready; restore the others"
	case signed >= h.quorum:
		cause = "the validators have signed the next tick, but have not ordered it; " +
			"read their logs, and check that a portal is still running"
	case requested:
		cause = fmt.Sprintf("too few validators answer the collector (%d, and %d are needed); "+
			"check their system clocks and the portal's connections", signed, h.quorum)
	}
	return fmt.Sprintf("ledger time has stood still for %v: %s", delay, cause)
}
