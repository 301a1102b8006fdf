// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anacrolix/chansync"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// tunedSuite writes a suite in which only the option pipeline is tuned. One slot in flight needs the fewest messages.
func tunedSuite(t *testing.T) SweepOptions {
	o := SweepOptions{Suite: filepath.Join(t.TempDir(), "suite.yaml"), Results: t.TempDir(), Jobs: 1}
	require.NoError(t, os.WriteFile(o.Suite, []byte(`suite: small
base: {protocol: pbft, clients: 8, options: {batch_max: 64, batch_delay: 0s}, window: {warmup: 2ms, measure: 10ms, cooldown: 0s}}
runs: [{name: fixed, set: {options.pipeline: 3}}]
tune: {objective: msgs_per_req, where: {run: ""}}
modes: {local: {runs: []}}
figures: [{kind: tput-latency}]
`), 0o644))
	return o
}

func TestSweepAppliesAndReportsTunedSettings(t *testing.T) {
	testenv.Slow(t)
	testenv.Unix(t, "symbolic links")
	o := tunedSuite(t)
	dry := o
	dry.DryRun = true
	w, out := newCapturingIO()
	require.NoError(t, Sweep(t.Context(), w, dry))
	require.Contains(t, w.Err.(*bytes.Buffer).String(), "needs up to 40 simulated runs")
	require.NoDirExists(t, filepath.Join(o.Results, "small-tuning"))

	require.NoError(t, Sweep(t.Context(), w, o))
	require.Contains(t, out.String(), "Tuned for the lowest msgs_per_req")
	require.NoError(t, Sweep(t.Context(), w, dry))
	require.Contains(t, out.String(), "nothing to run")
	out.Reset()
	require.NoError(t, SweepExpand(w, o))
	require.Contains(t, out.String(), `"pipeline": "1"`)

	// The recorded suite needs no tuning runs.
	require.NoError(t, os.RemoveAll(filepath.Join(o.Results, "small-tuning")))
	latest := filepath.Join(o.Results, "latest")
	x, err := openResultsDir(w, latest)
	require.NoError(t, err)
	require.ElementsMatch(t, x.recordedIDs, []string{x.cells[0].ID, x.cells[1].ID})
	require.NoError(t, Report(w, latest, "", false))
	page, err := os.ReadFile(filepath.Join(latest, "report.html"))
	require.NoError(t, err)
	for _, want := range []string{"Tuned options: pbft (pipeline=1), pbft (pipeline=3).", "40 of 78 runs", "1 2 [8] 32"} {
		require.True(t, bytes.Contains(page, []byte(want)), want)
	}
	again := SweepOptions{Suite: latest, Results: t.TempDir(), NoFigures: true}
	require.NoError(t, Sweep(t.Context(), w, again))
	require.DirExists(t, filepath.Join(again.Results, "small", "cells", x.cells[0].ID))
	require.NoDirExists(t, filepath.Join(again.Results, "small-tuning"))
}

func TestRealProcessesAndTheirTwinShareTunedSettings(t *testing.T) {
	testenv.Slow(t)
	o := tunedSuite(t)
	o.Mode = "local"
	w, _ := newCapturingIO()
	x, err := openSuite(w, o)
	require.NoError(t, err)
	_, err = x.tune(t.Context(), w, o, nil)
	require.NoError(t, err)
	require.DirExists(t, filepath.Join(o.Results, "small-tuning"))
	require.Equal(t, "local", x.cells[0].Scenario.Mode)
	for _, c := range slices.Concat(x.cells, x.openSimulatedTwin(w).cells) {
		require.Equal(t, 1, c.Scenario.Options.Resolved.Int("pipeline"))
	}
}

func TestScorecardHasOneRowForAllSettingsOfAProtocol(t *testing.T) {
	o := tunedSuite(t)
	require.NoError(t, os.WriteFile(o.Suite, []byte(`suite: sizes
base: {protocol: pbft, clients: 2, window: {warmup: 2ms, measure: 10ms, cooldown: 0s}}
matrix: {n: [4, 7]}
tune: {by: [n], settings: [{where: {n: 4}}, {where: {n: 7}, options: {pipeline: 2}}]}
`), 0o644))
	w, _ := newCapturingIO()
	x, err := openSuite(w, o)
	require.NoError(t, err)
	rep, err := runSuite(t.Context(), w, x, o, suite.Shard{}, nil)
	require.NoError(t, err)
	require.Len(t, rep.Groups, 2)
	require.Len(t, rep.Scores, 1)
}

// sweepInterrupter interrupts a verbose sweep after a number of cells.
type sweepInterrupter struct {
	chansync.SetOnce
	cells int
}

func (s *sweepInterrupter) Write(p []byte) (int, error) {
	if s.cells -= bytes.Count(p, []byte("cell ")); s.cells <= 0 {
		s.Set()
	}
	return len(p), nil
}

func TestInterruptedTuningGivesTheSameBytesAndPassesCheck(t *testing.T) {
	testenv.Slow(t)
	w, out := newCapturingIO()
	w.JSON = true
	whole, parts := tunedSuite(t), tunedSuite(t)
	whole.Jobs = 2
	require.NoError(t, Tune(t.Context(), w, TuneOptions{Sweep: whole}))
	want := out.String()
	out.Reset()
	for range 3 {
		stop, o := &sweepInterrupter{cells: 11}, parts
		w.Err, o.Stop, o.Verbose = stop, &stop.SetOnce, true
		require.Equal(t, exit.Interrupted, exit.Code(Tune(t.Context(), w, TuneOptions{Sweep: o})))
	}
	require.NoError(t, Tune(t.Context(), w, TuneOptions{Sweep: parts}))
	require.Equal(t, want, out.String())

	var rep tune.Report
	require.NoError(t, json.Unmarshal(out.Bytes(), &rep))
	options := strings.Fields(tune.Options(rep.Results[0].Options))
	require.NoError(t, Check(t.Context(), w, CheckOptions{Protocol: "pbft", Seeds: testenv.Size(5, 50), Options: options}))
}

func TestSafetyViolationEndsTuning(t *testing.T) {
	w, _ := newCapturingIO()
	s, err := loadScenario(w.catalog(), "", []string{"protocol=pbft"})
	require.NoError(t, err)
	runs := tuningRuns{openedSuite: openedSuite{env: discoverEnvironment(w.catalog())}}
	runs.store, err = store.Open(t.TempDir())
	require.NoError(t, err)
	pending, err := runs.store.Begin(store.NewManifest(s, "test", nil, runs.env))
	require.NoError(t, err)
	require.NoError(t, pending.Commit(&result.Outcome{}, result.Violated, "safety violated: agreement", false))
	_, err = runs.lookup(&suite.Cell{ID: s.ID(), Scenario: s})
	require.Equal(t, exit.Safety, exit.Code(err))
	require.ErrorContains(t, err, "reproduce: ")
}

func TestTuneRejectsInvalidFlags(t *testing.T) {
	for want, o := range map[string]TuneOptions{
		`did you mean "rbft"`:          {Set: []string{"protocol=chain,rbftt"}},
		"--objective godput":           {Objective: "godput"},
		"written metric=value":         {Max: []string{"1s"}},
		`did you mean "latency_p99"`:   {Max: []string{"latency-p99=1s"}},
		"need a suite":                 {Sweep: SweepOptions{Profile: "full"}},
		"add --profile full":           {Sweep: SweepOptions{Suite: "marketplace"}},
		"does not ask for tuning":      {Sweep: SweepOptions{Suite: "quickstart"}},
		"edgebft tune --protocol pbft": {Sweep: SweepOptions{Suite: "pbft"}},
		"defines its own scenarios":    {Sweep: tunedSuite(t), Objective: "goodput"},
	} {
		w, _ := newCapturingIO()
		o.Sweep.DryRun = true
		err := Tune(t.Context(), w, o)
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err), want)
	}
}

func TestEstimateOfFullMarketplaceIncludesTuning(t *testing.T) {
	testenv.Campaign(t)
	p, err := readPaper("marketplace", fullProfile)
	require.NoError(t, err)
	with := p.estimateCellDuration(p.cells)
	p.tuningCells = nil
	require.Greater(t, with, p.estimateCellDuration(p.cells))
}

func TestChooseCarriesTunedOptionsIntoCluster(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	dir := t.TempDir()
	w, out := newCapturingIO()
	w.JSON = true
	// XPaxos is the only candidate. Its default pipeline is too short for this rate and distance.
	set := []string{"nodes=3", "faults=cross-fault", "topology=jitter-200us", "workload=micro", "rate=60/s", "latency=3s"}
	require.NoError(t, Choose(t.Context(), w, ChooseOptions{Set: set, Sweep: SweepOptions{Results: dir}}))
	var c chooseOutput
	require.NoError(t, json.Unmarshal(out.Bytes(), &c))
	tuned := c.Tuning.Results[0].Options
	require.NotEmpty(t, tuned)

	require.NoError(t, GenesisNew(w, filepath.Join(dir, "market"), 4))
	for _, genesis := range []string{"", filepath.Join(dir, "market", "genesis.yaml")} {
		o := ClusterOptions{Dir: filepath.Join(t.TempDir(), "c"), File: c.Cluster, Genesis: genesis, Fsync: "always", Log: "warn"}
		require.NoError(t, ClusterInit(w, o))
		s, err := loadScenario(run.Catalog(), filepath.Join(o.Dir, "scenario.yaml"), nil)
		require.NoError(t, err)
		require.Subset(t, s.Options.Set, tuned)
	}
}
