// SPDX-License-Identifier: Apache-2.0

//go:build unix

package proc

import (
	"errors"
	"os/exec"
	"syscall"
	"time"
)

// SIGSTOP and SIGCONT pause and resume a process. Package syscall lacks them on Windows.
const SIGSTOP, SIGCONT = syscall.SIGSTOP, syscall.SIGCONT

func kill(pid int, s syscall.Signal) error { return syscall.Kill(pid, s) }

// Exists reports whether a process of any user has this id.
func Exists(pid int) bool { return pid > 0 && !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// Detach gives a command its own process group, so that Ctrl-C does not reach it.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// CPUTime returns the user and system time of this process.
func CPUTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail for the calling process
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// KillDetached kills a started command for which Detach was called, and its children.
func KillDetached(cmd *exec.Cmd) error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
