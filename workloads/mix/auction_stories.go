// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// With stories, a round of auctions has one batch request, one auction whose winner defaults, and plain auctions.
const (
	batchLots       = 4
	plainAuctions   = 5
	auctionsInRound = batchLots + 1 + plainAuctions
	sessionsInRound = 2 + plainAuctions
)

// startAuctionStory opens the next session of the round.
func (g *Generator) startAuctionStory() bool {
	switch g.turn(int(g.stats.Sessions[Auction]%sessionsInRound), sessionsInRound) {
	case 0:
		return g.startDefault()
	case sessionsInRound / 2:
		return g.startRequest()
	}
	return g.startAuction()
}

// startDefault opens an auction in bond mode whose winner does not pay, so that the runner-up gets the key.
func (g *Generator) startDefault() bool {
	s := g.newAuction()
	if s == nil {
		return false
	}
	s.mode, s.defaults = market.Bond, true
	g.after(0, s, s.owner, stepAuctionOpen, 0)
	return true
}

// request is a buyer's batch request. It opens auctions with full deposits, in each of which the buyer bids.
type request struct{ lots []*auction }

func (g *Generator) startRequest() bool {
	buyer := g.free(g.c.users, g.uniform(g.c.users.n))
	if buyer < 0 {
		return false
	}
	s := new(request)
	for range batchLots {
		if lot := g.newAuction(); lot != nil {
			lot.buyer = g.account(g.c.users, buyer)
			s.lots = append(s.lots, lot)
		}
	}
	if len(s.lots) == 0 {
		return false
	}
	slices.SortFunc(s.lots, func(a, b *auction) int {
		return bytes.Compare(g.devices[a.device].id[:], g.devices[b.device].id[:])
	})
	g.after(0, s, s.lots[0].buyer, stepAuctionOpen, 0)
	return true
}

func (s *request) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	// The buyer sends one transaction at a time, so the lots take turns within their common windows.
	spacing := 2 * g.measured.mean / 1000
	if g.cfg.steady() {
		spacing = g.cfg.stepMS()
	}
	g.unsentBids += len(s.lots) * g.cfg.Bidders
	commitUntil := g.clock() + g.measured.mean/1000 + int64(len(s.lots)-1)*spacing + g.allowance(g.unsentBids)
	var revealUntil int64
	for i, lot := range s.lots {
		lot.bidDelay = int64(i) * spacing
		lot.revealFrom = g.auctions.book(g, Auction, g.reached(commitUntil)) + lot.bidDelay
		revealUntil = max(revealUntil, lot.revealFrom+g.allowance(len(s.lots)*g.cfg.Bidders))
	}
	p := &market.AuctionBatchOpen{
		Kind: market.FirstPrice, Mode: market.Full, MaxPrice: floorPrice, Term: g.cfg.term(),
		CommitUntil: uint64(commitUntil), RevealUntil: uint64(revealUntil),
	}
	for _, lot := range s.lots {
		device, buyer := g.devices[lot.device].id, &lot.buyer.w
		lot.id = market.AuctionID(buyer.Chain, device, buyer.Account, buyer.Nonce+1)
		lot.commitUntil, lot.revealUntil = commitUntil, revealUntil
		p.Devices = append(p.Devices, device)
	}
	return p, nil
}

func (s *request) result(g *Generator, _ *job, code market.Code, result []byte) {
	codes := market.BatchCodes(result)
	for i, lot := range s.lots {
		ok := code == market.OK && i < len(codes) && codes[i] == market.OK
		if lot.opened(g, ok); ok {
			g.confirm(batchRequested)
		}
	}
}
