// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestMinuteMeansArePublic(t *testing.T) { runOnBothBrokers(t, testMinuteMeansArePublic) }

func testMinuteMeansArePublic(t *testing.T, open fixtureFactory) {
	s := open()
	plug := s.loginAsDevice()
	live, minute := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute)
	plug.publish(minute, "20")
	anonymous := s.login("", "")
	for _, filter := range []string{live, "#", "+/#", "+/+/+", "+/sensor/live", "$SYS/#", "$share/x/" + minute, "$share/x/" + live, fmt.Sprintf("%x/#", s.plug)} {
		require.False(t, anonymous.subscribe(filter), filter)
	}
	require.True(t, anonymous.subscribe("+/sensor/1m"))
	anonymous.requireMessage("sensor/1m 20") // a retained message
	plug.publish(live, "21")
	plug.publish(minute, "22")
	anonymous.requireMessage("sensor/1m 22")
}

// The public rights are recomputed only when they have changed.
func TestPublicTopics(t *testing.T) {
	s := newFixture(t, nil)
	live, minute := feed.Topic(s.plug, feed.Live), "+/"+feed.Minute
	before := s.access.Public()
	require.Equal(t, []string{minute}, before.Read)
	s.send(buyer, &market.Transfer{To: owner, Amount: 1})
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 700, UnitMS: hourMS})
	require.Same(t, &before.Read[0], &s.access.Public().Read[0])
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Public})
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash("of its own"), Kind: market.Public})
	require.Equal(t, []string{minute, live}, s.access.Public().Read)
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 500, UnitMS: hourMS})
	require.Equal(t, []string{minute}, s.access.Public().Read)
}

// Access begins with the block that has the payment, and ends by ledger time or by the clock, whichever comes first.
func TestAccessEndsByTheClock(t *testing.T) { runOnBothBrokers(t, testAccessEndsByTheClock) }

func testAccessEndsByTheClock(t *testing.T, open fixtureFactory) {
	s := open()
	plug, live := s.loginAsDevice(), feed.Topic(s.plug, feed.Live)
	secret := seal.Secret{1}
	_, err := s.dial("4", secret.Password())
	require.Error(t, err)
	s.buy(buyer, secret)
	reader := s.login("4", secret.Password())
	require.True(t, reader.subscribe(live))
	plug.publish(live, "1")
	reader.requireMessage("sensor/live 1")
	s.clock.Store(hourMS - 1)
	plug.publish(live, "2")
	reader.requireMessage("sensor/live 2")
	s.send(buyer, &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: 500}) // keeps the password
	s.clock.Store(2*hourMS - 1)
	plug.publish(live, "3")
	reader.requireMessage("sensor/live 3")
	s.clock.Store(2 * hourMS)
	plug.publish(live, "4")
	select {
	case <-reader.connectionLost: // the broker disconnects the reader
	case <-time.After(testTimeout):
		require.Fail(t, "a reader without access stays connected")
	}
	require.Empty(t, reader.received)
	_, err = s.dial("4", secret.Password())
	require.Error(t, err)
}

func TestPasswordsOfReaders(t *testing.T) { runOnBothBrokers(t, testReaderPasswords) }

func testReaderPasswords(t *testing.T, open fixtureFactory) {
	s := open()
	first := s.buy(buyer, seal.Secret{1})
	reader := s.login("4", first)
	live := feed.Topic(s.plug, feed.Live)
	require.True(t, reader.subscribe(live))
	second := s.buy(buyer, seal.Secret{2})
	newer := s.login("4", second)
	require.True(t, newer.subscribe(live))
	s.loginAsDevice().publish(live, "1")
	newer.requireMessage("sensor/live 1")
	<-reader.connectionLost // only the newest password is valid
	for _, x := range [][2]string{{"4", first}, {"5", second}, {"4", ""}, {"4", "secret"}, {"0", second}, {"alice", second}, {"", ""}} {
		_, err := s.dial(x[0], x[1])
		require.Equal(t, x[0] == "", err == nil, x)
	}

	// A credential copied from the ledger gives another account no access.
	var copied string
	s.Ledger.View(func(v *ledger.View) {
		g, _ := v.Grant(s.topic, buyer)
		copied = g.Sealed
	})
	s.send(otherAccount, &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: 500, Cred: []byte(copied)})
	_, err := s.dial("5", second)
	require.Error(t, err)
}

// A key won at auction gives access to all topics of the device for its term. A purchased password gives access only to
// the purchased topic.
func TestKeysWonAtAuction(t *testing.T) { runOnBothBrokers(t, testKeysWonAtAuction) }

func testKeysWonAtAuction(t *testing.T, open fixtureFactory) {
	s := open()
	auction := s.winAuction()
	key := seal.Secret{1}
	_, err := s.dial("4", key.Password())
	require.Error(t, err)
	s.deliverKey(auction, key)

	winner := s.login("4", key.Password())
	bought := s.login("4", s.buy(buyer, seal.Secret{9}))
	live, raw := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, "sensor/raw")
	require.True(t, winner.subscribe(live))
	require.True(t, winner.subscribe(raw))
	require.True(t, bought.subscribe(live))
	require.False(t, bought.subscribe(raw))
	plug := s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(0, 100_000+hourMS))
	plug.publish(raw, "1")
	winner.requireMessage("sensor/raw 1")
	s.tickTo(105_000)
	plug.publish(live, "2")
	bought.requireMessage("sensor/live 2")
	<-winner.connectionLost
	require.Empty(t, winner.received)
}

// New access takes effect immediately on an open connection.
func TestMoreAccessWhileConnected(t *testing.T) { runOnBothBrokers(t, testMoreAccessWhileConnected) }

func testMoreAccessWhileConnected(t *testing.T, open fixtureFactory) {
	s := open()
	auction, raw := s.winAuction(), feed.Topic(s.plug, "sensor/raw")
	reader := s.login("4", s.buy(buyer, seal.Secret{1}))
	require.False(t, reader.subscribe(raw))
	s.deliverKey(auction, seal.Secret{1})
	require.True(t, reader.subscribe(raw))
	s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(0, 100_000+hourMS)).publish(raw, "1")
	reader.requireMessage("sensor/raw 1")
	require.Empty(t, reader.connectionLost)
}

func TestOnlyTheDevicePublishes(t *testing.T) { runOnBothBrokers(t, testOnlyTheDevicePublishes) }

func testOnlyTheDevicePublishes(t *testing.T, open fixtureFactory) {
	s := open()
	live, minute := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute)
	id := fmt.Sprintf("%x", s.plug)
	for _, password := range []string{s.devicePassword(buyer, hourMS), s.devicePassword(0, hourMS+1), s.devicePassword(0, 0), "", "x"} {
		_, err := s.dial(id, password)
		require.Error(t, err)
	}
	_, err := s.dial(fmt.Sprintf("%032x", 1), s.devicePassword(0, hourMS))
	require.Error(t, err, "a pass is for one device")

	reader := s.login("4", s.buy(buyer, seal.Secret{1}))
	require.True(t, reader.subscribe(live))
	require.True(t, reader.subscribe("+/sensor/1m"))
	// Readers and anonymous clients cannot publish, not even through a last will.
	var rawConn net.Conn
	will := func(o *paho.ClientOptions) {
		o.SetWill(minute, "forged", 0, true).SetCustomOpenConnectionFn(func(u *url.URL, _ paho.ClientOptions) (c net.Conn, err error) {
			rawConn, err = net.Dial("tcp", u.Host)
			return rawConn, err
		})
	}
	for _, x := range [][2]string{{"", ""}, {"4", seal.Secret{1}.Password()}} {
		v := s.login(x[0], x[1], will)
		v.Publish(live, 0, false, "forged").Wait()
		v.Publish(minute, 0, true, "forged").Wait()
		v.flush()
		before := s.broker.Clients()
		require.NoError(t, rawConn.Close()) // closing without DISCONNECT triggers a last will
		testenv.Eventually(t, "a client is disconnected", func() bool { return s.broker.Clients() < before })
	}
	asOwner := s.login(id, s.devicePassword(owner, hourMS))
	asOwner.publish(live, "1")
	reader.requireMessage("sensor/live 1")
	asOwner.Publish(fmt.Sprintf("%032x/sensor/live", 1), 0, false, "not mine").Wait()

	// A revoked device cannot publish, even if it is still connected.
	s.send(maker, &market.DeviceRevoke{Device: s.plug})
	s.syncRights()
	asOwner.Publish(live, 0, false, "2").Wait()
	asOwner.flush()
	require.Empty(t, reader.received)
}

// A client cannot disconnect another by using the same client ID.
func TestClientIDsArePerSession(t *testing.T) { runOnBothBrokers(t, testClientIDsArePerSession) }

func testClientIDsArePerSession(t *testing.T, open fixtureFactory) {
	s := open()
	named := func(o *paho.ClientOptions) { o.SetClientID("plug") }
	plug := s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(0, hourMS), named)
	first := s.login("", "", named)
	second := s.login("", "", named)
	for _, v := range []*testClient{plug, first, second} {
		require.True(t, v.subscribe(feed.Topic(s.plug, feed.Minute)))
	}
	plug.publish(feed.Topic(s.plug, feed.Minute), "1")
	for _, v := range []*testClient{plug, first, second} {
		v.requireMessage("sensor/1m 1")
	}
}

func TestTLS(t *testing.T) { runOnBothBrokers(t, testTLSConnection) }

func testTLSConnection(t *testing.T, open fixtureFactory) {
	web := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer web.Close()
	s := open(func(c *Config) { c.TLS = &tls.Config{Certificates: web.TLS.Certificates} })
	_, err := s.dial("", "", func(o *paho.ClientOptions) { o.SetConnectTimeout(time.Second) })
	require.Error(t, err, "plaintext connections are rejected")
	trusted := x509.NewCertPool()
	trusted.AddCert(web.Certificate())
	v := s.login("", "", func(o *paho.ClientOptions) {
		o.Servers = nil
		o.AddBroker("mqtts://" + s.broker.Address()).SetTLSConfig(&tls.Config{RootCAs: trusted})
	})
	require.True(t, v.subscribe("+/sensor/1m"))
}

func TestConnectionAndSubscriptionLimits(t *testing.T) {
	runOnBothBrokers(t, testConnectionAndSubscriptionLimits)
}

func testConnectionAndSubscriptionLimits(t *testing.T, open fixtureFactory) {
	s := open(func(c *Config) { c.Most = 8 }) // two connections per address
	first := s.login("", "")
	s.login("", "")
	_, err := s.dial("", "")
	require.Error(t, err)
	require.Equal(t, 2, s.broker.Clients())
	first.Disconnect(0)
	testenv.Eventually(t, "one client remains", func() bool { return s.broker.Clients() == 1 })
	one := s.login("", "")
	for i := range maxSubscriptions {
		require.True(t, one.subscribe(fmt.Sprintf("%032x/sensor/1m", i)))
	}
	require.False(t, one.subscribe("+/sensor/1m"))
}
