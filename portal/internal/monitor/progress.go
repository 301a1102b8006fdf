// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/clockview"
)

// Progress holds the delays from which a portal derives its readiness. All are measured on the monotonic clock.
type Progress struct {
	// CommitWait is the age of the portal's oldest unanswered request.
	CommitWait time.Duration
	// SinceBlock is the time since the last block arrived.
	SinceBlock time.Duration
	// TickDelay is how long the next clock tick is overdue.
	TickDelay time.Duration
}

// Check returns an error if the portal cannot commit, or if ledger time has stopped.
func (p Progress) Check() error {
	wait := p.CommitWait.Truncate(time.Second)
	switch {
	case p.CommitWait > batcher.MaxCommitWait && p.SinceBlock < p.CommitWait/2:
		return fmt.Errorf("this portal has waited %v for a commit, while the validators commit other requests; "+
			"use another portal, and read this portal's log", wait)
	case p.CommitWait > batcher.MaxCommitWait:
		return fmt.Errorf("this portal has waited %v for a commit; read its log, and check edgebft cluster status", wait)
	case p.TickDelay >= clockview.MaxDelay:
		return fmt.Errorf("ledger time has stood still for %v; edgebft cluster status names the cause",
			p.TickDelay.Truncate(time.Second))
	}
	return nil
}
