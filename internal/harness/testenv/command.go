// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"context"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// processTimeout is the time after which a test's process counts as hung. It is not a performance requirement.
const processTimeout = 4 * Hang

// Command is exec.Command for a process that must not block the other tests of the package. If the process hangs, the
// test fails with its command line, and SIGQUIT makes a Go program print its goroutines to standard error. Cleanup
// functions may run and stop such commands.
func Command(t testing.TB, program string, args ...string) *exec.Cmd {
	return commandWithin(t, processTimeout, program, args...)
}

func commandWithin(t testing.TB, limit time.Duration, program string, args ...string) *exec.Cmd {
	ctx, expire := context.WithCancel(context.Background())
	timer := time.AfterFunc(limit, expire)
	t.Cleanup(func() { timer.Stop() })
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = Hang
	cmd.Cancel = func() error {
		t.Errorf("timed out waiting for the exit of: %s", cmd)
		return cmd.Process.Signal(syscall.SIGQUIT)
	}
	return cmd
}
