// SPDX-License-Identifier: Apache-2.0

package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestCoSignerCannotBeMadeThePayingSender(t *testing.T) {
	c, _ := startPortal(t, nil)
	first, err := c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	second, err := c.Account(t.Context(), seedOf(2))
	require.NoError(t, err)
	terms, w := &market.SiteOpen{Hub: 7, Site: 8, Backing: 900, Window: 1}, first.wallet
	for _, signer := range []uint64{first.Number, second.Number} {
		file, err := market.Sign(w.Scheme, market.Envelope{Chain: 7, Sender: second.Number, Nonce: 1, Fee: 100}, terms,
			market.Signer{Role: market.RoleAdmin, Account: signer, Seed: w.Seed})
		require.NoError(t, err)
		_, err = second.CoSign(t.Context(), terms, file)
		require.ErrorContains(t, err, "as the sender")
	}
	var file []byte
	for _, a := range []*Account{first, first, second, first, second} {
		file, err = a.CoSign(t.Context(), terms, file)
		require.NoError(t, err)
	}
}
