// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestAccountPasswordNeedsRunningGrantAndCurrentKey(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s, user := open(), fmt.Sprint(buyer)
		password := func(key uint64) string {
			own, err := seal.AccountSecret(seedOf(key))
			require.NoError(t, err)
			secret, err := feed.AccountPassword(own, s.access.Key.PublicKey(), chain, buyer, "")
			require.NoError(t, err)
			return secret.Password()
		}
		accepted := func(password string) bool {
			_, err := s.access.Login(user, password)
			return err == nil
		}
		require.False(t, accepted(password(buyer)), "before the purchase")
		require.True(t, accepted(s.buy(buyer, seal.Secret{1})))
		require.False(t, accepted(password(otherAccount)))

		reader, live := s.login(user, password(buyer)), feed.Topic(s.plug, feed.Live)
		require.False(t, reader.subscribe(feed.Topic(market.ID{1}, feed.Live)))
		require.True(t, reader.subscribe(live))
		s.loginAsDevice().publish(live, "7")
		reader.requireMessage("sensor/live 7")

		s.send(buyer, &market.AccountRekey{Account: buyer, Key: scheme.Public(seedOf(99)), Scheme: market.SchemeEd25519},
			market.Signer{Role: market.RoleNewKey, Seed: seedOf(99)})
		require.False(t, accepted(password(buyer)), "the replaced key")
		require.True(t, accepted(password(99)))
		s.clock.Store(2 * hourMS)
		require.False(t, accepted(password(99)), "after expiry")
	})
}
