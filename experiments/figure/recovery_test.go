// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoveryIgnoresNoiseOfArrivals(t *testing.T) {
	for want, perSecond := range map[float64][]float64{
		0: {100, 100, 100, 98, 104, 84, 101},
		6: {100, 100, 100, 0, 84, 230, 101},
	} {
		var line []Point
		for i, y := range perSecond {
			line = append(line, Point{X: float64(i) + 0.5, Y: y})
		}
		at, ok := recoveryTime(line, 3)
		require.Equal(t, want, at)
		require.Equal(t, want > 0, ok)
	}
}
