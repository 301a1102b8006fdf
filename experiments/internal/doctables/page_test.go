// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/suite"
)

const testSuite = `suite: s
base: {window: {warmup: 5ms, measure: 20ms, cooldown: 5ms}}
matrix: {protocol: [pbft, xpaxos, rbft], clients: [1, 2]}
`

const testPage = `Before.

<!-- table
suite: s.yaml
where: {protocol: [pbft, xpaxos]}
by: [protocol]
columns:
  - {title: note}
  - {title: peak, metric: goodput, load: peak}
  - {title: light, metric: replicas, load: 1, decimals: 1}
  - {title: share, metric: replicas, where: {clients: 1}, to: {protocol: pbft}, percent: true}
-->

| protocol | note |
|---|---|
| XPaxos | handwritten |

After.
`

func writePage(t *testing.T, text string) {
	require.NoError(t, os.WriteFile("s.yaml", []byte(testSuite), 0o644))
	require.NoError(t, os.WriteFile("page.md", []byte(text), 0o644))
}

func TestRewriteFillsTablesAndSampleFindsStaleValues(t *testing.T) {
	t.Chdir(t.TempDir())
	writePage(t, testPage)
	require.NoError(t, rewriteTables(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"))
	text, tables, err := readPage("page.md")
	require.NoError(t, err)
	require.Regexp(t, `\| XPaxos \| 3 \| 1 \| handwritten \| ≥[\d,]+ \| 3.0 \| 75.0 \|\n\nAfter.\n$`, text)
	cells, err := os.ReadDir("results/s/cells")
	require.NoError(t, err)
	require.Len(t, cells, 4, "the table does not need RBFT")
	require.Empty(t, staleEntries(t, tables))

	writePage(t, strings.Replace(text, "| 3.0 |", "| 3.1 |", 1))
	_, tables, err = readPage("page.md")
	require.NoError(t, err)
	require.Equal(t, []string{`page.md:3: the table is stale: "light" of "XPaxos" is 3.0, but the page has "3.1"; ` +
		`run make tables TABLES='-rerun stale page.md'`}, staleEntries(t, tables))
}

func TestRewriteMarksShortWindows(t *testing.T) {
	t.Chdir(t.TempDir())
	writePage(t, `<!-- table
suite: s.yaml
by: [variant]
no_sizes: true
columns:
  - {title: size, metric: replicas, decimals: 0}
  - {title: ratio, metric: replicas, to: {variant: brief}, decimals: 0}
  - {title: peak, metric: replicas, load: peak, decimals: 0}
-->
`)
	require.NoError(t, os.WriteFile("s.yaml", []byte(`suite: s
base: {protocol: pbft, clients: 8, topology: 4g, window: {warmup: 1s, measure: 3s}}
matrix: {variant: {ample: {}, brief: {window.measure: 50ms}}}
`), 0o644))
	require.NoError(t, rewriteTables(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"))
	text, _, err := readPage("page.md")
	require.NoError(t, err)
	require.Contains(t, text, "| ample | 4 | 1 (short window) | 4 |")
	require.Contains(t, text, "| brief | 4 (short window) | 1 (short window) | undecided |")
}

func TestTablesOfAnOlderModelNeedALabel(t *testing.T) {
	t.Chdir(t.TempDir())
	old := strings.Replace(testPage, "suite:", "model: 2\nsuite:", 1)
	writePage(t, old)
	_, _, err := readPage("page.md")
	require.ErrorContains(t, err, `measured with "model version 2"`)
	writePage(t, old+"Measured with model version 2.\n")
	_, tables, err := readPage("page.md")
	require.NoError(t, err)
	require.Empty(t, tables)
}

func TestRewriteSummarisesClaims(t *testing.T) {
	t.Chdir(t.TempDir())
	writePage(t, `<!-- table
suite: s.yaml
where: {protocol: xpaxos}
by: [protocol]
columns:
  - {title: lowest, claims: [size]}
  - {title: range, claims: [size], range: true, percent: true, decimals: 0}
  - {title: inverse, claims: [size], inverse: true}
  - {by: f, claims: [size], range: true}
-->
`)
	require.NoError(t, os.WriteFile("s.yaml", []byte(strings.Replace(testSuite, "clients: [1, 2]", "f: [1, 2, 3]", 1)+`
claims:
  - id: size
    text: no protocol needs more replicas than PBFT
    check: {ratio: replicas, of: {run: ""}, to: {protocol: pbft}, for_each: [f], except: [{f: 3}], max: 1}
`), 0o644))
	r := &recorder{dir: "results", log: io.Discard}
	require.NoError(t, rewriteTables(t.Context(), r, "page.md"))
	text, tables, err := readPage("page.md")
	require.NoError(t, err)
	require.Contains(t, text, "| XPaxos | 3, 5 | 1, 2 | 0.714 | 71 to 75 | 1.40 | 0.750 | 0.714 | - |")

	lowest := tables[0].rows[0][3]
	require.Len(t, lowest.cells, 4)
	groups, err := r.measureCells(t.Context(), &suite.Suite{Name: "s"}, lowest.cells[1:])
	require.NoError(t, err)
	_, err = lowest.format(tables[0].suite, groups)
	require.ErrorIs(t, err, errUndecided, "one configuration has no result")
}

func TestRewriteRejectsWrongMarkers(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, x := range [][3]string{
		{"by:", "bye:", "page.md:6"},
		{"goodput", "godput", "unknown metric"},
		{"clients: 1", "clients: 3", "selects no cell"},
		{"load: 1, ", "", "several configurations"},
		{"title: note", "claims: [size]", `no claim "size"`},
		{"load: peak", "claims: [size]", "cannot be combined"},
		{"load: peak", "inverse: true", "needs claims"},
		{"-->", "", "lines of their own"},
	} {
		writePage(t, strings.Replace(testPage, x[0], x[1], 1))
		require.ErrorContains(t, rewriteTables(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"), x[2])
	}
}

func TestRewriteMarksEdgeAndGivesRanges(t *testing.T) {
	t.Chdir(t.TempDir())
	writePage(t, `<!-- table
suite: s.yaml
where: {protocol: pbft}
by: [protocol, options.edge]
columns: [{title: size, metric: replicas, load: peak, range: true, decimals: 0}]
-->
`)
	text := strings.Replace(testSuite, "clients: [1, 2]", "clients: [1], options.edge: [false, true], seed: [1, 2]", 1)
	require.NoError(t, os.WriteFile("s.yaml", []byte(text), 0o644))
	require.NoError(t, rewriteTables(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"))
	text, _, err := readPage("page.md")
	require.NoError(t, err)
	require.Contains(t, text, "| PBFT | 4 | 1 | 4 (4 to 4) |\n| PBFT (edge) | 4 | 1 | 4 (4 to 4) |")
}
