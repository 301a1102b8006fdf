// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// A maker's key is enough to register a device, but not to open its account. Enrol must then change nothing.
func TestEnrolWithoutTheRegistrarRoleRegistersNothing(t *testing.T) {
	skipIfShort(t)
	w := newTestMarket(t, nil)
	g := w.startPortal(0)
	maker, log := [32]byte(w.seeds["maker"]), slog.New(slog.DiscardHandler)
	device := Hardware{Key: [32]byte{1}, Maker: &maker, Owner: &maker}
	requireLookup := func(want int) {
		t.Helper()
		status, body := g.text(fmt.Sprintf("/v1/devices/%x", device.ID()))
		require.Equal(t, want, status, body)
	}

	_, err := device.Enrol(t.Context(), g.url, maker, log)
	require.ErrorContains(t, err, "lacks the role registrar")
	requireLookup(http.StatusNotFound)

	_, err = device.Enrol(t.Context(), g.url, w.seeds["registrar"], log)
	require.NoError(t, err)
	requireLookup(http.StatusOK)
}
