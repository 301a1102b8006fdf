// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
)

func TestResultsOpenElsewhereAndInAnotherBinary(t *testing.T) {
	dir, o := tempSuite(t, "tiny.yaml", tinySuite)
	w, out := newCapturingIO()
	require.NoError(t, Sweep(t.Context(), w, o))
	status := func(path, results string) string {
		out.Reset()
		require.NoError(t, SweepStatus(w, SweepOptions{Suite: path, Results: results}))
		return out.String()
	}
	original, moved := filepath.Join(o.Results, "tiny"), filepath.Join(dir, "pilot run")
	require.Contains(t, status(original, o.Results), "\n1 ok")
	require.NoError(t, os.Rename(original, moved))
	require.Contains(t, status(moved, "results"), "\n1 ok")
	require.Contains(t, status(moved, filepath.Join(dir, "again")), "\n1 missing")

	x, err := openResultsDir(w, moved)
	require.NoError(t, err)
	x.cells, x.expandErr, x.env = nil, errors.New("unknown protocol"), new(store.Environment)
	records, _, err := x.readGroups()
	require.NoError(t, err)
	records[0].Result, records[0].Manifest.State = nil, string(result.UndecidedState)
	figures, err := renderFigures(x, records, nil, DrawOptions{Formats: []string{"svg"}})
	require.NoError(t, err)
	require.Contains(t, figures[0].Figure.Caption, "no usable run (undecided): PBFT")
	require.Contains(t, figures[0].Figure.Caption, "1 of 1 results were recorded by another binary.")
}
