// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// hirePlug posts the buyer's service of two epochs for the plug, and has the owner accept it. It begins at 2000.
func (s *fixture) hirePlug(resolution uint16) (id market.ID) {
	s.tickTo(1000)
	s.send(buyer, &market.ServicePost{
		SpecHash: feed.Want(s.plug), Hire: true, Device: s.plug, Resolution: resolution, EpochMS: 1000, Epochs: 2,
		Mechanism: market.Uptime,
	})
	s.Ledger.View(func(v *ledger.View) { id = v.Posted[buyer][0] })
	require.Empty(s, s.liveReaders())
	s.send(owner, &market.ProviderOffer{Service: id, Device: s.plug, TTLEpochs: 2})
	require.Empty(s, s.liveReaders())
	return id
}

func (s *fixture) passwordOf(account uint64) string {
	own, err := seal.AccountSecret(seedOf(account))
	require.NoError(s, err)
	secret, err := feed.AccountPassword(own, s.access.Key.PublicKey(), chain, account, s.access.Address)
	require.NoError(s, err)
	return secret.Password()
}

// liveReaders returns the user names that may read the plug, and requires that none may publish.
func (s *fixture) liveReaders() (users []string) {
	live := feed.Topic(s.plug, feed.Live)
	try := func(user, password string) {
		session, _ := s.access.Login(user, password)
		require.False(s, s.access.MayPublish(session, live), user)
		if s.access.MayRead(session, live) {
			users = append(users, user)
		}
	}
	for _, account := range []uint64{owner, buyer, otherAccount, firstProvider, neutralAuditor, affiliatedAuditor} {
		try(fmt.Sprint(account), s.passwordOf(account))
		try(feed.Party(account, s.plug), s.devicePassword(account, hourMS))
	}
	try(fmt.Sprint(buyer), s.passwordOf(otherAccount))
	return users
}

func TestHiredSensorServesItsClientAndOtherBuyers(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		live, plug := feed.Topic(s.plug, feed.Live), s.loginAsDevice()
		s.hirePlug(0)
		s.tickTo(2000)
		require.Equal(t, []string{"4", feed.Party(buyer, s.plug), feed.Party(neutralAuditor, s.plug)}, s.liveReaders())
		readers := []*testClient{
			s.login(fmt.Sprint(buyer), s.passwordOf(buyer)), s.login(feed.Party(neutralAuditor, s.plug), s.devicePassword(neutralAuditor, hourMS)),
			s.login(fmt.Sprint(otherAccount), s.buy(otherAccount, seal.Secret{1})),
		}
		for _, r := range readers {
			require.True(t, r.subscribe(live))
		}
		plug.publish(live, "1")
		for _, r := range readers {
			r.requireMessage("sensor/live 1")
		}
		s.tickTo(4000) // the last verdict is pending
		s.syncRights()
		plug.publish(live, "2")
		readers[2].requireMessage("sensor/live 2")
		for _, r := range readers[:2] {
			<-r.connectionLost
			require.Empty(t, r.received)
		}
	})
}

func TestHiredSensorAccessFollowsTheOffer(t *testing.T) {
	s := newFixture(t, nil)
	s.hirePlug(720)
	s.tickTo(2000)
	require.Empty(t, s.liveReaders(), "an offer of frames does not include the readings")

	s = newFixture(t, nil)
	s.hirePlug(0)
	s.tickTo(2000)
	s.send(owner, &market.DeviceRekey{Device: s.plug, Key: scheme.Public(seedOf(77))},
		market.Signer{Role: market.RoleDevice, Seed: seedOf(77)})
	require.Len(t, s.liveReaders(), 3)
	s.send(maker, &market.DeviceRevoke{Device: s.plug})
	require.Empty(t, s.liveReaders())

	s = newFixture(t, nil)
	id := s.hirePlug(0)
	s.tickTo(2000)
	s.send(owner, &market.ServiceNotice{Service: id})
	s.tickTo(3000)
	require.Empty(t, s.liveReaders())
}
