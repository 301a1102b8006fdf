// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/federation"

// remoteChain is mostly the chain id of an unfrozen peer.
func (c *txGenerator) remoteChain() uint32 {
	k := live(c, c.s.peers, func(p *federation.Peer) bool { return !p.Frozen })
	return uint32(c.mostly(uint64(k.Remote), kitChain+c.u(12)))
}

// federationStep drafts a transaction of a federation. The first accepted SiteOpen makes the ledger a hub or a site.
func (c *txGenerator) federationStep() (uint64, Payload, []Signer) {
	admin := c.mostly(accountNamed("admin1"), accountNamed("admin2"), c.trader())
	second := []Signer{{RoleAdmin, accountNamed("admin3"), c.secret(accountNamed("admin3"))}}
	switch n := c.n(20); {
	case n < 4 || len(c.s.index.peers) == 0:
		peer, window := kitChain+uint32(c.n(40)), uint32(c.n(6))
		if c.n(2) == 0 {
			return admin, siteTerms(kitChain, peer, c.amount(), window), second
		}
		return admin, siteTerms(peer, kitChain, c.mostly(federation.Supply(c.s.Federation()), 1), window), second
	case n == 4:
		return admin, &PeerFreeze{c.remoteChain()}, second
	case n < 7:
		k := live(c, c.s.peers, func(p *federation.Peer) bool { return p.Unclaimed > 0 })
		return admin, &UnclaimedPay{k.Remote, c.mostly(c.acc(), 999), c.u(100)}, second
	}
	return c.trader(), &RemoteTransfer{Chain: c.remoteChain(), Amount: c.amount()}, nil
}

// relayed returns an UPDATE or a DELIVER of a peer whose validators sign anything, or nil.
func (c *txGenerator) relayed() []byte {
	k := federation.Pair{Local: kitChain, Remote: c.remoteChain()}
	p := c.s.peers.get(k)
	if p == nil {
		return nil
	}
	if c.n(8) == 0 {
		return clusterOf(k.Remote, p.Epoch+c.u(3)).Update(k, p.Epoch).Encode()
	}
	packets := make([]federation.Packet, c.n(4))
	for i := range packets {
		x, account := &packets[i], c.mostly(c.acc(), 999)
		a, _ := c.s.Account(account)
		*x = federation.Packet{
			Kind: federation.Payment, From: k.Remote, Account: account, To: kitChain, Key: a.Key, Amount: c.u(100),
		}
		if p.IsSite(k) && c.n(3) == 0 {
			x.To = c.remoteChain()
		}
		if c.n(3) == 0 {
			x.Kind, x.From, x.To = federation.ReturnUnknownKey, x.To, x.From
		}
	}
	acks := c.mostly(p.Out.Count, p.Acked, p.Out.Count+1)
	return clusterOf(k.Remote, p.Epoch).Forge(k, p, acks, packets...).Encode()
}
