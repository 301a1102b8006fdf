// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// With pure noise, a two-sided 95 % interval accepts a winner in 2.5 % of the searches.
func TestSearchRarelyAcceptsNoise(t *testing.T) {
	const searches = 2000
	values := []int64{0, 1, 2}
	sp := space{{Tune: values}, {Tune: values}, {Tune: values}}
	rng, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range searches {
		noise := map[setting][]score{}
		out, err := search(sp, 0, func(settings []setting, first, end int) (scores [][]score, _ error) {
			for _, s := range settings {
				for len(noise[s]) < end {
					noise[s] = append(noise[s], score{utility: rng.NormFloat64()})
				}
				scores = append(scores, noise[s][first:end])
			}
			return scores, nil
		})
		require.NoError(t, err)
		if out.beatsDefault() {
			accepted++
		}
	}
	require.InDelta(t, 0.025, float64(accepted)/searches, 0.01)
}
