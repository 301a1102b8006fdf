// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
	require.NoError(t, rewrite(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"))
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

func TestRewriteRejectsWrongMarkers(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, x := range [][3]string{
		{"by:", "bye:", "page.md:6"},
		{"goodput", "godput", "unknown metric"},
		{"clients: 1", "clients: 3", "selects no cell"},
		{"load: 1, ", "", "several configurations"},
		{"-->", "", "lines of their own"},
	} {
		writePage(t, strings.Replace(testPage, x[0], x[1], 1))
		require.ErrorContains(t, rewrite(t.Context(), &recorder{dir: "results", log: io.Discard}, "page.md"), x[2])
	}
}
