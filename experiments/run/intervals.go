// SPDX-License-Identifier: Apache-2.0

package run

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Interval is how a fault is shown in figures. Triggered faults have no place on
// the time axis before they strike, and are left out.
func Interval(f *scenario.Fault, end time.Duration) (result.FaultInterval, bool) {
	return setup.Interval(f, end)
}
