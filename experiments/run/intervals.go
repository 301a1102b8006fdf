// SPDX-License-Identifier: Apache-2.0

package run

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Interval returns the time span of a fault for figures. It returns false for an event-triggered fault, whose start is
// not known in advance.
func Interval(f *scenario.Fault, end time.Duration) (result.FaultInterval, bool) {
	return setup.Interval(f, end)
}
