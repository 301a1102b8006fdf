// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

func (s *server) addAuctionRoutes() {
	registerGet(s, "auctions", "/v1/auctions", "List auctions by device, requester or phase", func(in *struct {
		Device    object `query:"device"`
		Requester number `query:"requester" doc:"Account that opened the auction."`
		Phase     string `query:"phase" enum:"commit,reveal,pay,awarded,delivered,cancelled,failed"`
		Objects
	},
	) (x page[auction], err error) {
		s.ledger.View(func(v *ledger.View) {
			var ids []market.ID
			switch {
			case in.Device != (object{}):
				ids = v.Auctions[market.ID(in.Device)]
			case in.Requester.Given:
				ids = v.Requested[in.Requester.Value]
			default:
				ids = candidateIDs(v.AllAuctions, in.Objects)
			}
			row := auctionReader(v)
			x = pageByID(v, ids, in.Objects, func(id market.ID) (auction, bool) {
				a, ok := row(id)
				return a, ok && (in.Phase == "" || in.Phase == plain.Name(a.Phase)) && (!in.Requester.Given || a.Requester == in.Requester.Value)
			})
		})
		return x, nil
	})
	registerGet(s, "auction", "/v1/auctions/{auction}", "An auction", func(in *struct {
		Auction object `path:"auction"`
		About
	},
	) (x auction, err error) {
		x.Auction = market.ID(in.Auction)
		x.AuctionRecord, x.recordMeta, err = readRecord(s, "auction", in.About, recordQuery[market.Auction]{
			market.QueryAuction,
			[]any{x.Auction},
			func(v *ledger.View) (market.Auction, bool) { return v.Auction(x.Auction) },
		})
		if err == nil { // the reveal phase is not stored in the record; it follows from the time
			s.ledger.View(func(v *ledger.View) {
				if x.Phase == market.PhaseCommit && x.Kind != market.English && v.Now() >= x.CommitUntil {
					x.Phase = market.PhaseReveal
				}
			})
		}
		return x, err
	})
	registerGet(s, "bids", "/v1/auctions/{auction}/bids", "List the bids of an auction", func(in *struct {
		Auction object `path:"auction"`
		Numbers
	},
	) (x page[bid], err error) {
		id := market.ID(in.Auction)
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Bidders[id], in.Numbers, func(bidder uint64) (b bid, ok bool) {
				b.Auction, b.Bidder = id, bidder
				b.BidRecord, ok = v.Bid(id, bidder)
				return b, ok
			})
		})
		return x, nil
	})
	registerGet(s, "bid", "/v1/auctions/{auction}/bids/{bidder}", "Get the bid of an account", func(in *struct {
		Auction object `path:"auction"`
		Bidder  number `path:"bidder"`
		About
	},
	) (x bid, err error) {
		x.Auction, x.Bidder = market.ID(in.Auction), in.Bidder.Value
		x.BidRecord, x.recordMeta, err = readRecord(s, "bid", in.About, recordQuery[market.Bid]{
			market.QueryBid,
			[]any{x.Auction, x.Bidder},
			func(v *ledger.View) (market.Bid, bool) { return v.Bid(x.Auction, x.Bidder) },
		})
		return x, err
	})
}
