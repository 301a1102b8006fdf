// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
)

// TestMain runs the test binary as the replica daemon or as an echo server if argv[0] is the name of that program. The
// command edgebft does the same.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case node.DaemonName:
		os.Exit(node.Daemon(os.Args[1:]))
	case floor.ServerName:
		if err := floor.Serve(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(exit.Infrastructure)
		}
		return
	}
	testenv.Main(m)
}

// testBench returns a Bench with temporary directories for its clusters and results.
func testBench(t *testing.T, pairs int) *Bench {
	self, err := os.Executable()
	require.NoError(t, err)
	return &Bench{
		Catalog: run.Catalog(), Daemon: self, Dir: t.TempDir(), Results: t.TempDir(), Pairs: pairs, Duration: 700 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), Say: func(string, ...any) {},
	}
}

// The scenarios of all benchmarks resolve. No two runs have the same cell id, under which a result is stored.
func TestBenchmarksHaveDistinctValidScenarios(t *testing.T) {
	machine, err := profile.Load(scenario.HostProfile)
	require.NoError(t, err)
	catalog := run.Catalog()
	catalog.Files = map[string]*scenario.File{machineProfileFile: scenario.NewFile(machineProfileFile, machineProfileFile, machine.Encode())}
	cells := map[string]string{}
	for _, c := range Contests() {
		require.NotEmpty(t, c.Doc, c.Name)
		require.NotEmpty(t, c.Unit, c.Name)
		require.NotEqual(t, Aim{}, c.Aim, c.Name)
		require.NotNil(t, c.A.Measure, c.Name)
		for _, side := range []Side{c.A, c.B} {
			for _, pair := range []int{0, MaxPairs} {
				if side.Set == "" {
					continue
				}
				s, err := resolveScenario(catalog, &side, time.Second, seedForPair(c.Name, pair))
				require.NoError(t, err, "%s, %s", c.Name, side.Name)
				require.Empty(t, cells[s.ID()], "%s, %s", c.Name, side.Name)
				cells[s.ID()] = c.Name
			}
		}
	}
}

// The sides alternate, and swap their order in each pair. A failing benchmark does not affect the others, but
// determines the exit code.
func TestSidesTakeTurns(t *testing.T) {
	var order strings.Builder
	side := func(name string, value float64, err error) Side {
		return Side{Name: name, Measure: func(context.Context, *Bench, *scenario.Scenario) (*Value, error) {
			order.WriteString(name)
			return &Value{Value: value, CPU: math.NaN()}, err
		}}
	}
	r, err := testBench(t, 3).Run(context.Background(), []Contest{
		{Name: "broken", A: side("x", 1, nil), B: side("y", 1, exit.Errorf(exit.Safety, "it forked"))},
		{Name: "fine", A: side("a", 3, nil), B: side("b", 2, nil)},
		{Name: "nothing", A: side("p", 3, nil), B: side("q", 0, nil)},
		{Name: "alone", A: side("c", 7, nil)},
	})
	require.NoError(t, err)
	require.Equal(t, "xy"+"abbaab"+"pq"+"ccc", order.String())
	require.Len(t, r.Contests, 4)
	require.Equal(t, "y: it forked", r.Contests[0].Error)
	require.Equal(t, 1.5, r.Contests[1].Ratio.Median)
	require.Contains(t, r.Contests[2].Error, "no ratio")
	require.Equal(t, 7.0, r.Contests[3].Ratio.Median)
	require.Equal(t, exit.Safety, exit.Code(r.Failure()))
	_, err = r.Encode()
	require.NoError(t, err)
}

// Benchmarks that completed before an interruption are returned.
func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	one := func(context.Context, *Bench, *scenario.Scenario) (*Value, error) { return &Value{Value: 1}, nil }
	stop := func(ctx context.Context, _ *Bench, _ *scenario.Scenario) (*Value, error) {
		cancel()
		return nil, errors.New("a server ended")
	}
	r, err := testBench(t, 1).Run(ctx, []Contest{{Name: "first", A: Side{Measure: one}}, {Name: "second", A: Side{Measure: stop}}, {Name: "third", A: Side{Measure: one}}})
	require.ErrorIs(t, err, context.Canceled)
	require.Len(t, r.Contests, 1)
}

// A run with a safety violation does not count as a measurement. It is recorded, and the error names its directory.
func TestRunWithViolationIsRecorded(t *testing.T) {
	forked := func(_ context.Context, _ *Bench, s *scenario.Scenario) (*Value, error) {
		r := result.New(s)
		r.Committed, r.Safety.Agreement = 1, result.Fail
		return metricValue(&result.Outcome{Result: r}, "committed")
	}
	b := testBench(t, 1)
	r, err := b.Run(context.Background(), []Contest{{Name: "forks", A: Side{"PBFT", smallRequestSettings + "protocol=pbft", forked}}})
	require.NoError(t, err)
	require.Equal(t, exit.Safety, exit.Code(r.Failure()))
	cells, err := filepath.Glob(filepath.Join(b.Results, Name, "cells", "*"))
	require.NoError(t, err)
	require.Len(t, cells, 1)
	require.Contains(t, r.Contests[0].Error, cells[0])
	record, err := store.ReadCell(cells[0])
	require.NoError(t, err)
	require.Equal(t, result.Violated, record.State())
}

// A profile is taken in a separate run that does not count as a measurement.
func TestProfile(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	b := testBench(t, 1)
	b.Profile = true
	r, err := b.Run(context.Background(), []Contest{{Name: "simulator", A: Side{"PBFT", smallRequestSettings + "protocol=pbft clients=64 window.measure=200ms", measureSim("throughput")}}})
	require.NoError(t, err)
	require.NoError(t, r.Failure())
	require.Len(t, r.Contests[0].A.Values, 1)
	require.NotNil(t, r.Contests[0].A.Profile)
	runs, err := filepath.Glob(filepath.Join(b.Results, Name, "cells", "*", deploy.ProfileFile))
	require.NoError(t, err)
	require.Len(t, runs, 1)
}

// Both sides run on real processes. The runs are recorded, and no other files or processes remain.
func TestBenchmarkOnRealProcesses(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	b := testBench(t, 1)
	few := smallRequestSettings + "mode=local fsync=off clients=4 "
	r, err := b.Run(context.Background(), []Contest{{
		Name: "short", Unit: unitOpsPerSecond,
		A: Side{"PBFT", few + "protocol=pbft", measureReal("throughput")},
		B: Side{"Quorum", few + "protocol=aliph", measureReal("throughput")},
	}, {
		Name: "limits", Unit: unitOpsPerSecond, A: Side{"echo", "", measureEcho(2)},
		B: Side{"signatures", "", measureSignatures(1, 1)},
	}})
	require.NoError(t, err)
	require.NoError(t, r.Failure())
	for _, c := range r.Contests {
		for _, h := range c.sides() {
			require.Positive(t, h.Median, "%s, %s", c.Name, h.Name)
			require.Positive(t, *h.CPU, "%s, %s", c.Name, h.Name)
		}
	}
	left, err := os.ReadDir(b.Dir)
	require.NoError(t, err)
	require.Empty(t, left)
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, path := range lines {
		f, err := os.Open(path)
		if err != nil {
			continue // the process has exited
		}
		line, _ := io.ReadAll(f)
		require.NoError(t, f.Close())
		require.NotContains(t, string(line), b.Dir)
	}
	st, err := store.OpenExisting(filepath.Join(b.Results, Name))
	require.NoError(t, err)
	records, err := st.Records()
	require.NoError(t, err)
	require.Len(t, records, 2)
	require.Contains(t, []string{"short PBFT", "short Quorum"}, records[0].Manifest.Run)
}
