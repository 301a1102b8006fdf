// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// The results are invented, and every cell and claim fails with a long reason.
func TestSummaryFitsOneScreen(t *testing.T) {
	long := strings.Repeat("a long reason ", 40)
	for _, name := range testenv.Size([]string{"faults", "rivals"}, suite.Names()) {
		w, out := newCapturingIO()
		x, err := openSuite(w, SweepOptions{Suite: name})
		require.NoError(t, err)
		rep := &sweep.Report{Breaches: []stats.Breach{{Sentence: long}}}
		for _, c := range x.cells {
			r, m := result.New(c.Scenario), store.NewManifest(c.Scenario, name, c.Axes, x.env)
			r.Committed, r.GoodputTPS, m.Run, m.State = 1, 123456e6, c.Run, string(result.OK)
			rep.Records = append(rep.Records, &store.Record{Manifest: m, Result: r})
			rep.Cells = append(rep.Cells, sweep.CellReport{State: result.Violated, Reason: long})
			rep.Claims = append(rep.Claims, stats.ClaimVerdict{Claim: suite.Claim{ID: c.ID}, Verdict: stats.Fails})
		}
		rep.Groups, err = stats.Groups(rep.Records)
		require.NoError(t, err)
		require.NoError(t, sweep.WriteSummary(w.Out, x.catalog, x.suite, rep))
		require.LessOrEqual(t, strings.Count(out.String(), "\n"), 36, name)
		for line := range strings.SplitSeq(out.String(), "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(line), 80, line)
		}
		require.Contains(t, out.String(), "violation: ", name)
	}
}

func TestWideSummaryKeepsItsLatencyColumn(t *testing.T) {
	_, o := tempSuite(t, "wide.yaml", `
suite: wide
base: {f: 1, workload: {kind: closed}}
matrix: {protocol: [chain, xpaxos], workload.app: [auctions, channels, registrations, savs]}`)
	w, out := newCapturingIO()
	x, err := openSuite(w, o)
	require.NoError(t, err)
	rep := &sweep.Report{}
	for _, c := range x.cells {
		r, m := result.New(c.Scenario), store.NewManifest(c.Scenario, "wide", c.Axes, x.env)
		r.Committed, r.GoodputTPS, m.State = 1, 123456e6, string(result.OK)
		r.Outcomes = []result.WorkloadOutcome{{Name: "settled", Count: 1, PerS: 12345e6}}
		rep.Records = append(rep.Records, &store.Record{Manifest: m, Result: r})
	}
	rep.Groups, err = stats.Groups(rep.Records)
	require.NoError(t, err)
	require.NoError(t, sweep.WriteSummary(w.Out, x.catalog, x.suite, rep))
	require.Regexp(t, `\nChain +4 +1( +≥?123,456){4} +\S+\n`, out.String())
	require.NotContains(t, out.String(), "In brackets")
}

func TestEmbeddedSuitesAcceptOverrides(t *testing.T) {
	for _, name := range testenv.Size([]string{"quickstart"}, suite.Names()) {
		w, _ := newCapturingIO()
		x, err := openSuite(w, SweepOptions{Suite: name, Set: []string{"topology=lan", "costs=pi5", "seed=9"}})
		require.NoError(t, err, name)
		for _, c := range x.cells {
			require.Equal(t, []any{"lan", "pi5", int64(9)}, []any{c.Scenario.Topology, c.Scenario.Costs, c.Scenario.Seed})
		}
	}
}

func TestChangedSuiteHasItsOwnResults(t *testing.T) {
	testenv.Unix(t, "symbolic links")
	_, o := tempSuite(t, "tiny.yaml", tinySuite)
	o.Set, o.Summary, o.NoFigures = []string{"n=7"}, true, true
	w, out := newCapturingIO()
	require.NoError(t, Sweep(t.Context(), w, o))
	require.Regexp(t, `\nPBFT +7 +2 `, out.String())
	require.NoDirExists(t, filepath.Join(o.Results, "tiny"))
	require.NoError(t, Report(w, filepath.Join(o.Results, "latest"), "", true))
	for want, set := range map[string][]string{"1 ok": o.Set, "1 missing": nil} {
		w, out = newCapturingIO()
		o.Set = set
		require.NoError(t, SweepStatus(w, o))
		require.Contains(t, out.String(), want)
	}
}

func TestSweepWritesTables(t *testing.T) {
	_, o := tempSuite(t, "tiny.yaml", tinySuite+"matrix: {seed: {count: 5}}\n")
	w, _ := newCapturingIO()
	dir := filepath.Join(o.Results, "tiny", "tables")
	for range 2 { // the second sweep finds its figures up to date
		require.NoError(t, os.RemoveAll(dir))
		require.NoError(t, Sweep(t.Context(), w, o))
		for _, name := range []string{"results", "summary", "figure-tput-latency"} {
			require.FileExists(t, filepath.Join(dir, name+".tex"))
		}
		bounds := readCSVColumn(t, filepath.Join(dir, "results.csv"), "Goodput (ops/s) low")
		require.Len(t, bounds, 1)
		require.NotEmpty(t, bounds[0])
	}
}
