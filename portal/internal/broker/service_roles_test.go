// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Accounts that provide and audit services; the last auditor is of the first provider's organisation.
const (
	first = iota + 21
	second
	watch
	friend
	idle
)

var parties = []market.GenesisAccount{
	{ID: first, Roles: market.Provider, FreeStake: 1000, Org: 21},
	{ID: second, Roles: market.Provider, FreeStake: 1000, Org: 22},
	{ID: watch, Roles: market.Auditor, Org: 23},
	{ID: friend, Roles: market.Auditor, Org: 21},
	{ID: idle, Roles: market.Provider, Org: 25},
}

// try publishes what the broker may drop.
func (v *visitor) try(topic, text string) {
	v.Helper()
	v.Publish(topic, 0, false, text).Wait()
	v.settled()
}

// Who provides the readings of a device publishes them while it is its turn, and who audits that reads them.
func TestPartiesOfAService(t *testing.T) {
	s := open(t, nil)
	s.tick(1000)
	post := func(client uint64, mechanism market.Mechanism) {
		s.send(client, &market.ServicePost{
			SpecHash: feed.Want(s.plug), UptimeBps: 9900, PriceMax: 10, EpochMS: 1000, Epochs: 2, Mechanism: mechanism, Budget: 20,
		})
	}
	login := func(account uint64) (*visitor, error) {
		return s.dial(feed.Party(account, s.plug), s.pass(account, hour))
	}
	none := func(accounts ...uint64) {
		t.Helper()
		for _, account := range accounts {
			_, err := login(account)
			require.Error(t, err, "account %d", account)
		}
	}
	none(first, second, watch, friend, idle, 99)
	post(other, market.Uptime) // whose device it is not
	var foreign market.ID
	s.Ledger.View(func(v *ledger.View) { foreign = v.Services[0] })
	s.send(first, &market.ProviderOffer{Service: foreign, Price: 10, TTLEpochs: 2})
	none(first, watch)
	post(owner, market.Uptime)
	var service market.ID
	s.Ledger.View(func(v *ledger.View) { service = v.Posted[owner][0] })
	s.send(first, &market.ProviderOffer{Service: service, Price: 5, TTLEpochs: 1})
	s.send(second, &market.ProviderOffer{Service: service, Price: 10, TTLEpochs: 2})
	none(idle, 99)
	_, err := s.dial(feed.Party(first, s.plug), s.pass(second, hour))
	require.Error(t, err, "a pass of somebody else")

	live, minute, raw := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute), feed.Topic(s.plug, "sensor/raw")
	connect := func(account uint64) *visitor {
		v, err := login(account)
		require.NoError(t, err)
		return v
	}
	// A broker that does not ask at every message is told the same.
	rights := func(account uint64) Rights {
		return s.access.Rights(Session{Account: account, Device: s.plug, Key: scheme.Public(seedOf(account))})
	}
	require.Equal(t, Rights{}, rights(second))
	require.Equal(t, Rights{Read: []string{live}}, rights(watch))
	one, two, eye := connect(first), connect(second), connect(watch)
	require.True(t, eye.subscribe(live))
	require.False(t, eye.subscribe(raw))
	require.False(t, two.subscribe(live), "nobody reads for the promise to provide")
	two.try(live, "too early")
	s.tick(2000) // the first epoch begins
	none(friend)
	two.try(live, "not its turn")
	require.Equal(t, Rights{Read: []string{live}, Publish: []string{live, minute}}, rights(first))
	one.try(raw, "not asked for")
	one.publish(live, "1")
	eye.hears("sensor/live 1")
	free := s.login("", "")
	require.True(t, free.subscribe(minute))
	one.publish(minute, "2")
	free.hears("sensor/1m 2")

	s.tick(3000) // the offer of the first one has ended
	one.try(live, "over")
	two.publish(live, "3")
	eye.hears("sensor/live 3")
	s.send(watch, &market.UptimeReport{Service: service, Epoch: 0, UpMS: 1000, TotalMS: 1000})
	s.tick(4000)
	s.send(watch, &market.UptimeReport{Service: service, Epoch: 1, UpMS: 1000, TotalMS: 1000})
	none(second, watch)
	two.try(live, "the service is over")
	require.Empty(t, eye.heard)
}

// Who offers to provide readings waits at a Mosquitto, too, and begins as soon as it is its turn.
func TestProvidersWaitAtAMosquitto(t *testing.T) {
	s := open(t, []func(*Config){through(installed(t))})
	s.tick(1000)
	s.send(owner, &market.ServicePost{SpecHash: feed.Want(s.plug), UptimeBps: 9900, PriceMax: 10, EpochMS: 1000, Epochs: 2, Mechanism: market.Uptime, Budget: 20})
	var service market.ID
	s.Ledger.View(func(v *ledger.View) { service = v.Posted[owner][0] })
	s.send(first, &market.ProviderOffer{Service: service, Price: 5, TTLEpochs: 2})
	one, err := s.dial(feed.Party(first, s.plug), s.pass(first, hour))
	require.NoError(t, err)
	live := feed.Topic(s.plug, feed.Live)
	require.False(t, one.subscribe(live), "it is not its turn")
	s.tick(2000)
	require.True(t, one.subscribe(live))
	one.try(live, "1")
	require.True(t, one.IsConnectionOpen())
	one.hears("sensor/live 1")
}

// A device, its owner and a party of its service are three at a Mosquitto, even with one key.
func TestNamesAtAMosquitto(t *testing.T) {
	device, key := market.ID{1}, market.Key{2}
	other := key
	other[9]++
	names := make(map[string]bool)
	for _, s := range []Session{{Device: device, Key: key}, {Device: device, Key: other}, {Account: 3, Device: device, Key: key}, {Account: 4, Device: device, Key: key}} {
		names[nameOf(s)] = true
	}
	require.Len(t, names, 4)
}
