// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestPeerCannotBlockAFetchWithAProtocolSwitch(t *testing.T) {
	_, err := new(Peers).get(t.Context(), hostilehttp.SwitchingServer(t), market.Hash{})
	require.ErrorContains(t, err, "status 101")
}
