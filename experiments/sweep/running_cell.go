// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
)

// runningCell is the progress of one cell. progress.mu guards status.
type runningCell struct{ label, status string }

func (c *runningCell) String() string { return c.status + c.label }

// watcher returns a callback that updates the status of a long-running cell. With an adaptive window, the status
// describes the current attempt.
func (p *progress) watcher(c *runningCell) simwatch.Func {
	updated := time.Now()
	return func(r *simwatch.Run) {
		if p.quiet || time.Since(updated) < simwatch.RedrawInterval {
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		updated, c.status = time.Now(), describeRunProgress(r)
		p.updateDescription()
	}
}

func describeRunProgress(r *simwatch.Run) string {
	if r.Now >= r.Total {
		return fmt.Sprintf("last requests, +%v: ", (r.Now - r.Total).Round(100*time.Millisecond))
	}
	if left := r.Left(); left > 0 {
		return fmt.Sprintf("%d%%, %s left: ", r.Percent(), simwatch.Rough(left))
	}
	return fmt.Sprintf("%d%%: ", r.Percent())
}
