// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/commute"
)

func TestTransactionCommutativity(t *testing.T) {
	scheme := auth.ModelledApp(1)
	sender := uint64(0)
	touches := func(p Payload) []commute.Touch {
		sender++
		op, err := Sign(scheme, Envelope{Chain: 7, Sender: sender, Nonce: 1}, p)
		require.NoError(t, err)
		return Touches(nil, op)
	}
	a, b, topic := ID{1}, ID{2}, Hash{3}
	for _, x := range []struct {
		p, q Payload
		both bool
	}{
		{&Transfer{To: 5, Amount: 1}, &Transfer{To: 5, Amount: 2}, true},
		{&BidCommit{Auction: a}, &BidCommit{Auction: a}, true},
		{&BidReveal{Auction: a}, &BidReveal{Auction: a}, true},
		{&BidReveal{Auction: a}, &AuctionClose{Auction: a}, false},
		{&BidReveal{Auction: a}, &AuctionClose{Auction: b}, true},
		{&BidOpen{Auction: a}, &BidOpen{Auction: a}, false},
		{&BidOpen{Auction: a}, &BidOpen{Auction: b}, true},
		{&ChannelClaim{Channel: a}, &ChannelSettle{Channel: a}, false},
		{&ChannelClaim{Channel: a}, &ChannelClaim{Channel: b}, true},
		{&AnchorReadings{Site: 1, Slot: 1}, &AnchorReadings{Site: 1, Slot: 2}, false},
		{&AnchorReadings{Site: 1, Slot: 1}, &AnchorReadings{Site: 2, Slot: 1}, true},
		{&ClockTick{}, &BidCommit{Auction: a}, false},
		{&ClockTick{}, &Transfer{To: 5}, true},
		{&AuctionBatchOpen{Devices: []ID{a, b}}, &DeviceCheckOut{Device: b}, false},
		{&AuctionBatchOpen{Devices: []ID{a}}, &DeviceCheckOut{Device: b}, true},
		{&TopicPut{Device: a, Topic: topic}, &AccessBuy{Topic: TopicID(7, a, topic)}, false},
		{&AccessBuy{Topic: a}, &AccessBuy{Topic: a}, true},
		{&ProviderOffer{Service: a}, &VerdictFinalize{Service: a}, false},
		{&AccountOpen{Key: Key{1}}, &AccountOpen{Key: Key{2}}, false}, // the order decides the account handles
		{&DeviceDescribe{Device: a}, &DeviceCheckIn{Device: a}, false},
		{&DeviceDescribe{Device: a}, &AuctionBatchOpen{Devices: []ID{a}}, false},
		{&DeviceDescribe{Device: a}, &ReadingAppend{Device: a}, true},
		{&AccountRekey{Account: 1 << 40, Key: Key{1}}, &AccountOpen{Key: Key{1}}, false},
		{&AccountRekey{Account: 1 << 40, Key: Key{1}}, &AccountRekey{Account: 1 << 41, Key: Key{2}}, true},
		// the later key wins
		{&AccountRekey{Account: 1 << 40, Key: Key{1}}, &AccountRekey{Account: 1 << 40, Key: Key{2}}, false},
		{&AccountRekey{Account: 1 << 40}, &ClockTick{}, false},
		{&RekeyObject{}, &ClockTick{}, false},
	} {
		require.Equal(t, x.both, commutes(touches(x.p), touches(x.q)), "%T and %T", x.p, x.q)
	}
	// A registrar's change to an account conflicts with the account's own transactions.
	seed := seedOf("anybody")
	rekey := func(account uint64) []commute.Touch {
		op, err := Sign(scheme, Envelope{Chain: 7, Sender: 100, Nonce: 1}, &AccountRekey{Account: account, Key: Key{1}}, Signer{Seed: seed})
		require.NoError(t, err)
		return Touches(nil, op)
	}
	object, err := Sign(scheme, Envelope{Chain: 7, Sender: 120, Nonce: 1}, &RekeyObject{Key{1}}, Signer{Seed: seed})
	require.NoError(t, err)
	require.False(t, commutes(rekey(120), Touches(nil, object)))
	require.True(t, commutes(rekey(121), Touches(nil, object)))
	require.Len(t, rekey(100), 3, "each key once")
	require.Empty(t, Touches(nil, []byte("short")))
	require.NotPanics(t, func() { Touches(nil, make([]byte, EnvelopeSize+1)) })
}

func commutes(p, q []commute.Touch) bool {
	for _, x := range p {
		for _, y := range q {
			if x.Key == y.Key && (x.Mode != y.Mode || x.Mode == commute.Exclusive) {
				return false
			}
		}
	}
	return true
}
