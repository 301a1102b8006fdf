// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBottleneckIgnoresAFloodingReplica(t *testing.T) {
	v := simulate(t, `{protocol: rbft, topology: t1-site, clients: 1, window: {warmup: 300ms, measure: 300ms, cooldown: 0s},
		adversaries: [{nodes: [3], attack: worst-attack-1}]}`, Options{}).Result.Validity
	require.NotEqual(t, "uplink", v.Bottleneck)
	require.LessOrEqual(t, int(v.BottleneckPermille), 1000)
}
