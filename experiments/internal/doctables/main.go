// SPDX-License-Identifier: Apache-2.0

// Command doctables regenerates the documentation's tables of simulation results from recorded sweeps. If a table needs
// a suite cell that is not recorded, the command runs that cell.
//
//	make tables                                            # all pages of docs/results
//	make tables TABLES='-rerun stale docs/results/edge.md' # one page, after a change to the code
//
// A generated table follows a comment that describes it in YAML:
//
//	<!-- table
//	suite: marketplace
//	profile: full
//	where: {run: ""}
//	by: [variant]
//	columns:
//	  - {by: workload.app, metric: goodput, load: peak}
//	  - {title: "p50, ms", metric: latency_p50, load: 8, where: {workload.app: savs}}
//	-->
//
// The keys are documented in the Go types "marker" and "column". Values are medians over the seeds. A dash means that
// the suite has no such cell, or that the run has no such metric. The word "undecided" means that no run was usable.
// "(short window)" follows a value that depends on a run whose window was too short for its latency. If a run missed
// its precision, the 95 % confidence interval follows in brackets, or "(imprecise)" if the value has no interval.
//
// A table whose description has the key "model" keeps its values, which come from the older model version in that key.
// Such a table is neither regenerated nor tested.
//
// A comment that begins with "<!-- sites" marks a table of the results of edgebft capacity; see siteMarker.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/sweep"
)

const defaultPages = "docs/results/*.md"

func main() {
	if err := execute(); err != nil {
		fmt.Fprintln(os.Stderr, "doctables:", err)
		os.Exit(1)
	}
}

func execute() (err error) {
	r := recorder{log: os.Stderr}
	flag.StringVar(&r.dir, "results", "results", "results directory, as for edgebft sweep")
	flag.IntVar(&r.jobs, "jobs", 0, "number of parallel runs; 0 means one per core")
	rerun := flag.String("rerun", "", "rerun recorded cells with these statuses, for example stale")
	flag.Parse()
	if r.rerun, err = sweep.ParseRerun(*rerun); err != nil {
		return err
	}
	pages := flag.Args()
	if len(pages) == 0 {
		if pages, _ = filepath.Glob(defaultPages); len(pages) == 0 { // the pattern is valid
			return fmt.Errorf("no file matches %s; run the command in the repository's root", defaultPages)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	for _, path := range pages {
		if err := rewriteTables(ctx, &r, path); err != nil {
			return err
		}
		if err := rewriteSites(ctx, &r, path); err != nil {
			return err
		}
	}
	return nil
}
