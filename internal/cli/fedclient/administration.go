// SPDX-License-Identifier: Apache-2.0

package fedclient

import (
	"cmp"
	"context"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// verifiedLedger is a portal's status together with its verified identity.
type verifiedLedger struct {
	*fedapi.Federation
	identity *fedapi.Verified
}

// verifyPortalIdentity verifies a portal's identity against a fingerprint. For the administrator's own portal,
// fingerprint is nil, and the fingerprint that the portal reports is trusted.
func verifyPortalIdentity(ctx context.Context, c *client.Client, fingerprint *string) (l verifiedLedger, err error) {
	if l.Federation, err = Status(ctx, c); err != nil {
		return l, err
	}
	identity, err := Identity(ctx, c)
	if err != nil {
		return l, err
	}
	if l.identity, err = identity.Verify(*cmp.Or(fingerprint, &l.Fingerprint)); err != nil {
		return l, usageErrorf("%s: %w", c.URL(), err)
	}
	l.Chain = identity.Chain
	return l, nil
}

// checkHub returns an error unless l can act as the hub of a new site with the given chain id and backing.
func (l verifiedLedger) checkHub(site uint32, backing uint64) error {
	free := l.Supply
	for _, p := range l.Peers {
		free -= p.Backing
	}
	switch {
	case l.Chain == site:
		return usageErrorf("the hub and the site both have the chain id %d; check the addresses of the portals", site)
	case l.Role == fedapi.RoleSite:
		return usageErrorf("chain %d is a site, so it cannot be a hub", l.Chain)
	case l.Peer(site) != nil && !l.Peer(site).Frozen:
		return usageErrorf("chain %d is already open at this hub, and cannot be opened twice; "+
			"a further site needs a genesis with its own chain id", site)
	case l.Peer(site) != nil:
		return usageErrorf("the hub has frozen chain %d, and a chain id cannot be opened twice; "+
			"restoring a backup gives a ledger a new id", site)
	case backing > free:
		return usageErrorf("the site has %d tokens, but the hub has only %d left to back them", backing, free)
	}
	return nil
}

// JoinTerms returns the transaction with which a site joins a hub. The site's ledger must execute the transaction
// before the hub's ledger does. The site's ledger accepts the transaction only if the backing equals the site's money
// supply, so the site's certified state then proves that supply to the hub.
func JoinTerms(
	ctx context.Context, sitePortal, hubPortal *client.Client, hubFingerprint string,
) (*market.SiteOpen, error) {
	site, err := verifyPortalIdentity(ctx, sitePortal, nil)
	if err != nil {
		return nil, err
	}
	hub, err := verifyPortalIdentity(ctx, hubPortal, &hubFingerprint)
	switch {
	case err != nil:
		return nil, err
	case site.Role == fedapi.RoleHub:
		return nil, usageErrorf("chain %d is a hub, so it cannot be a site; --portal must name the site's portal",
			site.Chain)
	case site.Hub() != nil:
		return nil, usageErrorf("this site has already joined the hub %d", site.Hub().Chain)
	case site.Peer(hub.Chain) != nil:
		return nil, usageErrorf("this site has frozen the hub %d; restore the site from a new backup to join it again",
			hub.Chain)
	}
	return siteOpenTx(federation.Terms{
		Hub: hub.identity.Current, Site: site.identity.Current, Backing: site.Supply, Window: federation.MaxWindow,
	}), hub.checkHub(site.Chain, site.Supply)
}

// OpenTerms returns the transaction with which a hub registers a new site. It takes the terms from x, which proves that
// the site has agreed to them.
func OpenTerms(
	ctx context.Context, hubPortal *client.Client, x *fedapi.LedgerIdentity, fingerprint string,
) (*market.SiteOpen, error) {
	site, err := x.Verify(fingerprint)
	if err != nil {
		return nil, usageErrorf("%w", err)
	}
	if site.Hub == nil || site.Hub.Frozen {
		return nil,
			usageErrorf("chain %d has not joined a hub; its administrators run edgebft portal federation join first",
				x.Chain)
	}
	hub, err := verifyPortalIdentity(ctx, hubPortal, nil)
	switch t := site.Hub.Terms; {
	case err != nil:
		return nil, err
	case t.Hub.Chain != hub.Chain:
		return nil, usageErrorf("the site has joined chain %d, but --portal serves chain %d", t.Hub.Chain, hub.Chain)
	case !hub.identity.Had(t.Hub) || !site.Had(t.Site):
		return nil, usageErrorf("the terms of chain %d name the wrong validators, so no payment could be proven",
			x.Chain)
	default:
		return siteOpenTx(t), hub.checkHub(x.Chain, t.Backing)
	}
}

func siteOpenTx(t federation.Terms) *market.SiteOpen {
	return &market.SiteOpen{
		Hub: t.Hub.Chain, HubEpoch: t.Hub.Epoch, HubValidators: t.Hub.Validators,
		Site: t.Site.Chain, SiteEpoch: t.Site.Epoch, SiteValidators: t.Site.Validators,
		Backing: t.Backing, Window: t.Window,
	}
}

// CheckSponsor returns an error unless the sender of a hub's SiteOpen transaction can pay the collateral (backing) for
// the site.
func CheckSponsor(ctx context.Context, c *client.Client, x *market.Tx, backing uint64) error {
	a, err := fetchAccount(ctx, c, x.Sender)
	if err == nil && !a.canPay(backing, x.Fee) {
		return usageErrorf("the first signer pays the backing of %d tokens and %d in fees, but account %d has %d; "+
			"transfer the rest to it first", backing, x.Fee, x.Sender, a.Balance)
	}
	return err
}

// CheckFreeze returns the peer with the given chain id, or an error if that peer is unknown or already frozen.
func CheckFreeze(ctx context.Context, c *client.Client, peer uint32) (*fedapi.Peer, error) {
	rows, err := fetchPeerEntries(ctx, c, peer)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(rows, func(p fedapi.Peer) bool { return !p.Frozen }); i >= 0 {
		return &rows[i], nil
	}
	return nil, usageErrorf("chain %d is already frozen", peer)
}

// CheckPayout returns an error if the ledger would reject a payout.
func CheckPayout(ctx context.Context, c *client.Client, p *market.UnclaimedPay) error {
	rows, err := fetchPeerEntries(ctx, c, p.Peer)
	if err != nil {
		return err
	}
	var unclaimed uint64
	for _, row := range rows {
		unclaimed += row.Unclaimed
	}
	if p.Amount > unclaimed {
		return usageErrorf("cannot pay out %d tokens: chain %d has %d unclaimed", p.Amount, p.Peer, unclaimed)
	}
	_, err = fetchAccount(ctx, c, p.To)
	return err
}
