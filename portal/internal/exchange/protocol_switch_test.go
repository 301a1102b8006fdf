// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestHubCannotBlockTheUplinkWithAProtocolSwitch(t *testing.T) {
	_, err := newHubPortal(hostilehttp.SwitchingServer(t), nil).call(t.Context(), new(relayer.Request))
	require.ErrorContains(t, err, "status 101")
}
