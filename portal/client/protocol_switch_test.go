// SPDX-License-Identifier: Apache-2.0

package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestPortalCannotBlockTheClientWithAProtocolSwitch(t *testing.T) {
	err := New(hostilehttp.SwitchingServer(t).String()).Get(t.Context(), "/v1/status", new(any))
	require.ErrorContains(t, err, "not a portal response")
}
