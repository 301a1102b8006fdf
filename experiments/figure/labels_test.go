// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// A mark's label avoids the data: it moves up if a line runs along the bottom.
func TestMarkLabelsAvoidLines(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	height := func(y float64) float64 {
		f := &Figure{Name: "x", Panels: []Panel{{
			X: Axis{Label: "Time (s)"}, Y: Axis{FromZero: true}, Marks: []Mark{{X: 3, Label: "back after 1 s"}},
			Series: []Series{{Name: "a", Line: true, Points: []Point{At(0, 100), At(1, y), At(9, y), At(10, 100)}}},
		}}}
		r, err := Render(f, style, nil, "svg")
		require.NoError(t, err)
		require.Len(t, r.layout.painters[0].texts, 1)
		return r.layout.painters[0].texts[0].y
	}
	require.Less(t, height(90), 0.1, "at the bottom")
	require.Greater(t, height(5), 0.15, "above the line")
}

// With many categories, the names are rotated and then shrunk so that they do not overlap.
func TestManyCategoriesAreLegible(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	for n, want := range map[int]float64{3: 0, 12: math.Pi / 4, 40: math.Pi / 2} {
		p := Panel{Y: Axis{FromZero: true}}
		s := Series{Name: "a"}
		for i := range n {
			p.Categories = append(p.Categories, fmt.Sprint("category ", i))
			s.Points = append(s.Points, At(float64(i), 1))
		}
		p.Series = []Series{s}
		r, err := Render(&Figure{Name: "x", Panels: []Panel{p}}, style, nil, "svg")
		require.NoError(t, err)
		label := r.layout.plots[0].X.Tick.Label
		require.InDelta(t, want, label.Rotation, 1e-9, "%d categories", n)
		area := r.Areas[0]
		require.LessOrEqual(t, float64(label.Font.Size), (area.X1-area.X0)/float64(n)*1.05)
	}
}
