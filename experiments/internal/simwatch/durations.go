// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"fmt"
	"time"
)

// Seconds converts seconds to a Duration. It caps the value, so that an extrapolated time cannot overflow.
func Seconds(s float64) time.Duration { return time.Duration(min(s, 1e9) * float64(time.Second)) }

// Rough formats an estimate in a single unit.
func Rough(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%.0f s", max(d.Seconds(), 1))
	case d < 100*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 100*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}
