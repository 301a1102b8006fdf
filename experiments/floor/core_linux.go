// SPDX-License-Identifier: Apache-2.0

package floor

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// rest lets the calling goroutine do nothing for a time. The timers of the runtime may be a millisecond late.
func rest(d time.Duration) {
	t := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&t, nil) // a signal makes it shorter
}

// startOn starts a process that keeps to a core: it has that from the thread that starts it.
func startOn(cmd *exec.Cmd, core int) error {
	if core == Anywhere {
		return cmd.Start()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return fmt.Errorf("cores of this process: %w", err)
	}
	// Of the cores that this process may use.
	for i, left := 0, core%all.Count(); ; i++ {
		if all.IsSet(i) {
			if left == 0 {
				one.Set(i)
				break
			}
			left--
		}
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return fmt.Errorf("pinning a process to a core: %w", err)
	}
	err := cmd.Start()
	return errors.Join(err, unix.SchedSetaffinity(0, &all))
}
