// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestOpeningPricesAreStoredPerChannel(t *testing.T) {
	file := openingPricesFile(filepath.Join(t.TempDir(), "bob.prices"))
	get := func(channel byte) uint64 {
		price, err := file.get(market.ID{channel})
		require.NoError(t, err)
		return price
	}
	require.Zero(t, get(1))
	require.NoError(t, file.add(market.ID{1}, 20))
	require.NoError(t, file.add(market.ID{2}, 3))
	require.Equal(t, []uint64{20, 3, 0}, []uint64{get(1), get(2), get(3)})
}
