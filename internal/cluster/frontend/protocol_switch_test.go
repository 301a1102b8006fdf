// SPDX-License-Identifier: Apache-2.0

package frontend

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestFrontendCannotBlockThePollWithAProtocolSwitch(t *testing.T) {
	e := Endpoint{Kind: Portal, URL: hostilehttp.SwitchingServer(t)}
	require.NotEqual(t, Up, Poll(t.Context(), []Endpoint{e}, "")[0].State)
}
