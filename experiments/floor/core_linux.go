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

// preciseSleep sleeps with nanosleep, because the runtime's timers may be a millisecond late.
func preciseSleep(d time.Duration) {
	t := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&t, nil) // a signal only shortens the sleep
}

// startOnCore starts a process that is pinned to a core. The process inherits the CPU affinity of the starting thread.
func startOnCore(cmd *exec.Cmd, core int) error {
	if core == Anywhere {
		return cmd.Start()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return fmt.Errorf("reading the CPU affinity of this process: %w", err)
	}
	// core is an index among the cores that this process may use.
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
