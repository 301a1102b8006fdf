// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
)

func TestSchedulesDrawEdge(t *testing.T) {
	c := simCatalog()
	c.Registry = catalog.WithMistakes()
	for _, x := range []struct {
		protocol string
		fixed    []string
		min, max int
	}{
		{"rbft", nil, 10, 40},
		{"chain", nil, 10, 40},
		{"rbft", []string{"edge=false"}, 0, 0},
		{"rbft", []string{"edge=true"}, 100, 100},
		{"jolteon", nil, 0, 0},
		{catalog.Mistakes()[0].Name, nil, 0, 0},
	} {
		sp, err := NewSpace(c, x.protocol)
		require.NoError(t, err)
		for _, option := range x.fixed {
			require.NoError(t, sp.Fix(option))
		}
		on := 0
		for seed := range int64(100) {
			if sp.Draw(seed).Scenario.Edge() {
				on++
			}
		}
		require.True(t, x.min <= on && on <= x.max, "%v: %d schedules", x, on)
	}
}
