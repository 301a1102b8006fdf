// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/mochi-mqtt/server/v2/packets"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// startMosquitto starts the locally installed Mosquitto.
func startMosquitto(t *testing.T) *portaltest.Mosquitto {
	t.Helper()
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	return portaltest.NewMosquitto(t, free[0])
}

func withMosquitto(x *portaltest.Mosquitto) func(*Config) {
	return func(c *Config) { c.Mosquitto, c.Password = x.URL, x.Password }
}

// mosquittoUsers returns the user names that are registered in Mosquitto.
func mosquittoUsers(t *testing.T, x *portaltest.Mosquitto) []string {
	d, err := dialDynsec(x.URL, x.Password)
	require.NoError(t, err)
	defer d.client.Disconnect(0)
	a, err := d.execute(pluginCommand{"command": "listClients", "count": -1})
	require.NoError(t, err)
	return a[0].Data.Clients
}

// Before it admits clients, a portal deletes the users that its previous run left in Mosquitto. Other users remain,
// with only the rights of their own roles.
func TestMosquittoIsClearedFirst(t *testing.T) {
	x := startMosquitto(t)
	d, err := dialDynsec(x.URL, x.Password)
	require.NoError(t, err)
	s := newFixture(t, []func(*Config){withMosquitto(x)})
	prefix := s.broker.(*mosquitto).namePrefix
	left := &Rights{Read: []string{"#"}}
	_, err = d.execute(
		roleCommand(prefix+"old", left, nil, false), pluginCommand{"command": "createClient", "username": prefix + "old", "password": "old", "roles": []pluginCommand{{"rolename": prefix + "old"}}},
		pluginCommand{"command": "createRole", "rolename": "curious", "acls": []pluginCommand{{"acltype": "subscribeLiteral", "topic": "#", "allow": true}}},
		pluginCommand{"command": "createClient", "username": "kitchen", "password": "kitchen", "roles": []pluginCommand{{"rolename": "curious"}}},
	)
	require.NoError(t, err)
	login := func(name string) (paho.Client, error) {
		c := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + x.URL.Host).SetUsername(name).SetPassword(strings.TrimPrefix(name, prefix)).SetAutoReconnect(false))
		t := c.Connect()
		t.Wait()
		return c, t.Error()
	}
	old, err := login(prefix + "old")
	require.NoError(t, err)
	old.Disconnect(0)

	require.NoError(t, s.broker.Close())
	second := newFixture(t, []func(*Config){withMosquitto(x)})
	_, err = login(prefix + "old")
	require.Error(t, err)
	require.ElementsMatch(t, []string{"admin", "kitchen", prefix + "anybody"}, mosquittoUsers(t, x))
	kitchen, err := login("kitchen")
	require.NoError(t, err)
	defer kitchen.Disconnect(0)
	received := 0
	subscribe := func(filter string) byte {
		sub := kitchen.Subscribe(filter, 0, func(paho.Client, paho.Message) { received++ }).(*paho.SubscribeToken)
		sub.Wait()
		return sub.Result()[filter]
	}
	require.Zero(t, subscribe("#"))
	second.loginAsDevice().publish(feed.Topic(second.plug, feed.Live), "1")
	require.EqualValues(t, 0x80, subscribe("+/sensor/1m"))
	require.Zero(t, received, "the right to subscribe does not include the right to receive")
	_, err = login("")
	require.Error(t, err, "anonymous clients must connect through the portal")
}

// While Mosquitto is down, logins wait. After its restart, the existing passwords still work.
func TestClientsReconnectAfterMosquittoRestart(t *testing.T) {
	x := startMosquitto(t)
	s := newFixture(t, []func(*Config){withMosquitto(x)})
	password := s.buy(buyer, seal.Secret{1})
	reader := s.login("4", password)
	x.Kill()
	<-reader.connectionLost
	again := make(chan error, 1)
	go func() {
		v, err := s.dial("4", password)
		if err == nil && !v.subscribe(feed.Topic(s.plug, feed.Live)) {
			err = fmt.Errorf("no access")
		}
		again <- err
	}()
	x.Start()
	require.NoError(t, <-again)

	// Mosquitto may lose its users before the portal notices the restart.
	d, err := dialDynsec(x.URL, x.Password)
	require.NoError(t, err)
	require.NoError(t, d.resetAccess(s.broker.(*mosquitto).namePrefix))
	d.disconnect()
	s.login("4", password)
	s.login("", "")
}

// A client gains new rights without reconnecting.
func TestMosquittoUpdatesRightsWithoutDisconnect(t *testing.T) {
	x := startMosquitto(t)
	s := newFixture(t, []func(*Config){withMosquitto(x)})
	anonymous, plug := s.login("", ""), s.loginAsDevice()
	live, second := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, "sensor/raw")
	require.False(t, anonymous.subscribe(live))
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash("sensor/raw"), Kind: market.Public})
	require.False(t, anonymous.subscribe(second), "a topic's hash cannot be converted to a filter")
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Public})
	s.syncRights()
	require.True(t, anonymous.subscribe(live))
	plug.publish(live, "1")
	anonymous.requireMessage("sensor/live 1")
	require.Empty(t, anonymous.connectionLost)
}

// A misconfigured Mosquitto makes Start fail immediately. An unreachable one is not a setup error.
func TestMosquittoHasToBeSetUp(t *testing.T) {
	x := startMosquitto(t)
	_, err := dialDynsec(x.URL, "wrong")
	require.ErrorIs(t, err, errMisconfigured)
	s := newFixture(t, []func(*Config){withMosquitto(x)})
	c := s.broker.(*mosquitto).Config
	c.Password = "wrong"
	b, err := New(c)
	require.NoError(t, err)
	require.ErrorIs(t, b.Start(), errMisconfigured)

	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	_, err = dialDynsec(&url.URL{Scheme: "mqtt", User: url.User("admin"), Host: fmt.Sprintf("127.0.0.1:%d", free[0])}, "")
	require.Error(t, err)
	require.NotErrorIs(t, err, errMisconfigured)
}

func encodeConnect(p *packets.Packet) []byte {
	var b bytes.Buffer
	p.FixedHeader.Type = packets.Connect
	_ = p.ConnectEncode(&b)
	return b.Bytes()
}

// Mosquitto receives only the permitted fields of a client's CONNECT.
func TestRewriteConnect(t *testing.T) {
	for _, version := range []byte{3, 4, 5} {
		p := &packets.Packet{ProtocolVersion: version, Connect: packets.ConnectParams{
			ProtocolName: []byte("MQTT"), Keepalive: 7, ClientIdentifier: "admin", WillFlag: true, WillTopic: "t", WillPayload: []byte("forged"), WillRetain: true, WillQos: 1,
			Username: []byte("4"), UsernameFlag: true, Password: []byte("x"), PasswordFlag: true,
		}, Properties: packets.Properties{SessionExpiryInterval: 1000, SessionExpiryIntervalFlag: true, ReceiveMaximum: 5}}
		l := &packetReader{input: bufio.NewReader(bytes.NewReader(encodeConnect(p)))}
		got, err := l.readConnect()
		require.NoError(t, err)
		require.Equal(t, "4", string(got.Connect.Username))
		l = &packetReader{input: bufio.NewReader(bytes.NewReader(rewriteConnect(got, &proxyUser{name: "portal 4", password: "inside"})))}
		got, err = l.readConnect()
		require.NoError(t, err)
		require.Equal(t, packets.ConnectParams{
			ProtocolName: []byte("MQTT"), Keepalive: 7, ClientIdentifier: "portal 4 admin", Clean: true,
			Username: []byte("portal 4"), UsernameFlag: true, Password: []byte("inside"), PasswordFlag: true,
		}, got.Connect)
		require.Zero(t, got.Properties.SessionExpiryInterval)
		if version == 5 {
			require.EqualValues(t, 5, got.Properties.ReceiveMaximum)
		}
	}
}

// Mosquitto retains one-minute means but no live readings, also when topic aliases are used.
func TestOnlyMeansAreRetained(t *testing.T) {
	var in, out bytes.Buffer
	live, minute := feed.Topic(market.ID{1}, feed.Live), feed.Topic(market.ID{1}, feed.Minute)
	for i, topic := range []string{live, minute, "", "", live} {
		p := packets.Packet{
			ProtocolVersion: 5, FixedHeader: packets.FixedHeader{Type: packets.Publish, Retain: i != 1}, TopicName: topic,
			Properties: packets.Properties{TopicAlias: uint16(1 + i%2), TopicAliasFlag: true}, Payload: []byte("1"),
		}
		require.NoError(t, p.PublishEncode(&in))
	}
	l := &packetReader{input: bufio.NewReader(&in), mqttVersion: 5}
	require.ErrorIs(t, l.forward(&out, nil), io.EOF)
	l = &packetReader{input: bufio.NewReader(&out), mqttVersion: 5}
	for i := range 5 {
		_, _, p, err := l.readPacket()
		require.NoError(t, err)
		require.Equal(t, i%2 == 1, p.FixedHeader.Retain, "message %d", i)
	}
}

func TestOnlyUnsubscribingFromAHeldFilterFreesASubscription(t *testing.T) {
	for prefix, want := range map[string]error{"held/": io.EOF, "other/": errTooManySubscriptions} {
		var in bytes.Buffer
		for i := range maxSubscriptions + 1 {
			packet := func(kind byte, prefix string) *packets.Packet {
				return &packets.Packet{
					ProtocolVersion: 5, FixedHeader: packets.FixedHeader{Type: kind, Qos: 1}, PacketID: 1,
					Filters: packets.Subscriptions{{Filter: fmt.Sprint(prefix, i)}},
				}
			}
			require.NoError(t, packet(packets.Subscribe, "held/").SubscribeEncode(&in))
			require.NoError(t, packet(packets.Unsubscribe, prefix).UnsubscribeEncode(&in))
		}
		l := &packetReader{input: bufio.NewReader(&in), mqttVersion: 5}
		require.ErrorIs(t, l.forward(io.Discard, func() error { return nil }), want, prefix)
	}
}
