// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/bench"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// BenchOptions are the flags of edgebft bench.
type BenchOptions struct {
	// Names selects the benchmarks. If it is empty, the default set runs.
	Names []string
	// List prints the benchmarks instead of running them.
	List bool
	// Pairs is the number of paired measurements. Each measurement lasts for Duration.
	Pairs    int
	Duration time.Duration
	// Profile prints a CPU profile for each of the two sides that a benchmark compares.
	Profile bool
	// Results is the directory of results.
	Results string
	// Baseline is the edgebft binary of an earlier release.
	Baseline string
}

// benchFile holds the latest result table, in the same directory as the benchmark runs.
const benchFile = "bench.json"

// Bench runs benchmarks and prints their results.
func Bench(ctx context.Context, w IO, o BenchOptions) error {
	benchmarks, err := bench.Find(o.Names)
	if err != nil {
		return err
	}
	if o.List {
		if len(o.Names) == 0 {
			benchmarks = bench.Contests()
		}
		return listBenchmarks(w, benchmarks)
	}
	if o.Pairs < 1 || o.Pairs > bench.MaxPairs || o.Duration <= 0 {
		return exit.Errorf(exit.Usage, "--pairs is %d and --duration is %v; use 1 to %d pairs and a positive duration", o.Pairs, o.Duration, bench.MaxPairs)
	}
	b := &bench.Bench{
		Catalog: w.catalog(), Dir: ".", Results: o.Results, Pairs: o.Pairs, Duration: o.Duration, Profile: o.Profile,
		Baseline: o.Baseline, Logger: warningLogger(w.Err), Say: func(string, ...any) {},
	}
	if !w.Quiet {
		b.Say = func(format string, args ...any) { fmt.Fprintf(w.Err, format+"\n", args...) }
	}
	if b.Daemon, err = deploy.DaemonOf(b.Catalog); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	r, err := b.Run(ctx, benchmarks)
	interrupted := ctx.Err() != nil
	if err != nil && !interrupted {
		return err
	}
	if len(r.Contests) > 0 {
		if err := writeBench(w, o, r); err != nil {
			return err
		}
	}
	if interrupted {
		return exit.Errorf(exit.Interrupted, "interrupted; the processes were stopped and their files removed")
	}
	return r.Failure()
}

// writeBench prints the result table and saves it as benchFile.
func writeBench(w IO, o BenchOptions, r *bench.Report) error {
	dir := filepath.Join(o.Results, bench.Name)
	data, err := r.Encode()
	if err == nil {
		err = store.Replace(filepath.Join(dir, benchFile), data)
	}
	if err != nil {
		return err
	}
	if w.JSON {
		_, err = w.Out.Write(data)
		return err
	}
	if err := r.Write(w.Out); err != nil {
		return err
	}
	_, err = fmt.Fprintf(w.Out, "\nresults  %s\n", dir)
	return err
}

// Contests returns the names of all benchmarks.
func Contests() (names []string) {
	for _, c := range bench.Contests() {
		names = append(names, c.Name)
	}
	return names
}

func listBenchmarks(w IO, benchmarks []bench.Contest) error {
	type listed struct {
		Name string    `json:"name"`
		Doc  string    `json:"doc"`
		Unit string    `json:"unit"`
		Aim  bench.Aim `json:"aim"`
	}
	out := make([]listed, len(benchmarks))
	rows := make([][]string, len(benchmarks))
	for i, c := range benchmarks {
		out[i] = listed{c.Name, c.Doc, c.Unit, c.Aim}
		rows[i] = []string{c.Name, c.Aim.String(), c.Doc}
	}
	if w.JSON {
		return w.printJSON(out)
	}
	return sweep.WriteTable(w.Out, []string{"benchmark", "target", "description"}, rows)
}
