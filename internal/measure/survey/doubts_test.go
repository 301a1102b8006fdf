// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDoubtsNameTheWorstProbeAndNoise(t *testing.T) {
	compared := []Comparison{
		{Probe: "a", Measured: 1, Simulated: 1},
		{Probe: "b", Measured: 1, Simulated: 2},
		{Probe: "c", Measured: 1, Simulated: 9},
	}
	require.Empty(t, Doubts([]Board{{profileCopied: true}}, compared[:1]))
	require.Equal(t, []string{`the simulator is off by +800 % for "c"`, "CPU times varied by more than 25 %"},
		Doubts([]Board{{}, {noisy: true}}, compared))
}
