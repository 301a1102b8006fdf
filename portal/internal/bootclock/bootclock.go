// SPDX-License-Identifier: Apache-2.0

// Package bootclock measures elapsed time across process restarts. The wall clock is unsuitable for that, because it can
// be set, and on a board without a clock battery it resumes from the time of the shutdown.
package bootclock

import (
	"fmt"
	"os"
)

// Time identifies a boot of the machine, and gives the time since then. It is zero on systems other than Linux.
type Time struct {
	ID      string
	Seconds float64
}

// Now returns the current time.
func Now() (t Time) {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	uptime, _ := os.ReadFile("/proc/uptime")
	if _, err := fmt.Sscan(string(id)+string(uptime), &t.ID, &t.Seconds); err != nil {
		return Time{}
	}
	return t
}
