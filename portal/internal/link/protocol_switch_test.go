// SPDX-License-Identifier: Apache-2.0

package link

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestFollowerCannotBlockThePortalWithAProtocolSwitch(t *testing.T) {
	u := &uplink{url: hostilehttp.SwitchingServer(t)}
	_, err := u.call(t.Context(), http.MethodGet, "/", nil)
	require.ErrorContains(t, err, "status 101")
}
