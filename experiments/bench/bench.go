// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/profile"
)

// Bench runs benchmarks.
type Bench struct {
	Catalog *scenario.Catalog
	// Daemon is the path of the replica executable.
	Daemon string
	// Baseline is the edgebft binary of an earlier release, for the benchmarks that compare releases.
	Baseline string
	// Dir is a directory on the disk that should hold the replicas' logs.
	Dir string
	// Results is the results directory. All benchmarks share one store in its subdirectory [Name].
	Results string
	// Pairs is the number of measurement pairs per benchmark. A pair measures each of the benchmark's two sides once.
	Pairs int
	// Duration of one measurement.
	Duration time.Duration
	// Profile, if set, adds one run of each side that records a CPU profile.
	Profile bool
	// Logger receives warnings, and the callback Say receives progress messages.
	Logger *slog.Logger
	Say    func(format string, args ...any)

	store          *store.Store
	env            *store.Environment
	profiling      bool             // the current run is being profiled
	machineProfile *profile.Profile // this machine's cost profile; nil until measured
}

// Name is the name of the result store for benchmarks.
const Name = "bench"

// MaxPairs bounds Bench.Pairs. The bound is needed because every measured cluster keeps its ports reserved until this
// process ends.
const MaxPairs = 50

// Find returns the named benchmarks, or the default set if names is empty.
func Find(names []string) ([]Contest, error) {
	all := Contests()
	if len(names) == 0 {
		return defaultBenchmarks(), nil
	}
	known := make([]string, len(all))
	for i := range all {
		known[i] = all[i].Name
	}
	var out []Contest
	for _, name := range names {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, exit.Errorf(exit.Usage, "unknown benchmark %q%s", name, strict.Suggest(name, known))
		}
		out = append(out, all[i])
	}
	return out, nil
}

// Run runs the benchmarks in sequence. A failure is recorded in the benchmark's row and does not stop the others. When
// ctx is done, Run returns the completed rows with the context's error.
func (b *Bench) Run(ctx context.Context, contests []Contest) (*Report, error) {
	b.env = store.Discover("")
	baseline, err := b.baselineVersion(ctx, contests)
	if err != nil {
		return newReport(b), err
	}
	if b.store, err = store.Open(filepath.Join(b.Results, Name)); err != nil {
		return nil, err
	}
	out := newReport(b)
	out.Baseline = baseline
	for i := range contests {
		row, err := b.runBenchmark(ctx, &contests[i])
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			b.Say("%s: %v", contests[i].Name, err)
			row = &Row{Name: contests[i].Name, Doc: contests[i].Doc, Aim: contests[i].Aim, Error: err.Error(), exitCode: exit.Code(err)}
		}
		out.Contests = append(out.Contests, *row)
	}
	_, err = b.store.WriteIndex()
	return out, errors.Join(ctx.Err(), err)
}

// runBenchmark measures all pairs of one benchmark.
func (b *Bench) runBenchmark(ctx context.Context, c *Contest) (*Row, error) {
	sides := []*Side{&c.A}
	if c.B.Measure != nil {
		sides = append(sides, &c.B)
	}
	// Profile first, so that a profiling failure wastes no measurements.
	profiles, err := b.profileSides(ctx, c, sides)
	if err != nil {
		return nil, err
	}
	m := make([]measurements, len(sides))
	for pair := range b.Pairs {
		order := []int{0, 1}[:len(sides)]
		if pair%2 == 1 {
			slices.Reverse(order)
		}
		var summaries []string
		for _, i := range order {
			v, err := b.measure(ctx, c, sides[i], pair, &m[i])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", sides[i].Name, err)
			}
			if i == 1 && v.Value <= 0 {
				return nil, fmt.Errorf("%s: measured %g %s, from which no ratio can be computed", sides[i].Name, v.Value, c.Unit)
			}
			summaries = append(summaries, fmt.Sprintf("%s %s %s", sides[i].Name, stats.Number(v.Value), c.Unit))
		}
		b.Say("%s: pair %d of %d: %s", c.Name, pair+1, b.Pairs, strings.Join(summaries, ", "))
	}
	row := newRow(c, m)
	row.WindowS = max(b.Duration, c.Window).Seconds()
	for i, h := range row.sides() {
		h.Profile = profiles[i]
	}
	return row, nil
}

// profileSides measures each side once with a CPU profile, if b.Profile is set. Echo, signature and release
// measurements produce no profile.
func (b *Bench) profileSides(ctx context.Context, c *Contest, sides []*Side) ([][]Hot, error) {
	out := make([][]Hot, len(sides))
	if b.profiling = b.Profile && !c.needsBaseline; !b.profiling {
		return out, nil
	}
	defer func() { b.profiling = false }()
	for i, side := range sides {
		v, err := b.measure(ctx, c, side, b.Pairs, new(measurements))
		if err == nil {
			if data := v.cpuProfile(); data != nil {
				out[i], err = hottestFunctions(data)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s with a profile: %w", side.Name, err)
		}
	}
	return out, nil
}
