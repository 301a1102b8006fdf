// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func resolveScenario(t testing.TB, set ...string) *scenario.Scenario {
	s, err := scenario.Parse("test", []byte("{}"), append([]string{"mode=local", "protocol=pbft", "f=1", "clients=8", "workload.app=kv", "workload.keys=64", "window.warmup=200ms", "window.cooldown=100ms"}, set...)...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	return s
}

// requireCleanedUp requires that no process has a file in dir on its command line, and that dir is
// empty.
func requireCleanedUp(t testing.TB, dir string) {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, path := range lines {
		line, err := os.ReadFile(path)
		require.False(t, err == nil && strings.Contains(string(line), dir), "%s: %s", path, line)
	}
}

func discardLogger() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// TestRun runs one scenario on real processes and checks every part of the result.
func TestRun(t *testing.T) {
	testenv.Slow(t)
	var (
		s   *scenario.Scenario
		out *result.Outcome
		err error
	)
	testenv.Eventually(t, "a run commits enough requests to be evaluated", func() bool {
		dir := t.TempDir()
		s = resolveScenario(t, "window.measure=1s", "fsync=never")
		out, err = Run(context.Background(), run.Catalog(), s,
			RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger(), Profile: true})
		require.NoError(t, err)
		require.Empty(t, out.Result.Safety.Violations)
		requireCleanedUp(t, dir)
		return out.Result.Committed > 50
	})
	r := out.Result
	require.Equal(t, s.ID(), r.Cell)
	require.Equal(t, scenario.Local, r.Mode)
	require.Empty(t, r.Safety.Unchecked)
	for _, v := range []result.Verdict{r.Safety.Agreement, r.Safety.Integrity, r.Safety.Validity, r.Safety.Root, r.Safety.Linearizable, r.Safety.Liveness} {
		require.Equal(t, result.Pass, v, "%+v", r.Safety)
	}
	require.Equal(t, "never", r.Real.Fsync)
	require.Equal(t, "aes-cmac", r.Real.MAC)
	require.Greater(t, r.Real.Positions, r.Committed, "warm-up and cool-down included")
	require.Equal(t, r.Real.Positions, r.Real.Compared)
	require.Greater(t, r.Real.HostPermille, 0)
	// Each request needs a message to each replica, the protocol phases and the replies.
	require.Greater(t, int64(r.Cost.MsgsPerReq), int64(3*1e6))
	require.Greater(t, r.Cost.BytesPerReq, 50*r.Cost.MsgsPerReq)
	require.Greater(t, int64(r.Cost.MACOpsBottleneckPerReq), int64(1e6))
	require.Greater(t, int64(*r.Cost.CPUMSPerReq), int64(0))
	if r.Real.LogFS == "ext4" { // in-memory file systems report no writes
		require.Positive(t, *r.Cost.WrittenBytesPerReq)
	}
	require.Equal(t, ProfileFile, out.Attachments[0].Name)
	require.Equal(t, "\x1f\x8b", string(out.Attachments[0].Data[:2]), "profiles are compressed")
	require.Len(t, out.Timeline, 2*s.N)
	committed := int64(0)
	for _, row := range out.Timeline {
		require.True(t, row.Up)
		require.EqualValues(t, result.NotRecorded, row.Queued)
		if row.Replica == 0 {
			committed += row.Committed
		}
	}
	require.Greater(t, committed, r.Committed*9/10)
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, reason)
	_, err = r.Encode()
	require.NoError(t, err)
}

// Replicas read a composition from their files. Its last requests are counted although they are still speculative when
// the load ends.
func TestRunOfAComposition(t *testing.T) {
	testenv.Campaign(t)
	dir := t.TempDir()
	s := resolveScenario(t, "compose=[quorum, chain, {backup: {k: 4}}]", "window.measure=500ms", "fsync=never")
	out, err := Run(context.Background(), run.Catalog(), s,
		RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger()})
	require.NoError(t, err)
	r := out.Result
	require.Equal(t, "quorum-chain-backup(k=4)", r.Protocol)
	require.Equal(t, []result.Part{{Kind: "quorum"}, {Kind: "chain"}, {Kind: "backup", Over: "pbft", K: 4, Growth: 2, Cap: 2048}}, r.Compose)
	require.Positive(t, r.Committed)
	require.Len(t, r.Instances, 3)
	require.Len(t, r.Switches, int(r.InstanceChanges))
	shares := 0.0
	for _, k := range r.Instances {
		shares += k.Share.Float()
	}
	require.InDelta(t, 1, shares, 1e-5)
	require.Empty(t, r.Safety.Violations)
	for _, v := range []result.Verdict{r.Safety.Agreement, r.Safety.Integrity, r.Safety.Validity, r.Safety.Linearizable, r.Safety.Liveness} {
		require.Equal(t, result.Pass, v, "%+v", r.Safety)
	}
}

// TestRunWithFaults restarts the primary with its disk, restarts a backup with a wiped disk, and pauses a third
// replica.
func TestRunWithFaults(t *testing.T) {
	testenv.Campaign(t)
	dir := t.TempDir()
	s := resolveScenario(t, "window.measure=3s", "workload.timeout=20s", "options.view_change_timeout=200ms",
		"faults=[{kind: crash, at: 300ms, for: 500ms, nodes: [primary]}, {kind: crash, at: 1500ms, for: 300ms, nodes: [3], disk: wipe}, {kind: pause, at: 2200ms, for: 400ms, nodes: [2]}]")
	out, err := Run(context.Background(), run.Catalog(), s,
		RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger()})
	require.NoError(t, err)
	requireCleanedUp(t, dir)
	r := out.Result
	require.Empty(t, r.Safety.Violations)
	require.Equal(t, result.Pass, r.Safety.Agreement)
	require.Equal(t, result.Pass, r.Safety.Root)
	require.Equal(t, result.Pass, r.Safety.Linearizable)
	require.Equal(t, result.Pass, r.Safety.Liveness)
	require.Equal(t, 2, r.Real.Restarts)
	require.GreaterOrEqual(t, r.ViewChanges, int64(1))
	require.Len(t, r.Faults, 3)
	require.Equal(t, int64(300*time.Millisecond), int64(r.Faults[0].FromS))
}

// An interrupted run leaves no files or processes behind.
func TestRunInterrupted(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(context.Background())
	_, err := Run(ctx, run.Catalog(), resolveScenario(t, "window.measure=1h"), RunOptions{
		Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger(), Progress: func(time.Duration, time.Duration, int64) { cancel() },
	})
	require.ErrorIs(t, err, context.Canceled)
	requireCleanedUp(t, dir)
}

// A run removes the directories of killed processes, and keeps the directories of running processes.
func TestRunRemovesStaleDirectories(t *testing.T) {
	dir := t.TempDir()
	dead, mine := filepath.Join(dir, runDirPrefix+"2147483647-1"), filepath.Join(dir, runDirPrefix+"1-1")
	require.NoError(t, os.MkdirAll(dead, 0o755))
	require.NoError(t, os.MkdirAll(mine, 0o755))
	require.NoError(t, removeStaleRunDirs(dir))
	require.NoDirExists(t, dead)
	require.DirExists(t, mine)
}

// The replicas of a run exit with the process that started them.
func TestReplicasEndWithTheirParent(t *testing.T) {
	program := buildDaemon(t)
	c := newCluster(t, "never")
	parentRead, parentWrite, err := os.Pipe()
	require.NoError(t, err)
	c.launchOpts = &launchOptions{parentPipe: parentRead}
	c.requireUp(t, program)
	require.NoError(t, parentRead.Close())
	require.NoError(t, parentWrite.Close()) // as the system does when a process is killed
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	for i := range c.Replicas {
		p, err := c.replicaProcess(i)
		require.NoError(t, err)
		if p.pid != 0 {
			require.NoError(t, p.awaitExit(ctx), "replica %d", i)
		}
	}
}

func TestRunRefusesOtherModes(t *testing.T) {
	s, err := scenario.Parse("test", []byte("{}"), "protocol=pbft")
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	_, err = Run(context.Background(), run.Catalog(), s, RunOptions{Dir: t.TempDir(), Daemon: "none"})
	require.ErrorContains(t, err, "mode is sim")
	require.Equal(t, exit.Usage, exit.Code(err))
}

// The load generator fails if it cannot read the replicas' counters.
func TestLoadNeedsCounters(t *testing.T) {
	c := newCluster(t, "never")
	path := filepath.Join(c.Path(ReplicaName(2)), "node.yaml")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var lines []string
	for line := range strings.Lines(string(data)) {
		if !strings.HasPrefix(line, "metrics:") {
			lines = append(lines, line)
		}
	}
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "")), 0o600))
	_, _, err = c.Load(context.Background(), run.Catalog(), LoadOptions{Logger: discardLogger()})
	require.ErrorContains(t, err, "replica 2 has no metrics address")
}

// Wiping empties the data directory as a disk loss would, including the first-start marker.
func TestWipe(t *testing.T) {
	c := newCluster(t, "never")
	data := filepath.Join(c.Path(ReplicaName(1)), "data")
	require.NoError(t, os.WriteFile(filepath.Join(data, "lives"), []byte("3\n"), 0o600))
	err := (&testbed{Cluster: c}).applyFaultToReplica(faultEvent{
		fault: &scenario.Fault{Kind: "crash", Disk: "wipe"},
		isEnd: true,
	}, 1, filepath.Join(t.TempDir(), "nothing"), new(nodePoller))
	require.ErrorIs(t, err, os.ErrNotExist, "there is no program to start")
	entries, err := os.ReadDir(data)
	require.NoError(t, err)
	require.Empty(t, entries)
}
