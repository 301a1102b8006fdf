// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestIdleDevicesEnlargeOnlyTheGenesis(t *testing.T) {
	cfg := Config{Weights: Weights{Register: 1}, Devices: 3, IdleDevices: 20}
	w, err := NewWorld(cfg, Cluster{Chain: 1, N: 4, F: 1}, auth.RealApp())
	require.NoError(t, err)
	require.Len(t, w.shards[0].devices, 3)
	require.Len(t, w.Genesis().Devices, 23)
	_, err = market.New(w.Genesis())
	require.NoError(t, err)
}
