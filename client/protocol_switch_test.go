// SPDX-License-Identifier: Apache-2.0

package client

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestFollowerCannotBlockTheReaderWithAProtocolSwitch(t *testing.T) {
	r := &Reader{followerURL: hostilehttp.SwitchingServer(t).String()}
	_, err := r.fetch(t.Context(), http.MethodGet, "/", "")
	require.ErrorContains(t, err, "status 101")
}
