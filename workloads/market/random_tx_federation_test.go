// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/app/federation"

// remoteChain returns a random chain id, which usually belongs to a peer that is not frozen.
func (c *txGenerator) remoteChain() uint32 {
	k := pickPreferred(c, c.s.peers, func(p *federation.Peer) bool { return !p.Frozen })
	return uint32(c.pickBiased(uint64(k.Remote), kitChain+c.uint64N(12)))
}

// draftFederationTx drafts a transaction of a federation. The first accepted SiteOpen makes the ledger a hub or a site.
func (c *txGenerator) draftFederationTx() (uint64, Payload, []Signer) {
	admin := c.pickBiased(accountNamed("admin1"), accountNamed("admin2"), c.trader())
	second := []Signer{{RoleAdmin, accountNamed("admin3"), c.privateSeed(accountNamed("admin3"))}}
	switch n := c.intN(20); {
	case n < 4 || len(c.s.index.peers) == 0:
		peer, window := kitChain+uint32(c.intN(40)), uint32(c.intN(6))
		if c.intN(2) == 0 {
			return admin, siteTerms(kitChain, peer, c.amount(), window), second
		}
		return admin, siteTerms(peer, kitChain, c.pickBiased(federation.Supply(c.s.Federation()), 1), window), second
	case n == 4:
		return admin, &PeerFreeze{c.remoteChain()}, second
	case n < 7:
		k := pickPreferred(c, c.s.peers, func(p *federation.Peer) bool { return p.Unclaimed > 0 })
		return admin, &UnclaimedPay{k.Remote, c.pickBiased(c.anyAccount(), 999), c.uint64N(100)}, second
	}
	return c.trader(), &RemoteTransfer{Chain: c.remoteChain(), Amount: c.amount()}, nil
}

// randomRelayedOp returns a random UPDATE or DELIVER operation from a peer ledger, or nil. The peer's simulated
// validators sign any content.
func (c *txGenerator) randomRelayedOp() []byte {
	k := federation.Pair{Local: kitChain, Remote: c.remoteChain()}
	p := c.s.peers.get(k)
	if p == nil {
		return nil
	}
	if c.intN(8) == 0 {
		return clusterOf(k.Remote, p.Epoch+c.uint64N(3)).Update(k, p.Epoch).Encode()
	}
	packets := make([]federation.Packet, c.intN(4))
	for i := range packets {
		x, account := &packets[i], c.pickBiased(c.anyAccount(), 999)
		a, _ := c.s.Account(account)
		*x = federation.Packet{
			Kind: federation.Payment, From: k.Remote, Account: account, To: kitChain, Key: a.Key, Amount: c.uint64N(100),
		}
		if p.IsSite(k) && c.intN(3) == 0 {
			x.To = c.remoteChain()
		}
		if c.intN(3) == 0 {
			x.Kind, x.From, x.To = federation.ReturnUnknownKey, x.To, x.From
		}
	}
	acks := c.pickBiased(p.Out.Count, p.Acked, p.Out.Count+1)
	return clusterOf(k.Remote, p.Epoch).Forge(k, p, acks, packets...).Encode()
}
