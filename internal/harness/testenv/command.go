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

// Command is like [exec.Command], but with a timeout, so that a hung process cannot block the package's other tests.
// After the timeout, the test fails with the command line. The process receives SIGQUIT, which makes a Go program print
// its goroutines to standard error. Cleanup functions may run and stop these commands.
func Command(t testing.TB, program string, args ...string) *exec.Cmd {
	return commandWithTimeout(t, processTimeout, program, args...)
}

func commandWithTimeout(t testing.TB, limit time.Duration, program string, args ...string) *exec.Cmd {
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
