// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

func TestSearchClients(t *testing.T) {
	for name, c := range map[string]struct {
		goodput func(clients int) int
		loads   []int
		peak    int
		flat    bool
	}{
		"sharp knee":     {func(n int) int { return min(10*n, 5000) }, []int{8, 32, 128, 512, 2048, 1024, 256}, 512, true},
		"gradual knee":   {func(n int) int { return 3000 * n / (n + 100) }, []int{8, 32, 128, 512, 256, 1024, 2048}, 2048, true},
		"collapse":       {func(n int) int { return min(10*n, 40960/n) }, []int{8, 32, 128, 64, 16, 4}, 64, true},
		"flat at once":   {func(int) int { return 50 }, []int{8, 32, 16, 4, 2, 1}, 8, true},
		"never usable":   {func(int) int { return 0 }, []int{8, 16, 32}, 0, false},
		"unusable top":   {func(n int) int { return n * min(128/n, 1) }, []int{8, 32, 128, 512, 256, 1024, 2048, 64, 16, 4}, 128, false},
		"noisy at first": {func(n int) int { return min(n/32*320, 5000) }, []int{8, 16, 32, 128, 512, 2048, 1024, 256}, 512, true},
		"never a limit":  {func(n int) int { return n }, []int{8, 32, 128, 512, 2048, 8192, 32768, 16384}, 32768, false},
	} {
		t.Run(name, func(t *testing.T) {
			var loads []int
			found, err := searchClientCount(func(clients int, _ result.Fixed) (result.Fixed, error) {
				loads = append(loads, clients)
				return result.Fixed(c.goodput(clients)), nil
			})
			require.NoError(t, err)
			require.Equal(t, c.loads, loads)
			require.Equal(t, c.peak, found.peakClientCount)
			require.Equal(t, c.flat, found.reachedPlateau)
		})
	}
}

func TestSearchContinuesAfterLuckyShortWindow(t *testing.T) {
	var confirmed []int
	found, err := searchAndConfirmPeak(func(clients int, _ result.Fixed, confirm bool) (result.Fixed, bool, error) {
		if confirm {
			confirmed = append(confirmed, clients)
		} else if clients == 512 {
			return 7500, true, nil
		}
		return result.Fixed(min(10*clients, 7000)), clients <= 512, nil
	})
	require.NoError(t, err)
	require.Equal(t, []int{512}, confirmed)
	require.EqualValues(t, 7000, found.goodputByClientCount[found.peakClientCount])
	require.True(t, found.reachedPlateau)
}
