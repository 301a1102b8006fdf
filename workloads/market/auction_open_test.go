// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// Every kind of auction has a maximum duration, so it cannot block a device forever.
func TestLatestEnd(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"), withDevice("d2"), withParam(AuctionMS, 1000), withParam(Cascade, 3))
	k.advanceTo(10)
	const latest = 1010
	p := AuctionOpen{Device: k.deviceID("d1"), Mode: Full, Reserve: 1000, Bond: 500, CommitUntil: 100}
	for _, x := range []struct {
		kind  AuctionKind
		mode  AuctionMode
		until uint64
		pay   uint32
	}{
		{FirstPrice, Full, latest, math.MaxUint32}, // full mode has no payment window
		{SecondPrice, Full, latest, 0},
		{English, Full, latest, 0}, // the limit includes all extensions by late bids
		{FirstPrice, Bond, latest - 300, 100},
	} {
		p.Kind, p.Mode, p.RevealUntil, p.PayMS = x.kind, x.mode, x.until+1, x.pay
		late := p
		k.mustReject(ErrLateEnd, "bob", &late)
		k.mustReject(ErrLateEnd, "bob", &AuctionBatchOpen{Kind: p.Kind, Mode: p.Mode, MaxPrice: 1000, CommitUntil: 100, RevealUntil: p.RevealUntil, PayMS: p.PayMS, Devices: []ID{p.Device}})
		p.RevealUntil--
		good := p
		k.mustSend("bob", &good)
		k.mustSend("alice", &DeviceCheckOut{p.Device})
		k.mustSend("alice", &DeviceCheckIn{Device: p.Device, MinPrice: 1000})
	}
	p.RevealUntil = math.MaxUint64
	k.mustReject(ErrLateEnd, "bob", &p)
	k.checkReplay()
}

// The owner can check a device out during an auction that has no bids.
func TestCheckOutCancelsAuctionWithoutBids(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"), withDevice("d2"))
	d1, d2 := k.deviceID("d1"), k.deviceID("d2")
	open := func(d ID, kind AuctionKind) ID {
		k.mustSend("bob", &AuctionOpen{Device: d, Kind: kind, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200})
		return k.resultID()
	}
	sealed, english := open(d1, SecondPrice), open(d2, English)
	require.Equal(t, uint32(2), k.account("bob").Open)
	k.mustReject(ErrNotOwner, "carol", &DeviceCheckOut{d1})
	k.mustSend("alice", &DeviceCheckOut{d1})
	require.Equal(t, PhaseCancelled, k.s.PhaseOf(sealed))
	require.Equal(t, uint32(1), k.account("bob").Open)
	k.mustReject(ErrPhase, "carol", &BidCommit{sealed, fill32(1), 1000})
	device, _ := k.s.Device(d1)
	k.mustSend("alice", &OwnershipTransfer{d1, device.Head, accountNamed("carol"), 5, 0},
		k.signer("carol", RoleCounterparty))

	k.mustSend("carol", &BidOpen{english, 1000})
	k.mustReject(ErrBusy, "alice", &DeviceCheckOut{d2})
	k.advanceTo(200)
	k.mustSend("alice", &KeyDeliver{Auction: english, SealedKey: make([]byte, SealedSize)})
	k.mustSend("alice", &DeviceCheckOut{d2})
	k.checkReplay()
}

// The owner sets the maximum term and the hourly price.
func TestTermAndPriceOfTheOwner(t *testing.T) {
	const month = 30 * dayMS
	k := newV2Kit(t, withDevice("d1"), withDevice("d2"))
	d1, d2 := k.deviceID("d1"), k.deviceID("d2")
	try := func(want Code, term, reserve uint64) {
		t.Helper()
		require.Equal(t, want, k.do("bob", &AuctionOpen{Device: d1, Kind: FirstPrice, Mode: Full, Reserve: reserve, Term: term, CommitUntil: 100, RevealUntil: 200}))
		if want == OK {
			a, _ := k.s.Auction(k.resultID())
			require.Equal(t, reserve, a.Reserve)
			if term != 0 {
				require.Equal(t, term, a.Term)
			} else {
				require.NotZero(t, a.Term)
			}
			k.mustSend("alice", &DeviceCheckOut{d1})
		}
	}
	offer := func(minPrice, hourly, term uint64) {
		k.mustSend("alice", &DeviceCheckIn{d1, 0, minPrice, hourly, term, 0})
	}
	try(ErrTerm, 100*365*dayMS, 1000)
	try(ErrTerm, month+1, 1000)
	try(OK, month, 1000) // GrantTerm applies, because the owner set no term
	offer(1000, 0, dayMS)
	try(ErrTerm, dayMS+1, 1000)
	try(ErrReserve, dayMS, 999)
	try(OK, dayMS, 1000)
	offer(1000, 500, dayMS)
	try(ErrReserve, dayMS, 24*500-1)
	try(OK, dayMS, 24*500)
	offer(1000, 500, dayMS)
	try(ErrReserve, 0, 24*500-1) // term 0 selects the maximum
	try(OK, 0, 24*500)
	offer(1000, 500, dayMS)
	try(ErrReserve, 2*hourMS+1, 1000) // the price is rounded up
	try(OK, 2*hourMS+1, 1001)
	offer(1000, 500, dayMS)
	try(OK, 1, 1000)
	offer(0, math.MaxUint64, math.MaxUint64)
	try(ErrReserve, math.MaxUint64, math.MaxUint64-1)

	offer(1000, 500, dayMS)
	ids := []ID{d1, d2}
	slices.SortFunc(ids, compareID)
	batch := &AuctionBatchOpen{Kind: FirstPrice, Mode: Full, MaxPrice: 11_999, Term: dayMS, CommitUntil: 100, RevealUntil: 200, Devices: ids}
	k.mustSend("bob", batch)
	codes := map[ID]Code{d1: ErrReserve, d2: OK}
	require.Equal(t, []Code{codes[ids[0]], codes[ids[1]]}, BatchCodes(k.lastResult))
	batch.Term++
	k.mustSend("bob", batch)
	codes = map[ID]Code{d1: ErrTerm, d2: ErrAuctionLive}
	require.Equal(t, []Code{codes[ids[0]], codes[ids[1]]}, BatchCodes(k.lastResult))
	batch.Term, batch.MaxPrice = 0, 12_000
	k.mustSend("bob", batch)
	a, _ := k.s.Auction(AuctionID(kitChain, d1, accountNamed("bob"), k.account("bob").Nonce))
	require.Equal(t, uint64(12_000), a.Reserve)
	require.Equal(t, uint64(dayMS), a.Term)
	k.checkReplay()
}

func TestMulDivUp(t *testing.T) {
	for _, c := range [][4]uint64{
		{0, 5, 3, 0},
		{1, 1, 3, 1},
		{3, 1, 3, 1},
		{4, 1, 3, 2},
		{1 << 40, 1 << 40, 1 << 20, 1 << 60},
		{math.MaxUint64, math.MaxUint64, 1, math.MaxUint64},
		{math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64},
	} {
		require.Equal(t, c[3], arith.MulDivUp(c[0], c[1], c[2]), "%v", c)
	}
}

// An abandoned bid has a cost in every mode.
func TestMinimumBond(t *testing.T) {
	k := newV2Kit(t, withDevice("d1"), withDevice("d2"))
	d1 := k.deviceID("d1")
	open := AuctionOpen{Device: d1, Kind: FirstPrice, Mode: Bond, Reserve: 5000, Bond: 499, CommitUntil: 100, RevealUntil: 200}
	low := open
	k.mustReject(ErrEscrow, "bob", &low)
	batch := &AuctionBatchOpen{Kind: FirstPrice, Mode: Bond, MaxPrice: 5000, Bond: 99, CommitUntil: 100, RevealUntil: 200, Devices: []ID{d1}}
	k.mustSend("bob", batch)
	require.Equal(t, []Code{ErrEscrow}, BatchCodes(k.lastResult))
	batch.Bond++ // a tenth of the floor price
	k.mustSend("bob", batch)
	require.Equal(t, []Code{OK}, BatchCodes(k.lastResult))
	k.mustSend("alice", &DeviceCheckOut{d1})
	k.mustSend("alice", &DeviceCheckIn{Device: d1})
	open.Bond++
	k.mustSend("bob", &open)
	k.checkReplay()
}
