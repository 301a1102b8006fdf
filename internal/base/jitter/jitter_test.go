// SPDX-License-Identifier: Apache-2.0

package jitter

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
)

// In the limit of a very high message rate, each message waits for all earlier messages. Many paths are sampled, so
// that the error measures the bias of the process and not the noise of one path.
func TestQuantilesSurviveInOrderDelivery(t *testing.T) {
	for _, name := range []string{"lan", "wifi-good", "wifi-busy", "4g", "nb-iot", "wan", "ec2"} {
		top, err := topology.Load(name)
		require.NoError(t, err)
		path := top.Paths[0][len(top.Places)-1]
		process, random := New(path.Jitter), rand.New(rand.NewPCG(1, 2))
		var alone, inOrder []int64
		for range 100_000 {
			key, now := random.Uint64(), path.Quantile(1_000_000)
			delay := path.Delay(process.Quantile(key, now))
			alone = append(alone, delay)
			for age := path.Floor / 100; age < now; age += age / 5 {
				delay = max(delay, path.Delay(process.Quantile(key, now-age))-age)
			}
			inOrder = append(inOrder, delay)
		}
		slices.Sort(alone)
		slices.Sort(inOrder)
		for _, ppm := range []int64{500_000, 900_000, 990_000} {
			want := path.Quantile(ppm)
			t.Logf("%s, quantile %d ppm: %.3f of the declared delay", name, ppm, float64(inOrder[ppm/10])/float64(want))
			require.InEpsilon(t, want, alone[ppm/10], 0.04, name)
			require.InEpsilon(t, want, inOrder[ppm/10], 0.08, name)
		}
	}
}
