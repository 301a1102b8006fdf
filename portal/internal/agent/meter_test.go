// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestMeterOffersOnlyWithCollateral(t *testing.T) {
	for _, c := range []struct {
		rules      uint8
		seller     uint64
		collateral []uint64
		logged     string
	}{
		{5, sellerAccount, []uint64{61}, "collateral is locked"},
		{5, poorAccount, nil, "balance=1 needed=61"},
		{4, poorAccount, []uint64{0}, ""},
	} {
		d := newTier2Fixture(t, c.rules)
		d.submit(buyerAccount, &market.SlotOpen{Market: 1, Slot: 7200, Gate: msPerHour, Cap: 40})
		var locked []uint64
		var log strings.Builder
		h := &household{
			log: slog.New(slog.NewTextHandler(&log, nil)), reportDeadlines: map[uint64]uint64{}, slotsWithCollateral: map[uint64]bool{},
		}
		h.Meter = &Meter{
			Portal: d.url, Hardware: Hardware{Key: seedOf(c.seller)}, Schedule: Schedule{Market: 1, Length: time.Hour},
			Profile: Fixed(1501, 0), OnTrade: func(x EnergyTrade) { locked = append(locked, x.Collateral) },
		}
		require.NoError(t, h.loadState(t.Context()))
		require.NoError(t, h.poll(t.Context()))
		require.Equal(t, c.collateral, locked)
		require.Equal(t, 1+len(locked), d.Sent())
		require.Contains(t, log.String(), c.logged)
	}
}

func TestSlotsRejectsAnotherOperatorsMarket(t *testing.T) {
	d := newTier2Fixture(t, 5)
	d.submit(buyerAccount, &market.SlotOpen{Market: 1, Slot: 1, Gate: msPerHour})
	s := Slots{User: *d.user(strangerAccount), Schedule: Schedule{Market: 1, Length: time.Hour}}
	require.ErrorContains(t, s.Run(t.Context()), "another operator")
}

func TestMeterKeepsTheFirstPriceBandAsItsLimit(t *testing.T) {
	d := newTier2Fixture(t, 5)
	var prices []uint32
	h := &household{
		log: loggerOrDiscard(nil), reportDeadlines: map[uint64]uint64{}, slotsWithCollateral: map[uint64]bool{},
	}
	h.Meter = &Meter{
		Portal: d.url, Hardware: Hardware{Key: seedOf(sellerAccount)}, Schedule: Schedule{Market: 1, Length: time.Hour},
		Profile: Fixed(-100, 0), OnTrade: func(x EnergyTrade) { prices = append(prices, x.Price) },
	}
	require.NoError(t, h.loadState(t.Context()))
	for i, band := range [][2]uint32{{0, 40}, {0, 4000}, {30, 40}, {10, 40}} {
		d.submit(buyerAccount, &market.SlotOpen{Market: 1, Slot: 7200 * uint64(i+1), Gate: msPerHour, Floor: band[0], Cap: band[1]})
		require.NoError(t, h.poll(t.Context()))
	}
	require.Equal(t, []uint32{20, 20}, prices)
}
