// SPDX-License-Identifier: Apache-2.0

package safecsv

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriterEscapesFormulasButNotNumbers(t *testing.T) {
	cases := map[string]string{
		"=1+1": "'=1+1", "+SUM(A1:A9)": "'+SUM(A1:A9)", "@SUM(1,2)": "'@SUM(1,2)", "-2+3": "'-2+3", " =1": "' =1",
		"\t=1": "\t'=1", "a;=1": "a;'=1", "a\n\"=1": "a\n'\"=1", "'=1": "''=1", "'-5": "''-5",
	}
	for _, same := range []string{"", "-", "-5", "+.5", "-1.5e-07", "+Inf", "-5\n", "n=4", "r-aliph", "'a'", `{"w":-1}`} {
		cases[same] = same
	}
	for cell, want := range cases {
		var b strings.Builder
		w := NewWriter(&b)
		require.NoError(t, w.Write([]string{"x", cell}))
		w.Flush()
		require.NoError(t, w.Error())
		rows, err := csv.NewReader(strings.NewReader(b.String() + "x," + Cell(cell))).ReadAll()
		require.NoError(t, err)
		require.Equal(t, [][]string{{"x", want}, {"x", want}}, rows)
	}
}

func TestUnescapeRestoresAllShortCells(t *testing.T) {
	var check func(string)
	check = func(cell string) {
		require.Equal(t, cell, Unescape(escape(cell)))
		if len(cell) < 5 {
			for _, c := range "'-=1; \t" {
				check(cell + string(c))
			}
		}
	}
	check("")
}
