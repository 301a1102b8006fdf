// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"os"
	"runtime/debug"
)

// Most tests allocate much and keep little, so the default setting spends a large part of their time on collections.
func init() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetGCPercent(600)
		debug.SetMemoryLimit(2 << 30)
	}
}
