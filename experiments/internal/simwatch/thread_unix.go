// SPDX-License-Identifier: Apache-2.0

//go:build unix

package simwatch

import (
	"time"

	"golang.org/x/sys/unix"
)

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // cannot fail for the calling thread
	return time.Duration(t.Nano())
}
