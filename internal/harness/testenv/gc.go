// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"os"
	"runtime/debug"
)

// init makes garbage collection less frequent. Most tests allocate heavily but have a small live heap, so with the
// default setting they spend much of their time in the collector.
func init() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetGCPercent(600)
		debug.SetMemoryLimit(2 << 30)
	}
}
