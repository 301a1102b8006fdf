// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestUntrustedStateGrantsNoAccess(t *testing.T) {
	runOnBothBrokers(t, testUntrustedStateGrantsNoAccess)
}

func testUntrustedStateGrantsNoAccess(t *testing.T, open fixtureFactory) {
	done := make(chan struct{})
	close(done) // access checks then fail at once instead of waiting for a trusted state
	s := open(func(c *Config) { c.Access.Done = done })
	live := feed.Topic(s.plug, feed.Live)
	s.Ledger.Distrust()
	password := s.buy(buyer, seal.Secret{1})
	_, err := s.dial("4", password)
	require.Error(t, err)
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Public})
	s.syncRights()
	require.False(t, s.login("", "").subscribe(live))
	require.False(t, s.access.MayPublish(Session{Device: s.plug, Key: scheme.Public(seedOf(0))}, live))
	s.Ledger.Trust()
	require.True(t, s.login("4", password).subscribe(live))
}

func TestUntrustedStateLosesNoMessages(t *testing.T) {
	runOnBothBrokers(t, testUntrustedStateLosesNoMessages)
}

func testUntrustedStateLosesNoMessages(t *testing.T, open fixtureFactory) {
	s := open(func(c *Config) { c.Access.Done = t.Context().Done() })
	plug, live := s.loginAsDevice(), feed.Topic(s.plug, feed.Live)
	reader := s.login("4", s.buy(buyer, seal.Secret{1}))
	require.True(t, reader.subscribe(live))
	s.Ledger.Distrust()
	plug.Publish(live, 0, false, "1").Wait()
	s.tickTo(1000)
	require.Empty(t, reader.received)
	s.Ledger.Trust()
	reader.requireMessage("sensor/live 1")
	require.Empty(t, reader.connectionLost)
}
