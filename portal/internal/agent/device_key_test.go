// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func (f *channelFixture) rekey(sender, key byte, device market.ID) error {
	h := AccountHolder{User{f.device.Portal, [32]byte{sender}}}
	return h.RekeyDevice(f.t.Context(), device, func() ([32]byte, error) { return [32]byte{key}, nil })
}

func TestChannelContinuesWithAReplacedKey(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	id, c := f.id(), f.open(100)
	f.buy(c, 3)
	require.ErrorContains(t, f.rekey(2, 9, id), "use the owner's key")
	require.ErrorContains(t, f.rekey(3, 9, market.ID{1}), "does not exist")
	require.ErrorContains(t, f.rekey(3, 2, id), "name a new file")
	require.ErrorContains(t, f.rekey(3, 1, id), "generate a new key")
	for range 2 {
		require.NoError(t, f.rekey(3, 9, id))
	}
	_, err := c.Last(t.Context())
	require.ErrorContains(t, err, "not connected")
	f.stop()
	_, err = newSeller(t.Context(), &f.device)
	require.ErrorContains(t, err, "has replaced the key")
	f.device.Key = [32]byte{9}
	f.start()
	f.buy(c, 6)
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, []uint64{3, 6}, []uint64{c.Owner, c.Paid})

	old := newChannelFixture(t, func(g *market.Genesis) { g.Rules = 5 })
	require.ErrorContains(t, old.rekey(3, 9, id), "needs rules version 6")
}

func TestChannelEndsWithTheSaleOfItsDevice(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	c := f.open(100)
	f.buy(c, 3)
	var d struct{ Head hash }
	require.NoError(t, getWithRetry(t.Context(), f.seller.client, fmt.Sprintf("/v1/devices/%x", f.id()), &d))
	_, err := f.seller.owner.Send(t.Context(), &market.OwnershipTransfer{Device: f.id(), PrevLink: market.Hash(d.Head), To: 4},
		market.Signer{Role: market.RoleCounterparty, Account: 4, Seed: [32]byte{4}})
	require.NoError(t, err)
	f.stop()
	f.device.Owner = &[32]byte{4}
	f.start()
	_, err = c.Pay(t.Context())
	require.ErrorContains(t, err, "former owner")
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, []any{"settling", uint64(3)}, []any{c.State, c.Claimed})

	require.NoError(t, f.seller.claimDueChannels(t.Context(), time.Now()))
	var device struct{ Nonce string }
	require.NoError(t, getWithRetry(t.Context(), f.seller.client, "/v1/accounts/2", &device))
	require.Equal(t, "1", device.Nonce, "the device claims once")
	claims := ChannelClaims{User: User{f.device.Portal, [32]byte{3}}, Promises: f.device.Promises}
	require.NoError(t, claims.Run(t.Context()))
	require.Equal(t, "closed 3", f.outcome(c))
}

// A payer's request to close a channel can coincide with the device's periodic claims.
func TestConcurrentClaimsPayOneFee(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	c := f.open(100)
	f.buy(c, 3)
	f.seller.mu.Lock()
	promise := f.seller.channels[c.ID].Promise
	f.seller.mu.Unlock()
	var claims errgroup.Group
	for range 8 {
		claims.Go(func() error { return f.seller.claim(t.Context(), promise) })
	}
	require.NoError(t, claims.Wait())
	var owner struct{ Nonce string }
	require.NoError(t, getWithRetry(t.Context(), f.seller.client, "/v1/accounts/3", &owner))
	require.Equal(t, "1", owner.Nonce)
}

func TestResumedChannelKeepsTheOpeningPrice(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	id := f.open(100).ID
	f.stop()
	f.device.ReadingPrice = 100
	f.start()
	f.seller.offerReading(1)
	found, err := f.payer.Channel(t.Context(), id)
	require.NoError(t, err)
	listed, err := f.payer.Channels(t.Context())
	require.NoError(t, err)
	for _, c := range []*client.Channel{found, listed[0]} {
		_, err = c.Pay(t.Context())
		require.ErrorContains(t, err, "costs 100, above the limit of 3")
	}
}
