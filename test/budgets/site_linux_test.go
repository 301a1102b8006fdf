// SPDX-License-Identifier: Apache-2.0

package budgets

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/contract/usageview"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var (
	duration     = flag.Duration("duration", time.Hour, "minimum time under load before the backup")
	protocolFlag = flag.String("protocol", "", "protocol of all clusters, instead of each test's own")
)

// fillTimeout is the time after which a budget that has not been reached counts as a failure.
const fillTimeout = 10 * time.Minute

// application describes a state that outgrows the memory limit unless its budget holds.
type application struct {
	protocol string
	// flags are passed to "cluster up". configure, if set, is a command that follows.
	flags, configure string
	// maxUsedBytes bounds the state once it is full.
	budgetBytes, maxUsedBytes uint64
	// memoryLimit applies to each replica and portal, and to the commands that back up and restore the state.
	memoryLimit int64
	// load runs until ctx is done. It returns an error if the application misbehaves.
	load func(ctx context.Context, s *site) error
	// isFull reports whether the budget limits the state.
	isFull func(*usageview.Status) bool
}

// site is a cluster of real processes under a memory limit.
type site struct {
	application
	t       *testing.T
	program string // the test binary
	dir     string
	loadCtx context.Context // its cause is the load's error
}

// runFullSite fills an application's budget and keeps it full under load. It then requires that a lagging and a blank
// replica catch up, and that a backup can be restored. No process may exceed the memory limit.
func runFullSite(t *testing.T, app application) {
	s := newSite(t, app)
	s.up()
	began := time.Now()
	stopLoad := s.startLoad()
	s.await("the budget is reached", fillTimeout, func() bool { return app.isFull(s.usage()) })
	t.Logf("full after %v: %s", time.Since(began).Round(time.Second), s.usage().Describe())
	s.await("the load has lasted long enough", *duration, func() bool {
		require.LessOrEqual(t, s.usage().UsedBytes, app.maxUsedBytes)
		return time.Since(began) >= *duration
	})
	t.Logf("after %v: %s", time.Since(began).Round(time.Second), s.usage().Describe())
	s.requireProcessesAlive()

	s.pauseUntilFarBehind(1)
	s.replaceDisk(2)
	backup := filepath.Join(t.TempDir(), "full.backup")
	s.run("cluster backup " + s.dir + " " + backup)
	s.requireProcessesAlive()
	stopLoad()
	s.run("cluster down " + s.dir)

	restored := newSite(t, app)
	restored.run(fmt.Sprintf("cluster restore %s %s --cluster %s", backup, restored.dir, s.dir))
	restored.run("cluster up --wait 2m " + restored.dir)
	height := restored.statuses()[0].Said.Height
	restored.startLoad()
	restored.await("the restored cluster serves", testenv.Hang, func() bool {
		return restored.statuses()[0].Said.Height > height+500 // more than a ledger's ticks alone would add
	})
	require.Equal(t, app.budgetBytes, restored.usage().BudgetBytes)
	require.Greater(t, restored.usage().UsedBytes, app.budgetBytes/2)
	restored.requireProcessesAlive()
}

func newSite(t *testing.T, app application) *site {
	program, err := os.Executable()
	require.NoError(t, err)
	s := &site{application: app, t: t, program: program, dir: filepath.Join(t.TempDir(), "edge"), loadCtx: t.Context()}
	t.Cleanup(func() {
		if out, err := s.command(context.Background(), "cluster down "+s.dir).CombinedOutput(); err != nil {
			t.Errorf("cluster down: %v: %s", err, out)
		}
	})
	return s
}

func (s *site) up() {
	protocol := cmp.Or(*protocolFlag, s.protocol)
	s.run(fmt.Sprintf("cluster up %s --fsync never --protocol %s %s", s.dir, protocol, s.flags))
	if s.configure != "" {
		s.run(s.configure + " " + s.dir)
	}
}

// command returns a command without a memory limit.
func (s *site) command(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.program, strings.Fields(line)...)
	cmd.Args[0] = programName
	cmd.Dir = filepath.Dir(s.dir)
	return cmd
}

// run runs a command under the memory limit, which the processes that it starts inherit. Go's soft limit is the same as
// the daemon would derive from a cgroup.
func (s *site) run(line string) []byte {
	s.t.Helper()
	var stderr strings.Builder
	cmd := s.command(s.t.Context(), line)
	cmd.Stderr = &stderr
	cmd.Env = append(cmd.Environ(), fmt.Sprint(limitEnvVar, "=", s.memoryLimit), killsEnvVar+"="+s.killsFile(),
		fmt.Sprint("GOMEMLIMIT=", s.memoryLimit-s.memoryLimit/10))
	out, err := cmd.Output()
	require.NoError(s.t, err, "%s: %s%s%s", line, out, &stderr, s.killed())
	return out
}

func (s *site) killsFile() string { return s.dir + ".killed" }

// killed describes a process that has exceeded the memory limit, or returns "".
func (s *site) killed() string {
	text, _ := os.ReadFile(s.killsFile()) // the file is normally absent
	return string(text)
}

func (s *site) startLoad() (stop func()) {
	ctx, cancel := context.WithCancelCause(s.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		cancel(s.load(ctx, s))
	}()
	s.loadCtx = ctx
	stop = func() {
		cancel(nil)
		<-done
	}
	s.t.Cleanup(stop)
	return stop
}

// await polls a condition, and fails early if the load has failed or a process was killed.
func (s *site) await(condition string, timeout time.Duration, done func() bool) {
	s.t.Helper()
	deadline := time.Now().Add(timeout)
	for now := range time.Tick(2 * time.Second) {
		require.Empty(s.t, s.killed())
		require.NoError(s.t, context.Cause(s.loadCtx))
		if done() {
			return
		}
		require.True(s.t, now.Before(deadline), "timed out waiting until: %s", condition)
	}
}

func (s *site) statuses() (list []deploy.Status) {
	require.NoError(s.t, json.Unmarshal(s.run("cluster status --json "+s.dir), &list))
	return list
}

// usage returns the report of the first replica that answers.
func (s *site) usage() (report *usageview.Status) {
	testenv.Eventually(s.t, "a replica reports its usage", func() bool {
		for _, status := range s.statuses() {
			report = cmp.Or(report, status.Said.StateUsage)
		}
		return report != nil
	})
	return report
}

func (s *site) pidIn(file string) int {
	text, err := os.ReadFile(file)
	require.NoError(s.t, err)
	var pid int
	_, err = fmt.Sscan(string(text), &pid)
	require.NoError(s.t, err)
	return pid
}

// requireProcessesAlive checks all replicas and portals, and logs their peak memory.
func (s *site) requireProcessesAlive() {
	s.t.Helper()
	require.Empty(s.t, s.killed())
	files, err := filepath.Glob(filepath.Join(s.dir, "*", "pid"))
	require.NoError(s.t, err)
	require.NotEmpty(s.t, files)
	var peaks []string
	for _, file := range files {
		peak, err := peakResidentBytes(strconv.Itoa(s.pidIn(file)))
		require.NoError(s.t, err, file)
		require.LessOrEqual(s.t, peak, s.memoryLimit, file)
		peaks = append(peaks, fmt.Sprint(filepath.Base(filepath.Dir(file)), " ", peak>>20))
	}
	s.t.Logf("peak resident MiB, of %d: %s", s.memoryLimit>>20, strings.Join(peaks, ", "))
}

// farBehind is a number of requests that a replica can make up only by a state transfer.
const farBehind = 6000

// pauseUntilFarBehind makes a replica fetch a state while it still holds its own, which takes the most memory.
func (s *site) pauseUntilFarBehind(replica int) {
	transfers, pid := s.transfersOf(replica), s.pidIn(filepath.Join(s.replicaDir(replica), "pid"))
	target := s.statuses()[0].Said.Height + farBehind
	require.NoError(s.t, syscall.Kill(pid, syscall.SIGSTOP))
	defer syscall.Kill(pid, syscall.SIGCONT) // a stopped process could not be shut down after a failure
	s.await("the paused replica is far behind", fillTimeout, func() bool { return s.statuses()[0].Said.Height > target })
	require.NoError(s.t, syscall.Kill(pid, syscall.SIGCONT))
	s.awaitCaughtUp(replica, target)
	require.Greater(s.t, s.transfersOf(replica), transfers)
}

// replaceDisk restarts a replica without its data, and waits until a state transfer has let it catch up.
func (s *site) replaceDisk(replica int) {
	dir := s.replicaDir(replica)
	require.NoError(s.t, syscall.Kill(s.pidIn(filepath.Join(dir, "pid")), syscall.SIGKILL))
	s.await("the replica is down", testenv.Hang, func() bool { return s.statuses()[replica].State == "down" })
	require.NoError(s.t, os.RemoveAll(filepath.Join(dir, node.DataDir)))
	height := s.statuses()[0].Said.Height
	s.run("cluster up --wait 2m " + s.dir)
	s.awaitCaughtUp(replica, height)
	require.Positive(s.t, s.transfersOf(replica))
	s.run("cluster status --check " + s.dir)
}

func (s *site) awaitCaughtUp(replica int, height uint64) {
	s.await(fmt.Sprintf("replica %d has caught up", replica), testenv.Hang, func() bool {
		said := s.statuses()[replica].Said
		return said.Height > height && !said.Learns && said.Behind == ""
	})
}

func (s *site) replicaDir(replica int) string {
	return filepath.Join(s.dir, deploy.ReplicaName(replica))
}

var transferEvents = regexp.MustCompile(`edgebft_events_total\{.*kind="transfer"\} (\d+)`)

// transfersOf returns the number of a replica's events about state transfers.
func (s *site) transfersOf(replica int) int {
	match := transferEvents.FindStringSubmatch(s.metricsOf(s.replicaDir(replica)))
	require.NotNil(s.t, match)
	count, err := strconv.Atoi(match[1])
	require.NoError(s.t, err)
	return count
}

func (s *site) metricsOf(nodeDir string) string {
	n, err := node.LoadNode(filepath.Join(nodeDir, node.NodeFile))
	require.NoError(s.t, err)
	response, err := http.Get("http://" + n.Metrics + "/metrics")
	require.NoError(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(s.t, err)
	return string(text)
}
