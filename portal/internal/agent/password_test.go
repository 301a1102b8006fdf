// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/ecdh"
	"fmt"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/broker"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// twoPortals is a deviceFixture with a device, and a second portal that has the first as its peer.
type twoPortals struct {
	*deviceFixture
	secondURL string
	access    *broker.Access // the access control of the first portal's broker
}

func openTwoPortals(t *testing.T, rules uint8) *twoPortals {
	s := newDeviceFixture(t, rules)
	key, err := ecdh.X25519().NewPrivateKey(make([]byte, 32))
	require.NoError(t, err)
	s.broker.Key, s.broker.AccountPasswords, s.broker.BoundPasswords = market.Key(key.PublicKey().Bytes()), true, true
	require.NoError(t, s.syncDevice(1, Device{Hour: 5}))
	first, err := url.Parse(s.url)
	require.NoError(t, err)
	peers := thing.NewPeers([]*url.URL{first}, loggerOrDiscard(nil))
	h, err := api.New(s.Ledger, s.Cluster, api.Options{Reads: 1e6, Things: t.TempDir(), Peers: peers})
	require.NoError(t, err)
	server := httptest.NewServer(h)
	t.Cleanup(peers.Close)
	t.Cleanup(server.Close)
	access := &broker.Access{Ledger: s.Ledger, Key: key, Address: s.broker.Address, Clock: func() uint64 { return 0 }}
	return &twoPortals{s, server.URL, access}
}

// password buys access for account 5 at the second portal.
func (s *twoPortals) password(period time.Duration) (password string) {
	b := Buyer{Portal: s.secondURL, Key: seedOf(5), Ready: func(b Bought) { password = b.Password }}
	require.NoError(s, (&Access{Buyer: b, Device: s.device, For: period}).Run(s.Context()))
	return password
}

func (s *twoPortals) acceptsPassword(password string) bool {
	_, err := s.access.Login("5", password)
	return err == nil
}

func TestBuyerBindsThePasswordToTheDescribedAddress(t *testing.T) {
	for _, rules := range []uint8{4, deviceKeyRulesVersion} {
		s := openTwoPortals(t, rules)
		password := s.password(time.Hour)
		require.True(t, s.acceptsPassword(password))
		s.broker.Address = "mqtt://other.invalid:1883" // never dialled
		require.NoError(t, s.syncDevice(1, Device{}))
		require.False(t, s.acceptsPassword(s.password(0)), "the same broker key with another address")
		s.access.Address = ""
		require.True(t, s.acceptsPassword(password), "a broker that cannot derive the password")
	}
}

func TestExtensionKeepsAnEarlierPassword(t *testing.T) {
	s, earlier := openTwoPortals(t, deviceKeyRulesVersion), seal.Secret{1}
	topic := feed.ID(7, s.device, feed.Live)
	sealed, err := seal.Seal(s.access.Key.PublicKey(), seal.Credential(7, topic, 5), earlier)
	require.NoError(t, err)
	buyer, err := client.New(s.url).Account(t.Context(), seedOf(5))
	require.NoError(t, err)
	_, err = buyer.Send(t.Context(), &market.AccessBuy{Topic: topic, Units: 1, MaxTotal: 5, Cred: sealed})
	require.NoError(t, err)
	require.True(t, s.acceptsPassword(s.password(time.Hour)))
	require.True(t, s.acceptsPassword(earlier.Password()))

	_, err = (&AccountHolder{User{s.url, seedOf(5)}}).Rekey(t.Context(), seedOf(55))
	require.NoError(t, err)
	extension := Access{Buyer: Buyer{Portal: s.url, Key: seedOf(55)}, Device: s.device, For: time.Hour}
	require.NoError(t, extension.Run(t.Context()))
	require.False(t, s.acceptsPassword(earlier.Password()), "the account's former key may have leaked")
}

func TestPasswordInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	s := openTwoPortals(t, deviceKeyRulesVersion)
	require.Equal(t, s.password(time.Hour)+"\n", python.Run(t, []string{"cryptography"}, `
import sys
sys.path.insert(0, "../../../python")
from marketplace import Portal
print(Portal(sys.argv[1]).account(bytes.fromhex(sys.argv[2])).broker_password(sys.argv[3], bytes.fromhex(sys.argv[4])))
`, s.url, fmt.Sprintf("%x", seedOf(5)), s.broker.Address, fmt.Sprintf("%x", s.broker.Key)))
}

func TestPortalCopiesOnlyDescriptionsInTheLedger(t *testing.T) {
	s := openTwoPortals(t, deviceKeyRulesVersion)
	td, err := describeWithoutReadings(7, s.device, "Renamed")
	require.NoError(t, err)
	h, err := client.New(s.url).PutThing(t.Context(), td, market.ID{})
	require.NoError(t, err)
	_, err = client.New(s.secondURL).Thing(t.Context(), h)
	require.True(t, isNotFound(err))
	s.send(&market.DeviceDescribe{Device: s.device, TDHash: h})
	_, err = client.New(s.secondURL).Thing(t.Context(), h)
	require.NoError(t, err)
}
