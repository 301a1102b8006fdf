// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Every claim and published number of the embedded suites is reproducible.
func TestEverythingCanBeReproduced(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	w, out := newCapturingIO()
	require.NoError(t, Papers(context.Background(), w, PapersOptions{Check: true}))
	require.Contains(t, out.String(), "each has a command")
	out.Reset()
	w.JSON = true
	require.NoError(t, Papers(context.Background(), w, PapersOptions{List: true}))
	var list []paperTarget
	require.NoError(t, json.Unmarshal(out.Bytes(), &list))
	total := 0.0
	for _, x := range list {
		require.NotEmpty(t, x.Source, x.ID)
		require.GreaterOrEqual(t, x.Full, x.Quick, x.ID)
		total += x.Quick
	}
	require.Less(t, total, 30.0, "total minutes of all quick profiles")
}

// A sweep of all suites prints its estimated duration first, under both names for all suites.
func TestSweepOfAllSuitesPrintsEstimate(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	var total time.Duration
	for _, name := range suite.Names() {
		p, err := readPaper(name, quickProfile)
		require.NoError(t, err)
		require.Positive(t, p.suite.QuickCPU, "quick_cpu of %s is missing; measure it with: time edgebft sweep %s --profile quick --jobs 1", name, name)
		total += p.estimateCellDuration(p.cells)
	}
	page, err := os.ReadFile("../../docs/research/suites.md")
	require.NoError(t, err)
	require.Contains(t, string(page), "an estimated "+formatMinutes(total)+" minutes on two cores")
	for _, name := range []string{AllSuites, PaperSuites} {
		w, out := newCapturingIO()
		var progress bytes.Buffer
		w.Quiet, w.Err = false, &progress
		require.NoError(t, Sweep(context.Background(), w, SweepOptions{Suite: name, Profile: quickProfile, Results: t.TempDir(), DryRun: true}))
		require.Contains(t, progress.String(), "about "+formatMinutes(total)+" minutes on 2 cores")
		for _, name := range suite.Names() {
			require.Contains(t, out.String(), "\n"+name+": ")
		}
	}
}

func TestReproduceTellsKnownDifferencesFromNewOnes(t *testing.T) {
	testenv.Slow(t)
	w, out := newCapturingIO()
	err := Papers(t.Context(), w, PapersOptions{IDs: []string{"pag:disclosure"}, Results: t.TempDir()})
	require.Equal(t, exit.Liveness, exit.Code(err))
	require.ErrorContains(t, err, "new, worse or gone: none")
	require.Contains(t, out.String(), "% (known)")

	r := reproduceOutput{
		Compared: []publishedComparison{{ID: "a:x", Of: "1", Novelty: "known"}, {ID: "a:x", Of: "2", Novelty: "new"}},
		Claims:   []claimOutput{{ID: "old", Verdict: "fails as known"}, {ID: "fresh", Verdict: "fails"}},
	}
	require.Contains(t, r.describeFailures(), "gone: a:x 2 (new), claim fresh")
}

// Reproduces a table and compares its exact counts. The second call reuses the recorded cells.
func TestReproduceATable(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	dir := t.TempDir()
	w, out := newCapturingIO()
	w.JSON = true
	o := PapersOptions{IDs: []string{"aliph:table", "xpaxos:table6"}, Results: dir}
	var got reproduceOutput
	for range 2 {
		out.Reset()
		require.NoError(t, Papers(context.Background(), w, o))
		require.NoError(t, json.Unmarshal(out.Bytes(), &got))
	}
	verdicts := map[string]string{}
	for _, c := range got.Compared {
		require.NotNil(t, c.Here, c.Of)
		require.NotEqual(t, "differs", c.Verdict, c.Of)
		if c.Verdict == "not comparable" {
			require.NotEmpty(t, c.Reason)
		}
		verdicts[c.Text+" "+c.Of] = c.Verdict
	}
	require.Equal(t, "agrees", verdicts["MAC operations per request at the bottleneck, without batches zlight"])
	require.Equal(t, "agrees", verdicts["nines of consistency, t = 2: equal numbers XFT"])
	require.Equal(t, "not comparable", verdicts["nines of consistency, t = 2: misprinted XFT with 7, 3 and 3 nines"])
	for _, f := range got.Figures {
		_, err := os.Stat(f)
		require.NoError(t, err)
	}
	cells, err := os.ReadDir(filepath.Join(dir, "aliph", "cells"))
	require.NoError(t, err)
	require.Len(t, cells, 4, "only what the table needs is run")

	o.IDs = []string{"aliph:tabel"}
	err = Papers(context.Background(), w, o)
	require.ErrorContains(t, err, `did you mean "aliph:table"?`)
	require.Equal(t, exit.Usage, exit.Code(err))
}
