// SPDX-License-Identifier: Apache-2.0

//go:build unix

package proc

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startCat starts a daemon that runs until the test ends, with its pid file among its arguments.
func startCat(t *testing.T, pidFile string) Daemon {
	t.Helper()
	cmd := exec.Command("cat", "-", pidFile)
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	t.Cleanup(func() { in.Close() })
	require.NoError(t, Start(cmd, pidFile))
	return Daemon{cmd.Process.Pid, pidFile, func(args []byte) bool { return bytes.Contains(args, []byte(pidFile)) }}
}

func TestDaemonIsTracked(t *testing.T) {
	defer func(path string) { procFS = path }(procFS)
	for name, path := range map[string]string{"with procfs": procFS, "without procfs": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			procFS = path
			d := startCat(t, filepath.Join(t.TempDir(), "pid"))
			require.True(t, d.Running())
			require.False(t, d.Exited())
			for _, s := range []syscall.Signal{SIGSTOP, SIGCONT, SIGSTOP} {
				require.NoError(t, d.Signal(s))
				require.Eventually(t, func() bool {
					status, running := d.Status()
					return running && status.Paused == (s == SIGSTOP)
				}, time.Minute, time.Millisecond)
			}
			require.NoError(t, d.Signal(syscall.SIGKILL))
			require.Eventually(t, d.Exited, time.Minute, time.Millisecond)

			reused := d
			reused.PID = startCat(t, filepath.Join(t.TempDir(), "pid")).PID
			require.NoError(t, os.WriteFile(d.PIDFile, fmt.Appendln(nil, reused.PID), 0o644))
			require.False(t, reused.Running())
			require.ErrorIs(t, reused.Signal(syscall.SIGKILL), syscall.ESRCH)

			status, running := startCat(t, d.PIDFile).Status()
			require.True(t, running)
			require.False(t, status.Paused, "only its predecessor was paused")
			require.False(t, reused.Running(), "the lock belongs to the successor")
		})
	}
}
