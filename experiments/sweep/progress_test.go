// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
)

// The ETA counts only the cells that still have to run, wherever the recorded cells are in the order.
func TestETAIgnoresRecordedCells(t *testing.T) {
	for _, c := range []struct {
		name             string
		known, done, ran int
		left             string
	}{
		{"nothing is recorded", 0, 4, 4, "ETA 1m0s"},
		{"recorded cells come last", 8, 1, 1, "ETA 1m0s"},
		{"recorded cells came first", 8, 9, 1, "ETA 1m0s"},
		{"only recorded ones are left", 8, 2, 2, ""},
	} {
		p := &progress{totalCells: 10, recordedCellCount: c.known, cellsDone: c.done, cellsRun: c.ran}
		due := p.totalCells - max(c.known, 0) - c.ran
		if due > 0 {
			p.startedAt = time.Now().Add(-time.Minute / time.Duration(due) * time.Duration(c.ran))
		}
		if c.left == "" {
			require.NotContains(t, p.line(), "ETA", c.name)
		} else {
			require.Contains(t, p.line(), c.left, c.name)
		}
	}
}

func TestStatusAdvancesAfterTheWindow(t *testing.T) {
	require.Equal(t, "last requests, +12s: ", describeRunProgress(&simwatch.Run{Now: 42 * time.Second, Total: 30 * time.Second}))
}

func TestETACountsSearchAsManyCells(t *testing.T) {
	p := &progress{totalCells: 1 + SearchWork, cellsDone: 1, cellsRun: 1, searchesRun: 1, startedAt: time.Now().Add(-time.Hour)}
	require.Contains(t, p.line(), "ETA 1h")
}

func TestProgressBarFitsEightyColumns(t *testing.T) {
	var out strings.Builder
	p := newProgress("marketplace", 1000, &out, true, false)
	p.beginCell("scale quorum-gateway app=registrations n=16 clients=1024")
	p.countFinishedCell(CellReport{State: result.Invalid}, "")
	require.NoError(t, p.bar.RenderBlank())
	require.Contains(t, out.String(), "|")
	for _, line := range strings.Split(out.String(), "\r") {
		require.Less(t, utf8.RuneCountInString(line), 80, line)
	}
	p.finish()
}
