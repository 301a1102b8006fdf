// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/csv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sharedCellSuite has one scenario at three positions: in the matrix, and in two variants of the run "scale".
const sharedCellSuite = `suite: sharing
base: {protocol: pbft, topology: lan-1ms, window: {warmup: 10ms, measure: 30ms}}
matrix: {clients: [1, 4]}
runs:
  - name: scale
    set: {clients: 4}
    matrix: {variant: {plain: {}, same: {}}, n: [4, 7]}
figures:
  - {kind: latency-n, name: scale, by: variant, where: {run: scale}}
  - {kind: latency-n, name: all, where: {clients: 4}}
claims:
  - {id: in-run, text: t, check: {value: throughput, where: {run: scale, variant: same, n: 4}, min: 1}}
  - {id: anywhere, text: t, check: {value: throughput, where: {clients: 4, n: 4}, min: 1}}
`

// readCSVColumn returns one column of a CSV file.
func readCSVColumn(t *testing.T, path, name string) []string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	rows, err := csv.NewReader(strings.NewReader(string(data))).ReadAll()
	require.NoError(t, err)
	at := slices.Index(rows[0], name)
	require.GreaterOrEqual(t, at, 0, "%s has no column %s", path, name)
	var values []string
	for _, row := range rows[1:] {
		values = append(values, row[at])
	}
	return values
}

func TestSharedCellRunsOnceAndBelongsToEveryRun(t *testing.T) {
	_, o := tempSuite(t, "sharing.yaml", sharedCellSuite)
	dir := filepath.Join(o.Results, "sharing")
	w, out := newCapturingIO()
	dry := o
	dry.DryRun, dry.Only = true, []string{"scale"}
	require.NoError(t, Sweep(context.Background(), w, dry))
	require.Contains(t, out.String(), "scale same n=4")
	require.Contains(t, out.String(), "2 missing; 2 shared")

	out.Reset()
	require.NoError(t, Sweep(context.Background(), w, o))
	require.Regexp(t, `scale +pbft +4 +1 +4 +same`, out.String())
	require.Contains(t, out.String(), "claim in-run holds")
	require.Contains(t, out.String(), "claim anywhere holds")
	require.Equal(t, []string{"4", "7", "4", "7"}, readCSVColumn(t, filepath.Join(dir, "figures", "scale.csv"), "x"))
	require.Equal(t, []string{"pbft", "pbft"}, readCSVColumn(t, filepath.Join(dir, "figures", "all.csv"), "series"))
	require.Equal(t,
		[]string{"", "run=scale variant=plain n=4; run=scale variant=same n=4", "run=scale variant=same n=7"},
		readCSVColumn(t, filepath.Join(dir, "index.csv"), "shared_with"))
	require.NoError(t, Compare(w, CompareOptions{A: dir, B: dir, Fail: true}))

	// The expanded list of cells still has the shared scenario at each of its positions in the suite.
	out.Reset()
	require.NoError(t, SweepExpand(w, o))
	_, listed := tempSuite(t, "listed.json", out.String())
	listed.DryRun = true
	out.Reset()
	require.NoError(t, Sweep(context.Background(), w, listed))
	require.Contains(t, out.String(), "scale same n=4")
}
