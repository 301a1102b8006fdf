// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Each purchase extends the grant by a day, so no timer is ever due.
func TestExtendingAGrantLeavesFewTimers(t *testing.T) {
	scheme := auth.ModelledApp(1)
	buyer := market.Wallet{Scheme: scheme, Chain: 1, Account: 1, Seed: [32]byte{1}}
	device := market.DeviceID(market.Key{2})
	l, v := newLedgerAndValidators(t, &market.Genesis{
		Chain: 1, Rules: market.MaxRules(), Replicas: []uint64{1},
		Accounts: []market.GenesisAccount{{ID: 1, Key: scheme.Public(buyer.Seed)}},
		Models:   []market.GenesisModel{{Model: market.Model{OEM: 1}}},
		Devices:  []market.GenesisDevice{{Key: market.Key{2}, Owner: 1}},
		Topics:   []market.GenesisTopic{{Device: device, Topic: market.Topic{Kind: market.Live, UnitMS: 86_400_000}}},
	}, scheme)
	topic := market.TopicID(1, device, market.Hash{})
	for range 3 * minTimersToCompact {
		op, err := buyer.Tx(&market.AccessBuy{Topic: topic, Units: 1})
		require.NoError(t, err)
		require.NoError(t, l.Apply(v.certifyBlock(op)))
	}
	grant, _ := l.view.Grant(topic, 1)
	require.EqualValues(t, uint64(3*minTimersToCompact*86_400_000), grant.End)
	require.LessOrEqual(t, len(l.view.timers), minTimersToCompact)
	require.Contains(t, l.view.timers, timer{dueAt: grant.End, object: topic, consumer: 1})
}
