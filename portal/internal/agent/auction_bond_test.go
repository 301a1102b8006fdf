// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestBondAuctionPassesTheWinOn(t *testing.T) {
	for _, rules := range []uint8{1, 5} {
		s, dir := newAuctionFixture(t, rules), t.TempDir()
		bid := func(account uint64, event string, a Auction) BidUpdate {
			a.Key, a.Bids = seedOf(account), filepath.Join(dir, string(rune('0'+account)))
			u, err := s.bidUntil(event, a)
			require.Equal(t, event, u.Event, err)
			return u
		}
		first := Auction{Devices: []market.ID{s.device}, Bid: 900, Bond: true, Commit: time.Hour, Reveal: time.Hour}
		require.EqualValues(t, 500, bid(2, "placed", first).Bond)
		bid(3, "placed", Auction{Devices: first.Devices, Bid: 700})
		s.setClock(2, 90*time.Minute)
		bid(2, "revealed", Auction{})
		bid(3, "revealed", Auction{})
		s.setClock(3, 3*time.Hour)
		s.setClock(4, 6*time.Hour)
		require.EqualValues(t, 700, bid(3, "won", Auction{}).Price)
		s.setClock(5, 100*time.Hour)
		require.EqualValues(t, 500, bid(2, "defaulted", Auction{}).Fine)
	}
}

func TestBidderRefusesAnUnsafeBond(t *testing.T) {
	b := bidder{config: &Auction{Bid: 10}, rules: auctionRules{minWindowMS: 50}}
	for want, a := range map[string]auction{"to pay": {Bond: 10, PayMS: 49}, "exceeds the bid": {Bond: 11, PayMS: 50}} {
		a.Phase, a.Mode = "commit", bondMode
		require.ErrorContains(t, b.checkAuction(&a, 0), want)
	}
}
