// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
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
