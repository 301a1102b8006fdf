// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A long-running service retains only its latest verdicts. An ended service is pruned once the retention period is over
// and the last stake is unlocked. Before version 3 of the rules, neither is pruned.
func TestServicesArePruned(t *testing.T) {
	for _, rules := range []uint8{2, 3} {
		d := postService(testWithRules{t, rules}, ServicePost{Epochs: 80, MinStake: 100, SampleK: 10}, withParam(TRetain, 5000), withParam(TUnbond, 9000))
		d.offer(OK, "p1", 10, 200, 9000)
		for e := range uint32(80) {
			d.advanceTo(uint64(e+2) * 1000)
			d.reportSample(OK, e, 0)
			want := int(e) + 1
			if rules == 3 {
				want = min(want, verdictsKept)
			}
			require.Len(t, d.s.judgements.rows, want, "epoch %d", e)
		}
		require.Equal(t, ServiceEnded, d.service().State)
		d.advanceTo(81_000 + 8999)
		require.Len(t, d.s.services.rows, 1)
		d.advanceTo(81_000 + 9000)
		require.Empty(t, d.s.offers.rows)
		if rules == 3 {
			require.Empty(t, d.s.services.rows)
			require.Empty(t, d.s.judgements.rows)
		} else {
			require.Len(t, d.s.judgements.rows, 80)
		}
		require.NoError(t, Check(d.s))
	}
}

// Bids are pruned a day after their auction ends, and the auction after the retention period.
func TestBidsArePruned(t *testing.T) {
	a := newAuctionFixture(testWithRules{t, 3}, AuctionOpen{}, withParam(TRetain, 3*dayMS))
	a.commit(OK, "bob", 2000, 3000)
	a.commit(OK, "carol", 1500, 3000)
	a.advanceTo(100)
	a.reveal(OK, "bob", 2000)
	a.reveal(OK, "carol", 1500)
	a.advanceTo(200)
	a.mustSend("alice", &KeyDeliver{Auction: a.id, SealedKey: make([]byte, SealedSize)})
	a.advanceTo(199 + dayMS)
	require.Len(t, a.s.bids.rows, 2)
	a.advanceTo(200 + dayMS)
	require.Empty(t, a.s.bids.rows)
	require.Equal(t, accountNamed("bob"), a.s.auctions.get(a.id).Winner)
	require.NoError(t, Check(a.s))
	a.advanceTo(199 + 3*dayMS)
	require.Len(t, a.s.auctions.rows, 1)
	a.advanceTo(200 + 3*dayMS)
	require.Empty(t, a.s.auctions.rows)
}

// Anchors past the retention period are pruned when their site anchors again or its service is pruned, unless an
// epoch's verdict may still need them.
func TestAnchorsArePruned(t *testing.T) {
	d := postService(testWithRules{t, 3}, ServicePost{Epochs: 70, EpochMS: 1000, SampleK: 10}, withParam(TRetain, 2000))
	for slot := range uint64(100) {
		d.advanceTo(1 + slot)
		d.mustSend("gateway", &AnchorReadings{Site: 44, Slot: slot, SlotMS: 1})
	}
	d.offer(OK, "p1", 10, 200, 9000)
	site := ServiceSite(d.id)
	for e := range uint32(70) {
		d.advanceTo(uint64(e+1) * 1000)
		d.mustSend("p1", &AnchorReadings{Site: site, Slot: uint64(e), SlotMS: 1000, Count: 20})
		if e > 0 {
			d.reportSample(OK, e-1, 0)
		}
		require.Len(t, d.s.index.anchoredSlots[site], min(int(e)+1, verdictsKept+2), "epoch %d", e)
	}
	d.mustSend("gateway", &AnchorReadings{Site: 44, Slot: 100, SlotMS: 1})
	require.Len(t, d.s.index.anchoredSlots[44], 101-anchorPruneBatchSize)
	d.mustSend("gateway", &AnchorReadings{Site: 44, Slot: 101, SlotMS: 1})
	require.Len(t, d.s.index.anchoredSlots[44], 2)

	d.advanceTo(71_000)
	d.reportSample(OK, 69, 0)
	require.Equal(t, ServiceEnded, d.service().State)
	d.advanceTo(71_000 + dayMS)
	require.Len(t, d.s.index.anchoredSlots[site], 66-anchorPruneBatchSize)
	d.advanceTo(71_002 + dayMS)
	require.Empty(t, d.s.index.anchoredSlots[site])
	require.Empty(t, d.s.services.rows)
	require.Len(t, d.s.lastSlotBySite.rows, 1)
}
