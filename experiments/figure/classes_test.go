// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

// Classes are stacked with the most variable one on top. The totals row, classes without requests and an incomplete
// last bin are omitted.
func TestStackOfClasses(t *testing.T) {
	var rows []result.LoadRow
	for second := range 11 {
		rows = append(rows,
			result.LoadRow{Second: second, Committed: 99},
			result.LoadRow{Second: second, Class: "burst", Committed: int64(second / 5 * 10)},
			result.LoadRow{Second: second, Class: "calm", Committed: 2},
			result.LoadRow{Second: second, Class: "unsent"})
	}
	p := stackClasses(rows, 0, 11, 5, 1)
	require.Len(t, p.Series, 2)
	require.Equal(t, "calm", p.Series[0].Name)
	require.Len(t, p.Series[1].Points, 2)
	top := p.Series[1].Points[1]
	require.Equal(t, []float64{7.5, 2, 12}, []float64{top.X, top.YLo, top.YHi})
	require.Empty(t, stackClasses(rows, 11, 11, 1, 1).Series)
}
