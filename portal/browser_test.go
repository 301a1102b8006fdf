// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
)

// signIn opens a browser without stored state, and loads the key through the account page.
func (g *testPortal) signIn(t *testing.T, key [32]byte) *browser.Tab {
	t.Helper()
	tab := browser.NewTab(t, g.url)
	portaltest.Restore(tab, key)
	return tab
}

// requireSupplyConserved checks that balances, stakes and escrows add up to the supply of the genesis.
func (w *testMarket) requireSupplyConserved(g *testPortal) {
	w.t.Helper()
	var t struct {
		Supply, Balances, Stakes uint64 `json:",string"`
		Pots                     map[string]string
	}
	require.NoError(w.t, client.New(g.url).Get(context.Background(), "/v1/totals", &t))
	sum := t.Balances + t.Stakes
	for _, text := range t.Pots {
		v, err := strconv.ParseUint(text, 10, 64)
		require.NoError(w.t, err)
		sum += v
	}
	require.EqualValues(w.t, 1_000_000, sum)
	require.Equal(w.t, sum, t.Supply)
}
