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

func TestEverybodyHasTheMinute(t *testing.T) { onBoth(t, everybodyHasTheMinute) }

func everybodyHasTheMinute(t *testing.T, open opener) {
	s := open()
	plug := s.device()
	live, minute := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute)
	plug.publish(minute, "20")
	somebody := s.login("", "")
	for _, filter := range []string{live, "#", "+/#", "+/+/+", "+/sensor/live", "$SYS/#", "$share/x/" + minute, "$share/x/" + live, fmt.Sprintf("%x/#", s.plug)} {
		require.False(t, somebody.subscribe(filter), filter)
	}
	require.True(t, somebody.subscribe("+/sensor/1m"))
	somebody.hears("sensor/1m 20") // it was kept
	plug.publish(live, "21")
	plug.publish(minute, "22")
	somebody.hears("sensor/1m 22")
}

// What everybody may read is found out anew only when it has changed.
func TestPublicTopics(t *testing.T) {
	s := open(t, nil)
	live, minute := feed.Topic(s.plug, feed.Live), "+/"+feed.Minute
	before := s.access.Public()
	require.Equal(t, []string{minute}, before.Read)
	s.send(buyer, &market.Transfer{To: owner, Amount: 1})
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 700, UnitMS: hour})
	require.Same(t, &before.Read[0], &s.access.Public().Read[0])
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Public})
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash("of its own"), Kind: market.Public})
	require.Equal(t, []string{minute, live}, s.access.Public().Read)
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 500, UnitMS: hour})
	require.Equal(t, []string{minute}, s.access.Public().Read)
}

// Access begins with the block that has the payment, and ends by ledger time or by the clock, whichever comes first.
func TestAccessEndsByTheClock(t *testing.T) { onBoth(t, accessEndsByTheClock) }

func accessEndsByTheClock(t *testing.T, open opener) {
	s := open()
	plug, live := s.device(), feed.Topic(s.plug, feed.Live)
	secret := seal.Secret{1}
	_, err := s.dial("4", secret.Password())
	require.Error(t, err)
	s.buy(buyer, secret)
	reader := s.login("4", secret.Password())
	require.True(t, reader.subscribe(live))
	plug.publish(live, "1")
	reader.hears("sensor/live 1")
	s.clock.Store(hour - 1)
	plug.publish(live, "2")
	reader.hears("sensor/live 2")
	s.send(buyer, &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: 500}) // the password stays
	s.clock.Store(2*hour - 1)
	plug.publish(live, "3")
	reader.hears("sensor/live 3")
	s.clock.Store(2 * hour)
	plug.publish(live, "4")
	select {
	case <-reader.lost: // it is told that nothing comes any more
	case <-time.After(patience):
		require.Fail(t, "a reader without access stays connected")
	}
	require.Empty(t, reader.heard)
	_, err = s.dial("4", secret.Password())
	require.Error(t, err)
}

func TestPasswordsOfReaders(t *testing.T) { onBoth(t, passwordsOfReaders) }

func passwordsOfReaders(t *testing.T, open opener) {
	s := open()
	first := s.buy(buyer, seal.Secret{1})
	reader := s.login("4", first)
	live := feed.Topic(s.plug, feed.Live)
	require.True(t, reader.subscribe(live))
	second := s.buy(buyer, seal.Secret{2})
	newer := s.login("4", second)
	require.True(t, newer.subscribe(live))
	s.device().publish(live, "1")
	newer.hears("sensor/live 1")
	<-reader.lost // the newest password counts
	for _, x := range [][2]string{{"4", first}, {"5", second}, {"4", ""}, {"4", "secret"}, {"0", second}, {"alice", second}, {"", ""}} {
		_, err := s.dial(x[0], x[1])
		require.Equal(t, x[0] == "", err == nil, x)
	}

	// A credential that somebody copied from the ledger opens nothing for its buyer.
	var copied string
	s.Ledger.View(func(v *ledger.View) {
		g, _ := v.Grant(s.topic, buyer)
		copied = g.Sealed
	})
	s.send(other, &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: 500, Cred: []byte(copied)})
	_, err := s.dial("5", second)
	require.Error(t, err)
}

// The key that was won opens all topics of the device, for its term, and a password that was bought only what it was bought for.
func TestKeysWonAtAuction(t *testing.T) { onBoth(t, keysWonAtAuction) }

func keysWonAtAuction(t *testing.T, open opener) {
	s := open()
	auction := s.won()
	key := seal.Secret{1}
	_, err := s.dial("4", key.Password())
	require.Error(t, err)
	s.deliver(auction, key)

	winner := s.login("4", key.Password())
	bought := s.login("4", s.buy(buyer, seal.Secret{9}))
	live, raw := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, "sensor/raw")
	require.True(t, winner.subscribe(live))
	require.True(t, winner.subscribe(raw))
	require.True(t, bought.subscribe(live))
	require.False(t, bought.subscribe(raw))
	plug := s.login(fmt.Sprintf("%x", s.plug), s.pass(0, 100_000+hour))
	plug.publish(raw, "1")
	winner.hears("sensor/raw 1")
	s.tick(105_000)
	plug.publish(live, "2")
	bought.hears("sensor/live 2")
	<-winner.lost
	require.Empty(t, winner.heard)
}

// What a client is given while it is connected, it has at once, and stays connected.
func TestMoreAccessWhileConnected(t *testing.T) { onBoth(t, moreAccessWhileConnected) }

func moreAccessWhileConnected(t *testing.T, open opener) {
	s := open()
	auction, raw := s.won(), feed.Topic(s.plug, "sensor/raw")
	reader := s.login("4", s.buy(buyer, seal.Secret{1}))
	require.False(t, reader.subscribe(raw))
	s.deliver(auction, seal.Secret{1})
	require.True(t, reader.subscribe(raw))
	s.login(fmt.Sprintf("%x", s.plug), s.pass(0, 100_000+hour)).publish(raw, "1")
	reader.hears("sensor/raw 1")
	require.Empty(t, reader.lost)
}

func TestOnlyTheDevicePublishes(t *testing.T) { onBoth(t, onlyTheDevicePublishes) }

func onlyTheDevicePublishes(t *testing.T, open opener) {
	s := open()
	live, minute := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, feed.Minute)
	id := fmt.Sprintf("%x", s.plug)
	for _, password := range []string{s.pass(buyer, hour), s.pass(0, hour+1), s.pass(0, 0), "", "x"} {
		_, err := s.dial(id, password)
		require.Error(t, err)
	}
	_, err := s.dial(fmt.Sprintf("%032x", 1), s.pass(0, hour))
	require.Error(t, err, "a pass is for one device")

	reader := s.login("4", s.buy(buyer, seal.Secret{1}))
	require.True(t, reader.subscribe(live))
	require.True(t, reader.subscribe("+/sensor/1m"))
	// Neither readers nor strangers publish, nor do they leave a last will.
	var line net.Conn
	will := func(o *paho.ClientOptions) {
		o.SetWill(minute, "forged", 0, true).SetCustomOpenConnectionFn(func(u *url.URL, _ paho.ClientOptions) (c net.Conn, err error) {
			line, err = net.Dial("tcp", u.Host)
			return line, err
		})
	}
	for _, x := range [][2]string{{"", ""}, {"4", seal.Secret{1}.Password()}} {
		v := s.login(x[0], x[1], will)
		v.Publish(live, 0, false, "forged").Wait()
		v.Publish(minute, 0, true, "forged").Wait()
		v.settled()
		before := s.broker.Clients()
		require.NoError(t, line.Close()) // without a word, which is when a last will counts
		testenv.Eventually(t, "a client is disconnected", func() bool { return s.broker.Clients() < before })
	}
	mine := s.login(id, s.pass(owner, hour))
	mine.publish(live, "1")
	reader.hears("sensor/live 1")
	mine.Publish(fmt.Sprintf("%032x/sensor/live", 1), 0, false, "not mine").Wait()

	// A device that was revoked publishes no more, though it is still connected.
	s.send(maker, &market.DeviceRevoke{Device: s.plug})
	s.told()
	mine.Publish(live, 0, false, "2").Wait()
	mine.settled()
	require.Empty(t, reader.heard)
}

// Nobody throws somebody else out by taking the same client id.
func TestClientIDsAreOnesOwn(t *testing.T) { onBoth(t, clientIDsAreOnesOwn) }

func clientIDsAreOnesOwn(t *testing.T, open opener) {
	s := open()
	named := func(o *paho.ClientOptions) { o.SetClientID("plug") }
	plug := s.login(fmt.Sprintf("%x", s.plug), s.pass(0, hour), named)
	first := s.login("", "", named)
	second := s.login("", "", named)
	for _, v := range []*visitor{plug, first, second} {
		require.True(t, v.subscribe(feed.Topic(s.plug, feed.Minute)))
	}
	plug.publish(feed.Topic(s.plug, feed.Minute), "1")
	for _, v := range []*visitor{plug, first, second} {
		v.hears("sensor/1m 1")
	}
}

func TestTLS(t *testing.T) { onBoth(t, speaksTLS) }

func speaksTLS(t *testing.T, open opener) {
	web := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer web.Close()
	s := open(func(c *Config) { c.TLS = &tls.Config{Certificates: web.TLS.Certificates} })
	_, err := s.dial("", "", func(o *paho.ClientOptions) { o.SetConnectTimeout(time.Second) })
	require.Error(t, err, "nothing is said in clear")
	trusted := x509.NewCertPool()
	trusted.AddCert(web.Certificate())
	v := s.login("", "", func(o *paho.ClientOptions) {
		o.Servers = nil
		o.AddBroker("mqtts://" + s.broker.Address()).SetTLSConfig(&tls.Config{RootCAs: trusted})
	})
	require.True(t, v.subscribe("+/sensor/1m"))
}

func TestTooMany(t *testing.T) { onBoth(t, tooMany) }

func tooMany(t *testing.T, open opener) {
	s := open(func(c *Config) { c.Most = 8 }) // two from an address
	first := s.login("", "")
	s.login("", "")
	_, err := s.dial("", "")
	require.Error(t, err)
	require.Equal(t, 2, s.broker.Clients())
	first.Disconnect(0)
	testenv.Eventually(t, "one client remains", func() bool { return s.broker.Clients() == 1 })
	one := s.login("", "")
	for i := range filters {
		require.True(t, one.subscribe(fmt.Sprintf("%032x/sensor/1m", i)))
	}
	require.False(t, one.subscribe("+/sensor/1m"))
}
