// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/ecdh"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	maker        = 2
	owner        = 3
	buyer        = 4
	otherAccount = 5

	chain  = 7
	hourMS = 3_600_000
	// testTimeout limits each wait in a test.
	testTimeout = time.Minute
)

func seedOf(account uint64) [32]byte { return [32]byte{byte(account), 0xA1} }

// fixture is a broker with one device, a smart plug, whose owner sells an hour of live readings for 500 tokens.
type fixture struct {
	*testing.T
	*portaltest.Cluster
	access *Access
	broker Broker
	clock  atomic.Uint64
	plug   market.ID
	topic  market.ID
}

var scheme = auth.RealApp()

// fixtureFactory creates a fixture with the kind of broker under test.
type fixtureFactory func(...func(*Config)) *fixture

// runOnBothBrokers runs a test with the embedded broker and with the Mosquitto proxy.
func runOnBothBrokers(t *testing.T, test func(*testing.T, fixtureFactory)) {
	t.Run("embedded", func(t *testing.T) {
		test(t, func(edit ...func(*Config)) *fixture { return newFixture(t, edit) })
	})
	t.Run("mosquitto", func(t *testing.T) {
		x := startMosquitto(t)
		test(t, func(edit ...func(*Config)) *fixture { return newFixture(t, append(edit, withMosquitto(x))) })
	})
}

func newFixture(t *testing.T, edit []func(*Config)) *fixture {
	t.Helper()
	plug := scheme.Public(seedOf(0))
	g := &market.Genesis{
		Chain: chain, Rules: market.MaxRules(), F: 1, Replicas: []uint64{11, 12, 13, 14}, AdminQuorum: 1,
		Models:  []market.GenesisModel{{ID: market.ID{1}, Model: market.Model{OEM: maker}}},
		Devices: []market.GenesisDevice{{Key: plug, Model: market.ID{1}, Owner: owner}},
	}
	for id, roles := range map[uint64]uint16{1: market.Admin, maker: market.OEM, owner: 0, buyer: 0, otherAccount: 0, 11: 0, 12: 0, 13: 0, 14: 0} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 1200, Roles: roles})
	}
	for _, a := range parties {
		a.Key = scheme.Public(seedOf(a.ID))
		g.Accounts = append(g.Accounts, a)
	}
	s := &fixture{T: t, Cluster: portaltest.New(t, g, scheme), plug: market.DeviceID(plug)}
	key, err := ecdh.X25519().NewPrivateKey(make([]byte, 32))
	require.NoError(t, err)
	s.access = &Access{Ledger: s.Ledger, Key: key, Scheme: scheme, Clock: s.clock.Load}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	c := Config{Access: s.access, Listener: ln, Logger: slog.New(slog.DiscardHandler)}
	for _, e := range edit {
		e(&c)
	}
	s.broker, err = New(c)
	require.NoError(t, err)
	require.NoError(t, s.broker.Start())
	t.Cleanup(func() { require.NoError(t, s.broker.Close()) })
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 500, UnitMS: hourMS})
	s.topic = feed.ID(chain, s.plug, feed.Live)
	return s
}

// send executes a transaction, which must succeed.
func (s *fixture) send(account uint64, p market.Payload, cosigners ...market.Signer) {
	s.Helper()
	w := &market.Wallet{Scheme: scheme, Chain: chain, Account: account, Seed: seedOf(account)}
	w.Nonce, _ = s.Ledger.Nonce(account)
	op, err := w.Tx(p, cosigners...)
	require.NoError(s, err)
	results, err := s.Order(op)
	require.NoError(s, err)
	require.Equal(s, market.OK, market.CodeOf(results[0]))
}

// syncRights returns once the broker enforces the current rights. Mosquitto is otherwise updated asynchronously.
func (s *fixture) syncRights() {
	s.Helper()
	if m, ok := s.broker.(*mosquitto); ok {
		_, err := m.reconcile()
		require.NoError(s, err)
	}
}

// buy pays for an hour, and returns the password.
func (s *fixture) buy(account uint64, secret seal.Secret) string {
	s.Helper()
	sealed, err := seal.Seal(s.access.Key.PublicKey(), seal.Credential(chain, s.topic, account), secret)
	require.NoError(s, err)
	s.send(account, &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: 500, Cred: sealed})
	return secret.Password()
}

// devicePassword returns a password for the plug, signed with the key of signer.
func (s *fixture) devicePassword(signer, end uint64) string {
	return feed.NewPass(scheme, seedOf(signer), chain, s.plug, [32]byte(s.access.Key.PublicKey().Bytes()), end).Password()
}

// testClient is an ordinary MQTT client.
type testClient struct {
	paho.Client
	*fixture
	received       chan string
	connectionLost chan error
}

func (s *fixture) dial(user, password string, edit ...func(*paho.ClientOptions)) (*testClient, error) {
	v := &testClient{fixture: s, received: make(chan string, 1000), connectionLost: make(chan error, 1)}
	o := paho.NewClientOptions().AddBroker("tcp://" + s.broker.Address()).SetUsername(user).SetPassword(password).
		SetAutoReconnect(false).SetProtocolVersion(4).SetConnectTimeout(testTimeout).
		SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) { v.received <- m.Topic()[33:] + " " + string(m.Payload()) }).
		SetConnectionLostHandler(func(_ paho.Client, err error) { v.connectionLost <- err })
	for _, e := range edit {
		e(o)
	}
	v.Client = paho.NewClient(o)
	t := v.Connect()
	t.Wait()
	s.Cleanup(func() { v.Disconnect(0) })
	return v, t.Error()
}

func (s *fixture) login(user, password string, edit ...func(*paho.ClientOptions)) *testClient {
	s.Helper()
	v, err := s.dial(user, password, edit...)
	require.NoError(s, err)
	return v
}

// subscribe reports whether the broker accepted the subscription.
func (v *testClient) subscribe(filter string) bool {
	v.Helper()
	t := v.Subscribe(filter, 1, nil).(*paho.SubscribeToken)
	t.Wait()
	for _, code := range t.Result() {
		return code != 0x80
	}
	return false
}

// publish sends a message and waits until the broker has processed it.
func (v *testClient) publish(topic, text string) {
	v.Helper()
	t := v.Publish(topic, 1, false, text)
	t.Wait()
	require.NoError(v, t.Error())
	v.flush()
}

// flush waits until the broker has processed all packets of this client, which it does in order.
func (v *testClient) flush() {
	v.Helper()
	require.False(v, v.subscribe("nowhere"))
}

func (v *testClient) requireMessage(want string) {
	v.Helper()
	select {
	case got := <-v.received:
		require.Equal(v, want, got)
	case <-time.After(testTimeout):
		require.Fail(v, "no message arrived", want)
	}
}

func (s *fixture) loginAsDevice() *testClient {
	s.Helper()
	return s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(0, hourMS))
}

// tickTo sets the ledger's time.
func (s *fixture) tickTo(now uint64) {
	s.Helper()
	var tick uint64
	s.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(scheme, seedOf(11+uint64(r)), chain, r, tick, now))
	}
	op, err := market.NewClockTick(chain, tick, reports)
	require.NoError(s, err)
	_, err = s.Order(op)
	require.NoError(s, err)
}

// winAuction lets the buyer win 5 s of access to the plug, and returns the auction.
func (s *fixture) winAuction() (auction market.ID) {
	s.Helper()
	s.tickTo(1000)
	s.send(owner, &market.DeviceCheckIn{Device: s.plug, MinPrice: 100, Term: 5000, WindowMS: 1000})
	s.send(buyer, &market.AuctionOpen{Device: s.plug, Kind: market.English, Mode: market.Full, Reserve: 100, Term: 5000, CommitUntil: 2000, RevealUntil: 100_000})
	s.Ledger.View(func(v *ledger.View) { auction = v.AllAuctions.After(market.ID{}, 1)[0] })
	s.send(buyer, &market.BidOpen{Auction: auction, Amount: 100})
	s.tickTo(100_000)
	return auction
}

// deliverKey sends the winner a key.
func (s *fixture) deliverKey(auction market.ID, key seal.Secret) {
	s.Helper()
	to, err := seal.AccountKey(scheme.Public(seedOf(buyer)))
	require.NoError(s, err)
	sealed, err := seal.Seal(to, seal.Key(auction), key)
	require.NoError(s, err)
	s.send(owner, &market.KeyDeliver{Auction: auction, SealedKey: sealed, KeyHash: sha256.Sum256(key[:])})
}
