// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// smallDiskScript starts a replica with its log on a 9 MiB file system, which fits one segment but not two. It runs as root
// in an unprivileged user namespace.
const smallDiskScript = `cp -a "$0/data" "$0/kept" && mount -t tmpfs -o size=9m tmpfs "$0/data" && cp -a "$0/kept/." "$0/data" && rm -r "$0/kept" && exec "$1" --config "$0/node.yaml"`

// TestFullDisk fills one replica's disk under load. The replica stops participating, logs the reason, and retries in
// case space is freed. The other replicas answer all requests.
func TestFullDisk(t *testing.T) {
	testenv.Needs(t, "unshare and user namespaces")
	if out, err := exec.Command("unshare", "-Urm", "true").CombinedOutput(); err != nil {
		t.Skipf("needs user namespaces to mount a small disk: %v: %s", err, out)
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=8", "workload.app=micro", "workload.request_bytes=64kB", "window.warmup=0s", "window.measure=1s", "window.cooldown=0s")
	dir, err := filepath.Abs(c.Path(ReplicaName(3)))
	require.NoError(t, err)
	cmd := exec.Command("unshare", "-Urm", "sh", "-ec", smallDiskScript, dir, program)
	log, err := os.Create(filepath.Join(dir, logFile))
	require.NoError(t, err)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	require.NoError(t, log.Close())
	go func() { _ = cmd.Wait() }()               // its exit is detected through its pid
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // normally it has already exited
	require.NoError(t, os.WriteFile(filepath.Join(dir, pidFile), []byte(strconv.Itoa(cmd.Process.Pid)+"\n"), 0o644))
	wait, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	testenv.Eventually(t, "the process runs the daemon", func() bool {
		p, err := findProcess(dir)
		return err == nil && p.pid != 0
	})
	c.requireUp(t, program)
	_, out, err := c.Load(wait, run.Catalog(), LoadOptions{Logger: discardLogger(), Daemon: program})
	require.NoError(t, err)
	logged := ""
	for !strings.Contains(logged, "retrying") { // on a slow machine, filling the disk takes several loads
		_, out, err = c.Load(wait, run.Catalog(), LoadOptions{Logger: discardLogger(), Daemon: program})
		require.NoError(t, err, "the disk never filled")
		text, err := os.ReadFile(filepath.Join(dir, logFile))
		require.NoError(t, err)
		logged = string(text)
	}
	require.Contains(t, logged, "the disk failed")
	require.Contains(t, logged, "no space left on device")
	require.Equal(t, result.Pass, out.Result.Safety.Liveness, "%+v", out.Result.Safety)
	require.Empty(t, out.Result.Safety.Violations)
	require.Zero(t, out.Result.TimedOut)
	list, err := c.Status(wait)
	require.NoError(t, err)
	for i, st := range list {
		if i == 3 {
			require.NotEqual(t, "down", st.State)
			continue
		}
		require.Equal(t, "up", st.State)
		require.Equal(t, list[0].Said.Height, st.Said.Height)
		require.NotZero(t, st.Said.Height)
	}
}
