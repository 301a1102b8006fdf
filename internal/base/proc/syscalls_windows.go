// SPDX-License-Identifier: Apache-2.0

package proc

import (
	"errors"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// SIGSTOP and SIGCONT have their Linux numbers. Windows cannot send any signal.
const SIGSTOP, SIGCONT syscall.Signal = 19, 18

func kill(int, syscall.Signal) error { return syscall.EWINDOWS }

// Exists reports whether a process of any user has this id.
func Exists(pid int) bool {
	h, err := windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid))
	if err != nil {
		return errors.Is(err, windows.ERROR_ACCESS_DENIED)
	}
	defer windows.CloseHandle(h)
	event, _ := windows.WaitForSingleObject(h, 0)
	return event != windows.WAIT_OBJECT_0
}

// Detach gives a command its own process group, so that Ctrl-C does not reach it.
func Detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// CPUTime returns the user and system time of this process.
func CPUTime() time.Duration {
	var start, end, system, user windows.Filetime
	_ = windows.GetProcessTimes(windows.CurrentProcess(), &start, &end, &system, &user) // cannot fail for this process
	ticks := func(t windows.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(ticks(system)+ticks(user)) * 100 * time.Nanosecond
}

// KillDetached kills a started command for which Detach was called. Its children keep running.
func KillDetached(cmd *exec.Cmd) error { return cmd.Process.Kill() }
