// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/stats"
)

func TestTableFitsTheTerminal(t *testing.T) {
	header, rows := []string{"name", "what it is"}, [][]string{
		{"pbft", "three-phase Byzantine agreement with MACs, batching, pipelining and a MAC-based view change"},
		{"größer", "short"},
	}
	for _, width := range []int{60, 80, 200} {
		var b bytes.Buffer
		require.NoError(t, WriteTable(&b, header, wrapLastColumn(header, rows, width)))
		for _, line := range strings.Split(b.String(), "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(strings.TrimRight(line, " ")), width, line)
		}
		require.Equal(t, strings.Fields(rows[0][1]), strings.Fields(strings.NewReplacer("pbft", "", "größer", "", "short", "", "name", "", "what it is", "", "─", "").Replace(b.String())), "no word is lost")
	}
	require.Equal(t, rows, wrapLastColumn(header, rows, 200))
}

func TestLongWordDoesNotWidenTheTable(t *testing.T) {
	hash := strings.Repeat("9b", 32)
	rows := [][]string{{"signatures, verifications per request", "0, 4.19"}, {"trace hash", hash}}
	var b bytes.Buffer
	require.NoError(t, writeFittedTable(&b, []string{"", "seed 1"}, rows, 80))
	for line := range strings.SplitSeq(b.String(), "\n") {
		require.LessOrEqual(t, utf8.RuneCountInString(line), 80, line)
	}
	require.Regexp(t, "trace hash  +"+hash+"\n", b.String())
}

func TestSummaryWrapsHeadersBeforeItOmitsColumns(t *testing.T) {
	table := stats.Section{Header: []string{"protocol"}, Rows: [][]string{{"Chain"}}}
	for range 6 {
		table.Header = append(table.Header, "Wired replicas, one portal")
		table.Rows[0] = append(table.Rows[0], "1,234")
	}
	text := strings.Join(tableLines(table, minTableLines), "\n")
	require.Equal(t, 6, strings.Count(text, "1,234"), text)
	require.Equal(t, 6, strings.Count(text, "portal"), text)
}
