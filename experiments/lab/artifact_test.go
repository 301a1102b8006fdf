// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
)

// A suite without figures gets the default figures, and a clean build causes no warning about modified code.
func TestArtifactOfASuiteWithoutFigures(t *testing.T) {
	store.LinkedRevision = "0123456789abcdef"
	defer func() { store.LinkedRevision = "" }()
	_, o := tempSuite(t, "plain.yaml", "{suite: plain, base: {protocol: pbft, clients: 2, window: {warmup: 5ms, measure: 20ms, cooldown: 0s}}}")
	w, _ := newCapturingIO()
	require.NoError(t, Sweep(context.Background(), w, o))
	results := filepath.Join(o.Results, "plain")
	require.NoError(t, Artifact(w, results))
	data, err := os.ReadFile(filepath.Join(results, artifactFile))
	require.NoError(t, err)
	page := string(data)
	require.Contains(t, page, "edgebft plot again/plain --figure tput-latency")
	require.Contains(t, page, "again/plain/figures/latency-cdf.csv")
	require.NotContains(t, page, "--only", "the suite has no figure of that name")
	if !strings.Contains(page, "0123456789abcdef") {
		t.Skip("this test program knows its own commit")
	}
	require.NotContains(t, page, "**Some results")
}

// Following the artifact page reproduces the results byte for byte, even after the suite's input files are deleted.
// Reproducing one claim runs only the cells that it needs.
func TestArtifactInstructionsReproduceResults(t *testing.T) {
	testenv.Slow(t)
	text := strings.Replace(strings.Replace(tinySuite, "{protocol", "{costs: ./pi.yaml, protocol", 1), "figures: [{kind: tput-latency}]\n", "", 1) + `question: is two more than one?
matrix: {variant: {one: {clients: 1}, two: {clients: 2}, three: {clients: 3}}, seed: {count: 2}}
figures: [{kind: bars, name: speed, by: variant, y: throughput, title: "Throughput | by clients"}]
claims:
  - {id: more, text: two clients get more than one, check: {ratio: throughput, of: {variant: two}, to: {variant: one}, min: 1.01}}
  - {id: false-hope, text: one gets a million, check: {value: throughput, where: {variant: one}, min: 1M/s}}
`
	dir, o := tempSuite(t, "tiny.yaml", text)
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	costs := filepath.Join(dir, "pi.yaml")
	require.NoError(t, os.WriteFile(costs, pi.Encode(), 0o644))
	w, out := newCapturingIO()
	require.Equal(t, exit.Liveness, exit.Code(Sweep(context.Background(), w, o)), "a claim fails")
	results := filepath.Join(o.Results, "tiny")
	require.NoError(t, os.Remove(costs))

	require.NoError(t, Artifact(w, results))
	data, err := os.ReadFile(filepath.Join(results, artifactFile))
	require.NoError(t, err)
	page := string(data)
	for _, want := range []string{
		"# Artifact: tiny", "is two more than one?", "6 of 6 cells are fine", "**more** (holds): two clients get more than one", "**false-hope** (fails)",
		"edgebft sweep " + results + " --results again --only more", `Throughput \| by clients`, "the claim is at least 1.01", "go1.",
	} {
		require.Contains(t, page, want)
	}
	require.NotContains(t, page, "<no value>")

	o.Suite, o.Results = results, filepath.Join(dir, "again")
	o.Only = []string{"more"}
	out.Reset()
	require.NoError(t, Sweep(context.Background(), w, o), "the claim that fails is not asked for")
	require.Contains(t, out.String(), "claim more holds")
	cells, err := filepath.Glob(filepath.Join(o.Results, "tiny", "cells", "*"))
	require.NoError(t, err)
	require.Len(t, cells, 4, "the third variant is not needed")
	o.Only = nil
	require.Equal(t, exit.Liveness, exit.Code(Sweep(context.Background(), w, o)))
	sums := regexp.MustCompile(`(?m)^ +([0-9a-f]{64})  (again/.+)$`).FindAllStringSubmatch(page, -1)
	require.Len(t, sums, 2, "the index and one figure")
	for _, s := range sums {
		data, err := os.ReadFile(filepath.Join(dir, s[2]))
		require.NoError(t, err)
		sum := sha256.Sum256(data)
		require.Equal(t, s[1], hex.EncodeToString(sum[:]), s[2])
	}

	for _, bad := range []SweepOptions{
		{Suite: results, Results: filepath.Dir(results)},
		{Suite: results, Results: o.Results, Profile: "quick"},
		{Suite: results, Results: o.Results, Only: []string{"mroe"}},
		{Suite: AllSuites, Results: o.Results, Only: []string{"more"}},
	} {
		require.Equal(t, exit.Usage, exit.Code(Sweep(context.Background(), w, bad)), "%+v", bad)
	}
}
