// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/suite"
)

// warnOfLongRecordedLoads prints one warning for each recorded load (arrival trace) that takes long to replay. It is
// called before any run starts.
func (w IO) warnOfLongRecordedLoads(cells ...*suite.Cell) {
	seen := map[string]bool{"": true}
	for _, cell := range cells {
		if warning := cell.Scenario.TraceTooLong(); !seen[warning] && !w.Quiet {
			seen[warning] = true
			fmt.Fprintln(w.Err, "warning:", warning)
		}
	}
}
