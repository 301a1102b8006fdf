// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Accounts that provide and audit services. affiliatedAuditor belongs to firstProvider's organisation.
const (
	firstProvider = iota + 21
	secondProvider
	neutralAuditor
	affiliatedAuditor
	idleProvider
)

var parties = []market.GenesisAccount{
	{ID: firstProvider, Roles: market.Provider, FreeStake: 1000, Org: 21},
	{ID: secondProvider, Roles: market.Provider, FreeStake: 1000, Org: 22},
	{ID: neutralAuditor, Roles: market.Auditor, Org: 23},
	{ID: affiliatedAuditor, Roles: market.Auditor, Org: 21},
	{ID: idleProvider, Roles: market.Provider, Org: 25},
}

// tryPublish publishes a message that the broker may drop.
func (v *testClient) tryPublish(topic, text string) {
	v.Helper()
	v.Publish(topic, 0, false, text).Wait()
	v.flush()
}

// A provider can publish a device's readings while it is active, and an auditor can read them.
func TestPartiesOfAService(t *testing.T) {
	s := newFixture(t, nil)
	s.tickTo(1000)
	post := func(client uint64, mechanism market.Mechanism) {
		s.send(client, &market.ServicePost{
			SpecHash: feed.Want(s.plug), UptimeBps: 9900, PriceMax: 10, EpochMS: 1000, Epochs: 2, Mechanism: mechanism, Budget: 20,
		})
	}
	login := func(account uint64) (*testClient, error) {
		return s.dial(feed.Party(account, s.plug), s.devicePassword(account, hourMS))
	}
	requireRejected := func(accounts ...uint64) {
		t.Helper()
		for _, account := range accounts {
			_, err := login(account)
			require.Error(t, err, "account %d", account)
		}
	}
	requireRejected(firstProvider, secondProvider, neutralAuditor, affiliatedAuditor, idleProvider, 99)
	post(otherAccount, market.Uptime) // this account does not own the device
	var foreign market.ID
	s.Ledger.View(func(v *ledger.View) { foreign = v.Services[0] })
	s.send(firstProvider, &market.ProviderOffer{Service: foreign, Price: 10, TTLEpochs: 2})
	requireRejected(firstProvider, neutralAuditor)
	post(owner, market.Uptime)
	var service market.ID
	s.Ledger.View(func(v *ledger.View) { service = v.Posted[owner][0] })
	s.send(firstProvider, &market.ProviderOffer{Service: service, Price: 5, TTLEpochs: 1})
	s.send(secondProvider, &market.ProviderOffer{Service: service, Price: 10, TTLEpochs: 2})
	requireRejected(idleProvider, 99)
	_, err := s.dial(feed.Party(firstProvider, s.plug), s.devicePassword(secondProvider, hourMS))
	require.Error(t, err, "the pass of another account")

	live, minute, raw := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute), feed.Topic(s.plug, "sensor/raw")
	connect := func(account uint64) *testClient {
		v, err := login(account)
		require.NoError(t, err)
		return v
	}
	// Rights, which Mosquitto uses, agrees with the checks for each message.
	rights := func(account uint64) Rights {
		return s.access.Rights(Session{Account: account, Device: s.plug, Key: scheme.Public(seedOf(account))})
	}
	require.Equal(t, Rights{}, rights(secondProvider))
	require.Equal(t, Rights{Read: []string{live}}, rights(neutralAuditor))
	one, two, auditorClient := connect(firstProvider), connect(secondProvider), connect(neutralAuditor)
	require.True(t, auditorClient.subscribe(live))
	require.False(t, auditorClient.subscribe(raw))
	require.False(t, two.subscribe(live), "an offer gives no read access")
	two.tryPublish(live, "too early")
	s.tickTo(2000) // the first epoch begins
	requireRejected(affiliatedAuditor)
	two.tryPublish(live, "not its turn")
	require.Equal(t, Rights{Read: []string{live}, Publish: []string{live, minute}}, rights(firstProvider))
	one.tryPublish(raw, "not asked for")
	one.publish(live, "1")
	auditorClient.requireMessage("sensor/live 1")
	free := s.login("", "")
	require.True(t, free.subscribe(minute))
	one.publish(minute, "2")
	free.requireMessage("sensor/1m 2")

	s.tickTo(3000) // the first provider's offer has expired
	one.tryPublish(live, "over")
	two.publish(live, "3")
	auditorClient.requireMessage("sensor/live 3")
	s.send(neutralAuditor, &market.UptimeReport{Service: service, Epoch: 0, UpMS: 1000, TotalMS: 1000})
	s.tickTo(4000)
	s.send(neutralAuditor, &market.UptimeReport{Service: service, Epoch: 1, UpMS: 1000, TotalMS: 1000})
	requireRejected(secondProvider, neutralAuditor)
	two.tryPublish(live, "the service is over")
	require.Empty(t, auditorClient.received)
}

// A candidate provider can also stay connected through Mosquitto, and can publish as soon as it becomes active.
func TestCandidateStaysConnectedToMosquitto(t *testing.T) {
	s := newFixture(t, []func(*Config){withMosquitto(startMosquitto(t))})
	s.tickTo(1000)
	s.send(owner, &market.ServicePost{SpecHash: feed.Want(s.plug), UptimeBps: 9900, PriceMax: 10, EpochMS: 1000, Epochs: 2, Mechanism: market.Uptime, Budget: 20})
	var service market.ID
	s.Ledger.View(func(v *ledger.View) { service = v.Posted[owner][0] })
	s.send(firstProvider, &market.ProviderOffer{Service: service, Price: 5, TTLEpochs: 2})
	one, err := s.dial(feed.Party(firstProvider, s.plug), s.devicePassword(firstProvider, hourMS))
	require.NoError(t, err)
	live := feed.Topic(s.plug, feed.Live)
	require.False(t, one.subscribe(live), "the provider is not active yet")
	s.tickTo(2000)
	require.True(t, one.subscribe(live))
	one.tryPublish(live, "1")
	require.True(t, one.IsConnectionOpen())
	one.requireMessage("sensor/live 1")
}

// A device, its owner and the parties to its service are different Mosquitto users, even with the same key.
func TestMosquittoUserNamesAreDistinct(t *testing.T) {
	device, key := market.ID{1}, market.Key{2}
	other := key
	other[9]++
	names := make(map[string]bool)
	for _, s := range []Session{{Device: device, Key: key}, {Device: device, Key: other}, {Account: 3, Device: device, Key: key}, {Account: 4, Device: device, Key: key}} {
		names[userName(s)] = true
	}
	require.Len(t, names, 4)
}
