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

func TestBrokerDropsAReplacedDeviceKey(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		user, live := fmt.Sprintf("%x", s.plug), feed.Topic(s.plug, feed.Live)
		old, reader := s.loginAsDevice(), s.login(fmt.Sprint(buyer), s.buy(buyer, seal.Secret{1}))
		require.True(t, reader.subscribe(live))
		s.send(owner, &market.DeviceRekey{Device: s.plug, Key: scheme.Public(seedOf(99))},
			market.Signer{Role: market.RoleDevice, Seed: seedOf(99)})
		s.syncRights()
		old.Publish(live, 0, false, "false")
		<-old.connectionLost
		_, err := s.dial(user, s.devicePassword(0, hourMS))
		require.Error(t, err)
		s.login(user, s.devicePassword(99, hourMS)).publish(live, "7")
		reader.requireMessage("sensor/live 7")
	})
}

func TestPasswordsAreBoundToTheAddress(t *testing.T) {
	const address = "mqtt://127.0.0.1:1"
	s := newFixture(t, []func(*Config){func(c *Config) { c.Access.Address = address }})
	s.buy(buyer, seal.Secret{1})
	own, err := seal.AccountSecret(seedOf(buyer))
	require.NoError(t, err)
	key := s.access.Key.PublicKey()
	for bound, want := range map[string]bool{address: true, "": true, address + "0": false} {
		secret, err := feed.AccountPassword(own, key, chain, buyer, bound)
		require.NoError(t, err)
		_, err = s.access.Login(fmt.Sprint(buyer), secret.Password())
		require.Equal(t, want, err == nil, "password for %q", bound)
		pass := feed.NewBoundPass(scheme, seedOf(0), chain, s.plug, [32]byte(key.Bytes()), bound, hourMS)
		_, err = s.access.Login(fmt.Sprintf("%x", s.plug), pass.Password())
		require.Equal(t, want, err == nil, "pass for %q", bound)
	}
}
