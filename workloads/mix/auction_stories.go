// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// With Config.Stories, auction sessions follow a repeating cycle. A cycle has one batch request, one auction whose
// winner does not pay, and several plain auctions.
const (
	lotsPerBatch            = 4
	plainAuctionsPerCycle   = 5
	auctionsPerCycle        = lotsPerBatch + 1 + plainAuctionsPerCycle
	auctionSessionsPerCycle = 2 + plainAuctionsPerCycle
)

// startAuctionStory starts a batch request, an unpaid auction or a plain auction, whichever is next in the cycle.
func (g *Generator) startAuctionStory() bool {
	switch g.indexInCycle(int(g.stats.Sessions[Auction]%auctionSessionsPerCycle), auctionSessionsPerCycle) {
	case 0:
		return g.startUnpaidAuction()
	case auctionSessionsPerCycle / 2:
		return g.startBatchRequest()
	}
	return g.startAuction()
}

// startUnpaidAuction opens an auction in bond mode whose winner does not pay, so that the runner-up gets the access
// key.
func (g *Generator) startUnpaidAuction() bool {
	s := g.newAuction()
	if s == nil {
		return false
	}
	s.mode, s.winnerDefaults = market.Bond, true
	g.schedule(0, s, s.owner, stepAuctionOpen, 0)
	return true
}

// batchRequest is a buyer's transaction that opens several auctions (lots) at once. The buyer bids in each lot, and all
// bidders lock their full bids.
type batchRequest struct{ lots []*auction }

func (g *Generator) startBatchRequest() bool {
	buyer := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if buyer < 0 {
		return false
	}
	s := new(batchRequest)
	for range lotsPerBatch {
		if lot := g.newAuction(); lot != nil {
			lot.buyer = g.account(g.shard.users, buyer)
			s.lots = append(s.lots, lot)
		}
	}
	if len(s.lots) == 0 {
		return false
	}
	slices.SortFunc(s.lots, func(a, b *auction) int {
		return bytes.Compare(g.devices[a.deviceIndex].id[:], g.devices[b.deviceIndex].id[:])
	})
	g.schedule(0, s, s.lots[0].buyer, stepAuctionOpen, 0)
	return true
}

func (s *batchRequest) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	// The buyer sends one transaction at a time, so stagger the lots within their shared commit and reveal windows.
	spacing := 2 * g.measuredLatency.meanMicros / 1000
	if g.cfg.isSteady() {
		spacing = g.cfg.stepMS()
	}
	g.unsentBids += len(s.lots) * g.cfg.Bidders
	commitUntil := g.clockMS() + g.measuredLatency.meanMicros/1000 + int64(len(s.lots)-1)*spacing + g.deliveryTimeMS(g.unsentBids)
	var revealUntil int64
	for i, lot := range s.lots {
		lot.bidDelayMS = int64(i) * spacing
		lot.revealFrom = g.auctionPacer.reserveTime(g, Auction, g.whenLedgerPasses(commitUntil)) + lot.bidDelayMS
		revealUntil = max(revealUntil, lot.revealFrom+g.deliveryTimeMS(len(s.lots)*g.cfg.Bidders))
	}
	p := &market.AuctionBatchOpen{
		Kind: market.FirstPrice, Mode: market.Full, MaxPrice: floorPrice, Term: g.cfg.accessTermMS(),
		CommitUntil: uint64(commitUntil), RevealUntil: uint64(revealUntil),
	}
	for _, lot := range s.lots {
		device, buyer := g.devices[lot.deviceIndex].id, &lot.buyer.wallet
		lot.id = market.AuctionID(buyer.Chain, device, buyer.Account, buyer.Nonce+1)
		lot.commitUntil, lot.revealUntil = commitUntil, revealUntil
		p.Devices = append(p.Devices, device)
	}
	return p, nil
}

func (s *batchRequest) onResult(g *Generator, _ *job, code market.Code, result []byte) {
	codes := market.BatchCodes(result)
	for i, lot := range s.lots {
		ok := code == market.OK && i < len(codes) && codes[i] == market.OK
		if lot.onOpened(g, ok); ok {
			g.confirmEvent(batchRequested)
		}
	}
}
