// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestLinkDistrustsRetiredKeysAndRequestsABlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheme := auth.ModelledApp(1)
		state, err := ledger.New(&market.Genesis{
			Chain: 9, Replicas: []uint64{1}, Accounts: []market.GenesisAccount{{ID: 1, Key: scheme.Public([32]byte{1})}},
		}, scheme)
		require.NoError(t, err)
		cfg := follow.Config{Ledger: new(follow.Ledger)}
		cfg.Founding = &epoch.Record{Epoch: 1}
		l := &Link{
			ledger: state, follower: follow.New(cfg), stopCtx: t.Context(), confirmationWake: make(chan struct{}, 1),
		}
		trusted := func() bool { return state.IfTrusted(func() {}) }

		l.beforeStateChange(&smr.Certificate{Applied: 1, Epoch: 1})
		l.onFreshness(follow.Freshness{Unconfirmed: errors.New("the signers have retired")})
		require.True(t, trusted(), "the state was confirmed when it was applied")
		l.beforeStateChange(&smr.Certificate{Applied: 2})
		require.False(t, trusted())

		queries := 0
		l.invoke = func(context.Context, []byte) ([]byte, error) {
			if queries++; queries == 1 {
				return nil, errors.New("no quorum")
			}
			l.onFreshness(follow.Freshness{})
			return nil, nil
		}
		go l.requestBlocks()
		require.NoError(t, state.WhenTrusted(t.Context(), func() {}))

		require.Error(t, state.Apply(new(smr.Certificate), nil))
		l.onFreshness(follow.Freshness{})
		require.False(t, trusted(), "the state has diverged")
	})
}
