// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// A restored hub that reopens a site and freezes it has unclaimed money for that site under two of its own chain ids.
func TestPayoutDrawsOnAllChainIDsOfARestoredHub(t *testing.T) {
	for _, first := range []uint64{1, initialFunds, initialFunds + 1, 2 * initialFunds} {
		old, site, other := newFederation(t, 8)
		hub := old.restoreFromBackup(4)
		site.mustSubmit(admin, &market.PeerFreeze{Peer: old.Chain()})
		openSite(hub, site, 8)
		hub.mustSubmit(admin, &market.PeerFreeze{Peer: site.Chain()})

		rest := 2*initialFunds - first
		hub.mustSubmit(admin, &market.UnclaimedPay{Peer: site.Chain(), To: user, Amount: first})
		require.Equal(t, rest, federation.Unclaimed(hub.Federation(), site.Chain()))
		require.NoError(t, market.Check(hub.State))
		require.Equal(t, market.ErrFunds, hub.submit(admin, &market.UnclaimedPay{Peer: site.Chain(), To: user, Amount: rest + 1}))
		require.EqualValues(t, initialFunds, federation.Unclaimed(hub.Federation(), other.Chain()))
	}
}
