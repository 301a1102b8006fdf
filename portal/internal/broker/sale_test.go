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

func TestSaleEndsTheSellersAccess(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		s.tickTo(1000)
		plug, live := s.loginAsDevice(), feed.Topic(s.plug, feed.Live)
		require.False(t, plug.subscribe(live), "the seller may keep the device's key")
		s.send(owner, &market.ServicePost{
			SpecHash: feed.Want(s.plug), EpochMS: 1000, Epochs: 2, Mechanism: market.Uptime, Auditor: affiliatedAuditor,
		})
		_, err := s.dial(feed.Party(neutralAuditor, s.plug), s.devicePassword(neutralAuditor, hourMS))
		require.Error(t, err, "the service names another auditor")
		customer := s.login("4", s.buy(buyer, seal.Secret{1}))
		require.True(t, customer.subscribe(live))
		sellers := map[string]*testClient{
			"grant":        s.login("3", s.buy(owner, seal.Secret{2})),
			"owner's pass": s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(owner, hourMS)),
			"auditor":      s.login(feed.Party(affiliatedAuditor, s.plug), s.devicePassword(affiliatedAuditor, hourMS)),
		}
		for name, v := range sellers {
			require.True(t, v.subscribe(live), name)
		}

		var d market.Device
		s.Ledger.View(func(v *ledger.View) { d, _ = v.Device(s.plug) })
		s.send(owner, &market.OwnershipTransfer{Device: s.plug, PrevLink: d.Head, To: otherAccount},
			market.Signer{Role: market.RoleCounterparty, Account: otherAccount, Seed: seedOf(otherAccount)})
		plug.tryPublish(live, "1")
		customer.requireMessage("sensor/live 1")
		for name, v := range sellers {
			if _, builtIn := s.broker.(*embeddedBroker); builtIn && name == "owner's pass" {
				require.False(t, v.subscribe(live))
			} else {
				<-v.connectionLost
			}
			require.Empty(t, v.received, name)
		}
	})
}
