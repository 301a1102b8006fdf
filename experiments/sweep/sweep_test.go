// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/anacrolix/chansync"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const fiftyCellSuite = `
suite: fifty
base: {workload: {kind: open, rate: 200/s, timeout: 1s}, window: {warmup: 50ms, measure: 300ms}}
matrix:
  protocol: [alpha, beta]
  f: [1, 2, 3, 4, 5]
  seed: {count: 5}
`

var env = &store.Environment{Revision: store.Revision{Commit: "abc"}}

func runTestCell(_ context.Context, c *suite.Cell) (*result.Outcome, error) {
	return testrun.Run(context.Background(), c.Scenario)
}

func newConfig(t *testing.T, text, dir string, r Run) Config {
	t.Helper()
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	st, err := store.Open(dir)
	require.NoError(t, err)
	return Config{Suite: s, Cells: cells, Store: st, Run: r, Env: env, Jobs: 2}
}

func readIndex(t *testing.T, dir string) string {
	t.Helper()
	text, err := indexesAndSummaries(dir)
	require.NoError(t, err)
	return text
}

// indexesAndSummaries returns the concatenated summaries and indexes of a store.
func indexesAndSummaries(dir string) (string, error) {
	names, err := filepath.Glob(filepath.Join(dir, "cells", "*", store.SummaryFile))
	if err != nil {
		return "", err
	}
	var all strings.Builder
	for _, name := range append(names, filepath.Join(dir, "index.csv"), filepath.Join(dir, "index.bench")) {
		data, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		all.Write(data)
	}
	return all.String(), nil
}

// uninterruptedIndex returns the indexes and summaries of an uninterrupted sweep of fiftyCellSuite.
var uninterruptedIndex = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "sweep")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	s, err := suite.Parse("s.yaml", []byte(fiftyCellSuite), "")
	if err != nil {
		return "", err
	}
	cells, err := s.Expand(testrun.Catalog())
	if err != nil {
		return "", err
	}
	st, err := store.Open(dir)
	if err != nil {
		return "", err
	}
	rep, err := Sweep(context.Background(),
		Config{Suite: s, Cells: cells, Store: st, Env: env, Run: runTestCell, Jobs: 2})
	if err != nil {
		return "", err
	}
	if len(rep.Cells) != 50 || rep.ExitCode() != exit.OK {
		return "", fmt.Errorf("%d cells, code %d", len(rep.Cells), rep.ExitCode())
	}
	return indexesAndSummaries(dir)
})

// Environment variables for a child process of the tests: its result directory, and when it kills itself.
const (
	childDirEnv  = "EDGEBFT_TEST_SWEEP_CHILD"
	childKillEnv = "EDGEBFT_TEST_SWEEP_KILL"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDirEnv); dir != "" {
		if err := runChildProcess(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// runChildProcess sweeps fiftyCellSuite, either until it kills itself or on a disk that is too small.
func runChildProcess(dir string) error {
	s, err := suite.Parse("s.yaml", []byte(fiftyCellSuite), "")
	if err != nil {
		return err
	}
	cells, err := s.Expand(testrun.Catalog())
	if err != nil {
		return err
	}
	st, err := store.Open(dir)
	if err != nil {
		return err
	}
	cfg := Config{Suite: s, Cells: cells, Store: st, Env: env, Jobs: 2, Run: runTestCell}
	if text := os.Getenv(childKillEnv); text != "" {
		var at, later int32
		if _, err := fmt.Sscan(text, &at, &later); err != nil {
			return err
		}
		cfg.Run = selfKillingRun(at, later)
		_, err = Sweep(context.Background(), cfg)
		return fmt.Errorf("not killed: %w", err)
	}
	return sweepOnSmallDisk(cfg)
}

// selfKillingRun returns a Run that kills the process. The first parameter is the number of the run that triggers the
// kill, and the second is how often to yield the processor beforehand. Further runs block, so the kill happens while
// finished runs are being written.
func selfKillingRun(at, later int32) Run {
	var n atomic.Int32
	return func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		switch i := n.Add(1); {
		case i == at:
			go func() {
				for range later {
					runtime.Gosched()
				}
				if err := signalSelf(syscall.SIGKILL); err != nil {
					panic(err)
				}
			}()
		case i > at:
			<-ctx.Done()
		}
		return runTestCell(ctx, c)
	}
}

// sweepOnSmallDisk sweeps until the disk is full, checks the error, enlarges the disk, and resumes.
func sweepOnSmallDisk(cfg Config) error {
	_, err := Sweep(context.Background(), cfg)
	if !errors.Is(err, syscall.ENOSPC) || exit.Code(err) != exit.Infrastructure || !strings.Contains(err.Error(), "free disk space and run the same command again") {
		return fmt.Errorf("on a full disk: %w", err)
	}
	left, err := cfg.Store.Leftovers()
	if err != nil || len(left) > 0 {
		return fmt.Errorf("left on the full disk: %v, %w", left, err)
	}
	before, err := cfg.Store.Records()
	if err != nil || len(before) == 0 {
		return fmt.Errorf("%d cells were recorded: %w", len(before), err)
	}
	if out, err := exec.Command("mount", "-o", "remount,size=64m", cfg.Store.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("remount: %w: %s", err, out)
	}
	rep, err := Sweep(context.Background(), cfg)
	if err != nil {
		return err
	}
	ran := 0
	for _, c := range rep.Cells {
		if c.Ran {
			ran++
		}
	}
	if ran+len(before) != len(rep.Cells) {
		return fmt.Errorf("%d cells were recorded and %d of %d ran", len(before), ran, len(rep.Cells))
	}
	text, err := indexesAndSummaries(cfg.Store.Dir)
	if err == nil {
		_, err = os.Stdout.WriteString(text)
	}
	return err
}

// A sweep is killed with SIGKILL ten times at random points, and resumed. The index and the summaries must be byte for
// byte the same as without interruptions.
func TestKilledSweepsResumeToTheSameIndex(t *testing.T) {
	testenv.Slow(t)
	testenv.Unix(t, "signals")
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	want, err := uninterruptedIndex()
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "fifty")
	unfinished := 0
	for i := range 10 {
		at, later := 1+rand.IntN(3), rand.IntN(100_000)
		cmd := exec.Command(os.Args[0], "-test.run=^$")
		cmd.Env = append(os.Environ(), childDirEnv+"="+dir, fmt.Sprintf("%s=%d %d", childKillEnv, at, later))
		out, err := cmd.CombinedOutput()
		var exited *exec.ExitError
		require.ErrorAs(t, err, &exited, "%s", out)
		require.Equal(t, syscall.SIGKILL, exited.Sys().(syscall.WaitStatus).Signal(), "%s", out)
		left, err := store.At(dir).Leftovers()
		require.NoError(t, err)
		records, err := store.At(dir).Records()
		require.NoError(t, err, "no cell is partially recorded")
		t.Logf("kill %d, %d yields after run %d began: %d cells, %d unfinished", i+1, later, at, len(records), len(left))
		unfinished = len(left)
	}

	var again atomic.Int32
	rep, err := Sweep(context.Background(), newConfig(t, fiftyCellSuite, dir, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		again.Add(1)
		return runTestCell(ctx, c)
	}))
	require.NoError(t, err)
	require.Less(t, int(again.Load()), 50, "recorded cells are not rerun")
	require.Greater(t, int(again.Load()), 0)
	require.Equal(t, unfinished, rep.Removed)
	require.Equal(t, want, readIndex(t, dir))
}

// On a full disk, a sweep reports the cause and keeps the recorded cells. It can resume once space is available.
func TestFullDisk(t *testing.T) {
	testenv.Needs(t, "unshare and user namespaces")
	if out, err := exec.Command("unshare", "-Urm", "true").CombinedOutput(); err != nil {
		t.Skipf("needs user namespaces to mount a small disk: %v: %s", err, out)
	}
	want, err := uninterruptedIndex()
	require.NoError(t, err)
	dir := t.TempDir()
	cmd := exec.Command("unshare", "-Urm", "sh", "-ec", `mount -t tmpfs -o size=512k tmpfs "$0" && exec "$1" -test.run=^$`, dir, os.Args[0])
	cmd.Env = append(os.Environ(), childDirEnv+"="+dir)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	require.Equal(t, want, string(out))
}

// If two sweeps of one suite share a directory, the first record of each cell is kept, and the other sweep reports it.
func TestTwoWritersOfOneStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	for _, other := range []string{"abc", "def"} { // the same revision, then a different revision
		var buf bytes.Buffer
		cfg := newConfig(t, sixCellSuite, dir, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
			if c.Scenario.Seed == 1 {
				second := newConfig(t, sixCellSuite, dir, runTestCell)
				second.Env = &store.Environment{Revision: store.Revision{Commit: other}}
				_, err := Sweep(ctx, second)
				require.NoError(t, err)
			}
			out, err := runTestCell(ctx, c)
			if other == "def" {
				out.Result.Sim.TraceHash = "00"
			}
			return out, err
		})
		cfg.Jobs, cfg.Stderr = 1, &buf
		rep, err := Sweep(context.Background(), cfg)
		require.NoError(t, err)
		require.Equal(t, exit.OK, rep.ExitCode())
		require.Len(t, rep.Records, 6)
		require.Contains(t, buf.String(), fmt.Sprintf("(seed=1) was recorded by process %d", os.Getpid()))
		require.Equal(t, other, rep.Records[0].Manifest.Revision.Commit, "the first one stays")
		require.Equal(t, other == "def", strings.Contains(buf.String(), "the kept record is from a different run: trace"), buf.String())
		left, err := cfg.Store.Leftovers()
		require.NoError(t, err)
		require.Empty(t, left)
		require.NoError(t, os.RemoveAll(dir))
	}
}

// A deleted cell is rerun, and no other cell is.
func TestDeletedCellsAreRunAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	cfg := newConfig(t, sixCellSuite, dir, runTestCell)
	_, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	want := readIndex(t, dir)
	require.NoError(t, os.RemoveAll(cfg.Store.CellDir(cfg.Cells[3].ID)))
	list, err := Statuses(cfg.Cells, cfg.Store, env)
	require.NoError(t, err)
	require.Equal(t, "1 missing, 5 ok", Counts(list))
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	for i, c := range rep.Cells {
		require.Equal(t, i == 3, c.Ran)
	}
	require.Equal(t, want, readIndex(t, dir))
}

func TestStopIsSafeAndResumes(t *testing.T) {
	part := filepath.Join(t.TempDir(), "b")
	want, err := uninterruptedIndex()
	require.NoError(t, err)
	stop := new(chansync.SetOnce)
	var n atomic.Int32
	cfg := newConfig(t, fiftyCellSuite, part, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		if n.Add(1) == 10 {
			stop.Set()
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return runTestCell(ctx, c)
	})
	cfg.Stop = stop
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.True(t, rep.Interrupted)
	require.Equal(t, exit.Interrupted, rep.ExitCode())
	left, err := cfg.Store.Leftovers()
	require.NoError(t, err)
	require.Empty(t, left)
	rep, err = Sweep(context.Background(), newConfig(t, fiftyCellSuite, part, runTestCell))
	require.NoError(t, err)
	require.Equal(t, exit.OK, rep.ExitCode())
	require.Equal(t, want, readIndex(t, part))
}

func TestShardsAndMergeGiveTheSameIndex(t *testing.T) {
	root := t.TempDir()
	want, err := uninterruptedIndex()
	require.NoError(t, err)
	merged, err := store.Open(filepath.Join(root, "merged"))
	require.NoError(t, err)
	for i := 0; i < 3; i++ {
		cfg := newConfig(t, fiftyCellSuite, filepath.Join(root, fmt.Sprint(i)), runTestCell)
		cfg.Shard = suite.Shard{I: i, N: 3}
		rep, err := Sweep(context.Background(), cfg)
		require.NoError(t, err)
		require.Less(t, len(rep.Cells), 50)
		_, err = merged.Merge(cfg.Store)
		require.NoError(t, err)
	}
	_, err = merged.WriteIndex()
	require.NoError(t, err)
	require.Equal(t, want, readIndex(t, filepath.Join(root, "merged")))
}

const sixCellSuite = `
suite: few
base: {protocol: alpha, workload: {kind: open, rate: 200/s, timeout: 1s}, window: {warmup: 100ms, measure: 500ms}}
matrix: {seed: {count: 6}}
`

func TestBadCellsAreReportedAtOnceAndKept(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	var buf bytes.Buffer
	var calls atomic.Int32
	bad := func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		calls.Add(1)
		out, err := runTestCell(ctx, c)
		switch c.Scenario.Seed {
		case 1:
			return nil, errors.New("no space left")
		case 2:
			panic("boom")
		case 3:
			out.Result.Safety.Agreement = result.Fail
		case 4:
			out.Result.Validity.Valid, out.Result.Validity.Reasons = false, []string{"throttled"}
		case 5:
			out.Result.Safety.Linearizable = result.Undecided
		}
		return out, err
	}
	cfg := newConfig(t, sixCellSuite, dir, bad)
	cfg.Stderr, cfg.Jobs = &buf, 1
	cfg.Reproduce = func(c *suite.Cell, _ *store.Manifest) string {
		return fmt.Sprintf("edgebft sim x --seed %d", c.Scenario.Seed)
	}
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.Safety, rep.ExitCode(), "exit codes take precedence in the order 3, 5, 7, 4, 6")
	for _, want := range []string{
		"failed: no space left", "failed: the run panicked: boom", "violation: safety violated: agreement", "reproduce: edgebft sim x --seed 3",
		"invalid: throttled", "undecided: undecided: linearizable", "few  6/6 cells  0 running  4 failed  1 invalid",
	} {
		require.Contains(t, buf.String(), want)
	}
	log, err := os.ReadFile(filepath.Join(cfg.Store.CellDir(cfg.Cells[1].ID), "logs", "error.log"))
	require.NoError(t, err)
	require.Contains(t, string(log), "sweep_test.go", "the stack is kept")

	// Recorded cells are not rerun by default. Quiet hides the progress, but never a violation.
	buf.Reset()
	cfg.Quiet, cfg.Verbose = true, true
	rep, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.EqualValues(t, 6, calls.Load())
	require.Equal(t, "edgebft sim x --seed 3", rep.Cells[2].Reproduce)
	require.Contains(t, buf.String(), "reproduce: edgebft sim x --seed 3")
	require.NotContains(t, buf.String(), "6/6 cells")
	require.Contains(t, buf.String(), "cell "+rep.Cells[5].ID+" (seed=6): ok")

	// Only cells with the requested statuses are rerun.
	cfg = newConfig(t, sixCellSuite, dir, runTestCell)
	cfg.Rerun, err = ParseRerun("failed,violation")
	require.NoError(t, err)
	rep, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.Invalid, rep.ExitCode())
	old, err := os.ReadDir(filepath.Join(dir, "superseded"))
	require.NoError(t, err)
	require.Len(t, old, 3)
	list, err := Statuses(cfg.Cells, cfg.Store, env)
	require.NoError(t, err)
	require.Equal(t, "1 invalid, 4 ok, 1 undecided", Counts(list))
	var table bytes.Buffer
	require.NoError(t, WriteStatuses(&table, cfg.Cells, list))
	require.Contains(t, table.String(), "throttled")

	_, err = ParseRerun("faild")
	require.ErrorContains(t, err, `did you mean "failed"?`)
}

func TestStaleCellsAreKeptUntilAskedFor(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	_, err := Sweep(context.Background(), newConfig(t, sixCellSuite, dir, runTestCell))
	require.NoError(t, err)
	var calls atomic.Int32
	counted := func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		calls.Add(1)
		return runTestCell(ctx, c)
	}
	cfg := newConfig(t, sixCellSuite, dir, counted)
	cfg.Env = &store.Environment{Revision: store.Revision{Commit: "def"}}
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.OK, rep.ExitCode())
	require.Zero(t, calls.Load(), "a new revision alone does not rerun cells")
	list, err := Statuses(cfg.Cells, cfg.Store, cfg.Env)
	require.NoError(t, err)
	require.Equal(t, "6 stale", Counts(list))
	cfg.Rerun = map[store.Status]bool{store.Stale: true}
	_, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.EqualValues(t, 6, calls.Load())
}

func TestCorruptCellsAreReportedAndKept(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	cfg := newConfig(t, sixCellSuite, dir, runTestCell)
	_, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	path := filepath.Join(cfg.Store.CellDir(cfg.Cells[0].ID), store.SummaryFile)
	require.NoError(t, os.Truncate(path, 10))
	var buf bytes.Buffer
	cfg = newConfig(t, sixCellSuite, dir, runTestCell)
	cfg.Stderr = &buf
	_, err = Sweep(context.Background(), cfg)
	require.ErrorContains(t, err, path)
	require.Equal(t, exit.Usage, exit.Code(err))
	require.Contains(t, buf.String(), "--rerun corrupt")
	cfg.Rerun = map[store.Status]bool{store.Corrupt: true}
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.OK, rep.ExitCode())
	old, err := os.ReadDir(filepath.Join(dir, "superseded"))
	require.NoError(t, err)
	require.Len(t, old, 1)
}

func TestFailFast(t *testing.T) {
	cfg := newConfig(t, sixCellSuite, filepath.Join(t.TempDir(), "few"), func(context.Context, *suite.Cell) (*result.Outcome, error) { return nil, errors.New("boom") })
	cfg.FailFast, cfg.Jobs = true, 1
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Len(t, rep.Cells, 1)
	require.Equal(t, exit.Incomplete, rep.ExitCode())
	require.True(t, rep.Halted)

	// A recorded failure does not stop the next attempt. Claims are evaluated only when the suite is complete.
	cfg = newConfig(t, sixCellSuite+"\nclaims: [{id: C, text: x, check: {value: latency_p99, max: 1}}]\n", cfg.Store.Dir, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		if c.Scenario.Seed == 4 {
			return nil, errors.New("boom")
		}
		return runTestCell(ctx, c)
	})
	cfg.FailFast, cfg.Jobs = true, 1
	rep, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Len(t, rep.Cells, 4)
	require.Empty(t, rep.Claims)
	rep, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Len(t, rep.Cells, 6)
	require.Len(t, rep.Claims, 1)
}

// A violation during a search is reported with the affected probe and the command line that reproduces that probe.
func TestSearchReportsTheViolatingProbe(t *testing.T) {
	text := `
suite: knee
base: {protocol: alpha, workload: {kind: open, timeout: 1s}, window: {warmup: 100ms, measure: 1s}}
matrix: {workload.rate: [auto]}
auto: {cap: 20ms, metric: latency_p99, from: 1k/s, to: 2k/s}
`
	var buf bytes.Buffer
	cfg := newConfig(t, text, filepath.Join(t.TempDir(), "knee"), func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		out, err := runTestCell(ctx, c)
		if c.Scenario.Workload.Rate == 2000*onePerSecond {
			out.Result.Safety.Agreement = result.Fail
		}
		return out, err
	})
	cfg.Stderr, cfg.Quiet = &buf, true
	cfg.Reproduce = func(c *suite.Cell, m *store.Manifest) string { return c.ID + " " + m.Revision.Commit }
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.Safety, rep.ExitCode())
	r := rep.Cells[0]
	require.NotEqual(t, r.ID, r.Probe)
	require.Equal(t, r.Probe+" abc", r.Reproduce)
	require.Contains(t, buf.String(), "files: "+cfg.Store.CellDir(r.Probe))
	require.Contains(t, buf.String(), "reproduce: "+r.Reproduce)
}

// A search deliberately overloads the system, so it does not fail if its highest probe gets no answer in time.
func TestOverloadedProbeDoesNotFailSearch(t *testing.T) {
	text := `
suite: knee
base: {protocol: alpha, workload: {kind: open, timeout: 1s}, window: {warmup: 100ms, measure: 1s}}
matrix: {workload.rate: [auto]}
auto: {cap: 20ms, metric: latency_p99, from: 1k/s, to: 2k/s, precision: 50%}
`
	dir := filepath.Join(t.TempDir(), "knee")
	cfg := newConfig(t, text, dir, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		out, err := runTestCell(ctx, c)
		if c.Scenario.Workload.Rate == 2000*onePerSecond {
			out.Result.Committed, out.Result.Steady.Saturated, out.Load = 0, true, nil
		}
		return out, err
	})
	cfg.Quiet = true
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.OK, rep.ExitCode(), "%+v", rep.Cells)
	list, err := Statuses(cfg.Cells, cfg.Store, env)
	require.NoError(t, err)
	require.Equal(t, "1 ok", Counts(list))
}

func TestJobsAndMemoryLimitConcurrency(t *testing.T) {
	for _, c := range []struct {
		jobs   int
		memory int64
		want   int
	}{{4, 0, 4}, {4, 2, 2}, {1, 0, 1}, {4, 1, 1}} {
		var mu sync.Mutex
		now, most := 0, 0
		arrived := make(chan struct{}, 100)
		cfg := newConfig(t, sixCellSuite, filepath.Join(t.TempDir(), "few"), func(ctx context.Context, cell *suite.Cell) (*result.Outcome, error) {
			mu.Lock()
			now++
			most = max(most, now)
			full := now == c.want
			mu.Unlock()
			if full {
				// The concurrency limit is reached: release all waiting runs.
				for i := 0; i < c.want; i++ {
					arrived <- struct{}{}
				}
			}
			if cell.Scenario.Seed <= 4 && c.want > 1 {
				<-arrived
			}
			out, err := runTestCell(ctx, cell)
			mu.Lock()
			now--
			mu.Unlock()
			return out, err
		})
		cfg.Jobs, cfg.Memory = c.jobs, c.memory
		cfg.Estimate = func(*suite.Cell) (float64, int64) { return 1, 1 }
		_, err := Sweep(context.Background(), cfg)
		require.NoError(t, err)
		require.Equal(t, c.want, most, "%+v", c)
	}
}

func TestAutoFindsTheKneeAndResumes(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	text := `
suite: knee
base: {protocol: alpha, workload: {kind: open, timeout: 1s}, window: {warmup: 100ms, measure: 1s}}
matrix: {workload.rate: [500/s, auto], seed: {count: 2}}
auto: {cap: 20ms, metric: latency_p99, from: 100/s, precision: 2%}
`
	dir := filepath.Join(t.TempDir(), "knee")
	var calls atomic.Int32
	counted := func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		calls.Add(1)
		return runTestCell(ctx, c)
	}
	cfg := newConfig(t, text, dir, counted)
	list, err := Statuses(cfg.Cells, cfg.Store, env)
	require.NoError(t, err)
	require.Equal(t, "4 missing", Counts(list))
	rep, err := Sweep(context.Background(), cfg)
	require.NoError(t, err)
	require.Equal(t, exit.OK, rep.ExitCode(), "%+v", rep.Cells)
	n := calls.Load()
	require.Greater(t, int(n), 10)
	knee := rep.Cells[2].Reason
	require.True(t, strings.HasPrefix(knee, "knee at 3") || strings.HasPrefix(knee, "knee at 4"), "capacity is 4000/s, %s", knee)
	list, err = Statuses(cfg.Cells, cfg.Store, env)
	require.NoError(t, err)
	require.Equal(t, "4 ok", Counts(list))
	require.Equal(t, knee, list[2].Reason)
	before := readIndex(t, dir)
	members, err := Members(cfg.Cells, cfg.Store)
	require.NoError(t, err)
	require.Len(t, members, int(n))
	// Members omits the cells that another profile of the suite has stored in the same directory.
	other := strings.Replace(text, "measure: 1s", "measure: 500ms", 1)
	few, err := Members(newConfig(t, other, dir, counted).Cells, cfg.Store)
	require.NoError(t, err)
	require.Len(t, few, 2, "the two cells at a fixed rate, by their ids")
	for id := range few {
		require.NotContains(t, members, id)
	}
	_, err = Sweep(context.Background(), newConfig(t, text, dir, counted))
	require.NoError(t, err)
	require.Equal(t, n, calls.Load(), "a finished search runs nothing again")
	require.Equal(t, before, readIndex(t, dir))

	// A resumed search reuses the probes from before the interruption.
	stop := new(chansync.SetOnce)
	half := filepath.Join(t.TempDir(), "knee")
	var m atomic.Int32
	cfg = newConfig(t, text, half, func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		if m.Add(1) == 8 {
			stop.Set()
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return runTestCell(ctx, c)
	})
	cfg.Stop = stop
	_, err = Sweep(context.Background(), cfg)
	require.NoError(t, err)
	_, err = Sweep(context.Background(), newConfig(t, text, half, runTestCell))
	require.NoError(t, err)
	require.Equal(t, before, readIndex(t, half))
}

func TestSearchBracketsTheKnee(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		knee := strict.Rate(rapid.Int64Range(1, 5_000_000).Draw(rt, "knee")) * onePerSecond
		a := suite.Auto{From: strict.Rate(rapid.Int64Range(1, 10_000).Draw(rt, "from")) * onePerSecond, To: 10_000_000 * onePerSecond, Precision: strict.PPM(rapid.Int64Range(1000, 500_000).Draw(rt, "precision"))}
		probes := 0
		got, err := Search(a, func(r strict.Rate) (bool, error) {
			probes++
			require.Zero(rt, r%onePerSecond)
			return r <= knee, nil
		})
		require.NoError(rt, err)
		require.LessOrEqual(rt, got, knee)
		require.LessOrEqual(rt, float64(knee-got), max(float64(got)*float64(a.Precision)/1e6, float64(onePerSecond))*1.01)
		require.Less(rt, probes, 60)
	})
	got, err := Search(suite.Auto{From: 100 * onePerSecond, To: 1000 * onePerSecond, Precision: 50_000}, func(strict.Rate) (bool, error) { return true, nil })
	require.NoError(t, err)
	require.Equal(t, 1000*onePerSecond, got)
	got, err = Search(suite.Auto{From: 100 * onePerSecond, To: 1000 * onePerSecond, Precision: 50_000}, func(strict.Rate) (bool, error) { return false, nil })
	require.NoError(t, err)
	require.Zero(t, got)
	_, err = Search(suite.Auto{From: 100 * onePerSecond, To: 1000 * onePerSecond}, func(strict.Rate) (bool, error) { return false, errors.New("x") })
	require.Error(t, err)
}

func TestTableKeepsHeaders(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "few")
	rep, err := Sweep(context.Background(), newConfig(t, sixCellSuite, dir, runTestCell))
	require.NoError(t, err)
	var buf bytes.Buffer
	require.NoError(t, WriteResults(&buf, rep))
	require.Contains(t, buf.String(), "throughput ops/s")
	require.Contains(t, buf.String(), "alpha")
	require.NotContains(t, buf.String(), "THROUGHPUT")
}

func TestInterruptSetsStop(t *testing.T) {
	testenv.Unix(t, "signals")
	stop := new(chansync.SetOnce)
	release := NotifyInterrupt(stop)
	require.NoError(t, signalSelf(syscall.SIGTERM))
	<-stop.Done()
	release()
	NotifyInterrupt(new(chansync.SetOnce))()
}

func TestBrokenLivenessPrecedesALateGenerator(t *testing.T) {
	late := func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		out, err := runTestCell(ctx, c)
		out.Result.Validity.Valid, out.Result.Validity.Reasons = false, []string{"the generator sent late"}
		if c.Scenario.Seed == 2 {
			out.Result.Safety.Liveness = result.Fail
		}
		return out, err
	}
	cfg := newConfig(t, sixCellSuite, t.TempDir(), late)
	for _, cells := range []string{"fresh", "recorded"} {
		rep, err := Sweep(context.Background(), cfg)
		require.NoError(t, err)
		require.Equal(t, exit.Liveness, rep.ExitCode(), cells)
	}
}

func signalSelf(s os.Signal) error {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	return self.Signal(s)
}
