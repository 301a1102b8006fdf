// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func (f *channelFixture) accountHolder(key byte) *AccountHolder {
	return &AccountHolder{User{f.device.Portal, [32]byte{key}}}
}

func (f *channelFixture) signIn(key byte) *client.Account {
	a, err := client.New(f.device.Portal).Account(f.t.Context(), [32]byte{key})
	require.NoError(f.t, err)
	return a
}

func TestReplacedDeviceKeySettlesItsChannels(t *testing.T) {
	t.Parallel()
	f, ctx := newChannelFixture(t, func(g *market.Genesis) {
		g.Params = []market.GenesisParam{{Key: market.MinimumFee, Value: 1}}
		g.Accounts[1].Balance = 601
	}), t.Context()
	f.stop()
	c, err := f.signIn(2).OpenChannel(ctx, client.ReadingOffer{Payee: 1, SettleMS: math.MaxUint64}, 600)
	require.NoError(t, err)
	list, err := f.accountHolder(9).SettleReplacedChannels(ctx)
	require.NoError(t, err, "a device needs no account")
	require.Empty(t, list)

	require.NoError(t, f.rekey(3, 9, f.id()))
	list, err = f.accountHolder(9).SettleReplacedChannels(ctx)
	require.ErrorContains(t, err, "fee")
	require.Zero(t, list[0].Until)
	f.send(&market.Transfer{To: 2, Amount: 1})
	for range 2 {
		list, err = f.accountHolder(9).SettleReplacedChannels(ctx)
		require.NoError(t, err)
		text, err := json.Marshal(list)
		require.NoError(t, err)
		require.Contains(t, string(text), `"payer":"2","recipient":"1","deposit":"600","until":`)
	}
	require.Equal(t, "settling 0", f.outcome(c))
	debt := market.SignPromise(auth.RealApp(), [32]byte{2}, 7, c.ID, 40)
	f.send(debt.Claim())
	require.Equal(t, "closed 40", f.outcome(c))
}

func TestPayerContinuesAfterEachKeyReplacement(t *testing.T) {
	t.Parallel()
	f, ctx := newChannelFixture(t), t.Context()
	old := f.open(100)
	for _, keys := range [][2]byte{{1, 8}, {8, 9}} {
		_, err := f.accountHolder(keys[0]).Rekey(ctx, [32]byte{keys[1]})
		require.NoError(t, err)
		f.payer = f.signIn(keys[1])
		next := f.open(100)
		_, err = f.payer.SettleReplacedChannels(ctx)
		require.NoError(t, err)
		require.NotContains(t, f.outcome(old), "open")
		f.buy(next, 3)
		old = next
	}
}
