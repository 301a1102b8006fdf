// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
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

func TestOpenRejectsInvalidTerms(t *testing.T) {
	hub, site, _ := newFederation(t, 8)
	late := newLedger(t, 4, 0, newModelledRing(4))
	site.mustSubmit(admin, &market.PeerFreeze{Peer: hub.Chain()})
	for name, c := range map[string]struct {
		at     *ledger
		change func(*market.SiteOpen)
		want   market.Code
	}{
		"its own hub":        {late, func(o *market.SiteOpen) { o.Hub = o.Site }, market.ErrPeerTerms},
		"other ledgers":      {late, func(o *market.SiteOpen) { o.Site = 9 }, market.ErrPeerTerms},
		"no window":          {late, func(o *market.SiteOpen) { o.Window = 0 }, market.ErrPeerTerms},
		"window too large":   {late, func(o *market.SiteOpen) { o.Window = federation.MaxWindow + 1 }, market.ErrPeerTerms},
		"backing too small":  {late, func(o *market.SiteOpen) { o.Backing-- }, market.ErrPeerTerms},
		"hub becomes a site": {hub, func(o *market.SiteOpen) { o.Hub, o.Site = o.Site, o.Hub }, market.ErrPeerExists},
		"site becomes a hub": {site, func(o *market.SiteOpen) { o.Hub, o.Backing = site.Chain(), 0 }, market.ErrPeerExists},
	} {
		terms := siteOpenTx(hub, late, 8)
		c.change(terms)
		require.Equal(t, c.want, c.at.submit(admin, terms), name)
	}
}
