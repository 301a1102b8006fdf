// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// unusedChainID and the next chain id belong to no ledger.
const unusedChainID = 1 << 20

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// sendArbitraryTx performs the action Administer. The values are valid, at a limit, or just beyond it.
func (a *actor) sendArbitraryTx() {
	if a.check.closedSite() != nil {
		return
	}
	l, r := a.site, a.random
	signer, peer := oneOf(r, l.Admin, l.Admin, l.Admin, l.Spare), oneOf(r, l.attackerView.Peers()...).Remote
	anyChain := oneOf(r, peer, peer, l.Chain, oneOf(r, a.check.all...).Chain, unusedChainID, 0)
	var p market.Payload
	switch r.IntN(8) {
	case 0, 1:
		p = a.drawSiteOpen(peer)
	case 2:
		p = &market.PeerFreeze{Peer: anyChain}
	case 3, 4:
		chain := oneOf(r, peer, peer, anyChain)
		all := federation.Unclaimed(&l.attackerView, chain)
		p = &market.UnclaimedPay{
			Peer: chain, To: oneOf(r, l.Admin.Account, l.Admin.Account, l.Spare.Account, oneOf(r, 0, ^uint64(0))),
			Amount: oneOf(r, r.Uint64N(2), all/2, all-all/4, all-1, all, all+1),
		}
	case 5: // unacknowledged payments count towards this limit
		p = &market.ParamSet{Key: market.OpenObjects, Value: 1 + r.Uint64N(4), EffectiveAt: l.finalState.Position() + 8}
	default: // an administrator keeps its money, because it must be able to pay for a backing
		signer = l.Spare
		all := l.balance(&signer) - uint64(signer.Fee)
		p = &market.RemoteTransfer{
			Chain: anyChain, Key: oneOf(r, a.check.all...).attackerView.Key,
			Amount: oneOf(r, 0, 1, 1, all/2, all, all+1, ^uint64(0)),
		}
	}
	a.signAndSubmit(l, signer, 1, p)
}

// drawSiteOpen returns terms with a peer that does not exist or is already registered. Wrong terms with any other
// ledger would be an administrator's mistake that stops the payments for good.
func (a *actor) drawSiteOpen(peer uint32) *market.SiteOpen {
	l, r := a.site, a.random
	if l.attackerView.Peer(federation.Pair{Local: l.Chain, Remote: peer}) == nil || r.IntN(3) > 0 {
		peer = unusedChainID + r.Uint32N(2)
	}
	supply := federation.Supply(&l.attackerView)
	t := &market.SiteOpen{
		Hub: peer, Site: l.Chain, Backing: oneOf(r, supply, supply, supply-1, supply+1),
		Window: oneOf[uint32](r, 1, 2, federation.MaxWindow, oneOf[uint32](r, 0, federation.MaxWindow+1)),
	}
	if isHub, swapsRole := l == a.hub, r.IntN(4) == 0; isHub != swapsRole {
		t.Hub, t.Site, t.Backing = l.Chain, peer, oneOf(r, 0, 1000, 1000, l.balance(&l.Admin)+1)
	}
	if r.IntN(8) == 0 { // name this ledger twice, or not at all
		t.Hub = oneOf(r, l.Chain, peer)
		t.Site = oneOf(r, t.Hub, unusedChainID+1)
	}
	return t
}
