// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestChargerCannotBlockADriverWithAProtocolSwitch(t *testing.T) {
	require.ErrorContains(t, postStartToken(t.Context(), hostilehttp.SwitchingServer(t).String(), "00"), "returned 101")
}
