// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// The ledger must accept a service's uptime reports only in epoch order. That must also hold if an epoch had no
// provider, and was therefore settled ahead of an earlier epoch.
func TestUptimeIsReportedInOrder(t *testing.T) {
	const client, first, second, auditor = 10, 11, 12, 13
	scheme := auth.ModelledApp(1)
	seed := func(account uint64) [32]byte { return [32]byte{byte(account)} }
	g := &market.Genesis{Chain: 7, F: 1, AdminQuorum: 1, Replicas: []uint64{1, 2, 3, 4}, Params: []market.GenesisParam{{Key: market.FinalTenths, Value: 30}}}
	roles := map[uint64]uint16{first: market.Provider, second: market.Provider, auditor: market.Auditor}
	for _, id := range []uint64{1, 2, 3, 4, client, first, second, auditor} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: id, Key: scheme.Public(seed(id)), Balance: 1000, Roles: roles[id], Org: uint32(id)})
	}
	j, err := NewJudge(g)
	require.NoError(t, err)
	apply := func(op []byte, err error) []byte {
		require.NoError(t, err)
		result := j.Apply(op, func(c protocols.SigCheck) bool { return scheme.Verify(c.Key, c.Message, c.Signature) })
		require.NoError(t, j.Err())
		return result
	}
	do := func(acct uint64, p market.Payload) []byte {
		a, _ := j.Account(acct)
		return apply(market.Sign(scheme, market.Envelope{Chain: 7, Sender: acct, Nonce: a.Nonce + 1, ValidUntil: market.Forever}, p, market.Signer{Role: market.RoleSender, Account: acct, Seed: seed(acct)}))
	}
	at := func(ms uint64) {
		n := j.Clock().Tick + 1
		var reports []market.ClockReport
		for r := range uint16(3) {
			reports = append(reports, market.SignClock(scheme, seed(uint64(r)+1), 7, r, n, ms))
		}
		require.Equal(t, market.OK, market.CodeOf(apply(market.NewClockTick(7, n, reports))))
	}
	posted := do(client, &market.ServicePost{Mechanism: market.Uptime, PriceMax: 10, EpochMS: 1000, Epochs: 3, Budget: 30})
	require.Equal(t, market.OK, market.CodeOf(posted))
	id := market.ID(posted[2:])
	offer := func(acct uint64) {
		require.Equal(t, market.OK, market.CodeOf(do(acct, &market.ProviderOffer{Service: id, Price: 10, TTLEpochs: 1})))
	}
	report := func(epoch uint32) market.Code {
		return market.CodeOf(do(auditor, &market.UptimeReport{Service: id, Epoch: epoch, UpMS: 1000, TotalMS: 1000}))
	}
	offer(first) // for epoch 0 only
	at(1000)
	at(2000)
	offer(second) // epoch 1 has no provider
	at(3000)
	at(4000)
	require.Equal(t, market.ErrReportGap, report(2), "epoch 0 waits for its report")
	require.Equal(t, market.OK, report(0))
	require.Equal(t, market.OK, report(2))
	for _, acct := range []uint64{first, second} {
		a, _ := j.Account(acct)
		require.EqualValues(t, 1010, a.Balance)
	}
}
