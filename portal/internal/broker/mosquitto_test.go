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

	"github.com/edgebft/edgebft/internal/system/ports"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// installed starts the Mosquitto of this machine.
func installed(t *testing.T) *portaltest.Mosquitto {
	t.Helper()
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	return portaltest.NewMosquitto(t, free[0])
}

func through(x *portaltest.Mosquitto) func(*Config) {
	return func(c *Config) { c.Mosquitto, c.Password = x.URL, x.Password }
}

// names returns the clients that a Mosquitto knows.
func names(t *testing.T, x *portaltest.Mosquitto) []string {
	d, err := command(x.URL, x.Password)
	require.NoError(t, err)
	defer d.client.Disconnect(0)
	a, err := d.do(order{"command": "listClients", "count": -1})
	require.NoError(t, err)
	return a[0].Data.Clients
}

// A portal takes away what one before it has left in the Mosquitto, before anybody comes in, and leaves the clients of others alone. These
// have only what their own roles give them.
func TestMosquittoIsClearedFirst(t *testing.T) {
	x := installed(t)
	d, err := command(x.URL, x.Password)
	require.NoError(t, err)
	s := open(t, []func(*Config){through(x)})
	prefix := s.broker.(*mosquitto).prefix
	left := &Rights{Read: []string{"#"}}
	_, err = d.do(
		role(prefix+"old", left, nil, false), order{"command": "createClient", "username": prefix + "old", "password": "old", "roles": []order{{"rolename": prefix + "old"}}},
		order{"command": "createRole", "rolename": "curious", "acls": []order{{"acltype": "subscribeLiteral", "topic": "#", "allow": true}}},
		order{"command": "createClient", "username": "kitchen", "password": "kitchen", "roles": []order{{"rolename": "curious"}}},
	)
	require.NoError(t, err)
	log := func(name string) (paho.Client, error) {
		c := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + x.URL.Host).SetUsername(name).SetPassword(strings.TrimPrefix(name, prefix)).SetAutoReconnect(false))
		t := c.Connect()
		t.Wait()
		return c, t.Error()
	}
	old, err := log(prefix + "old")
	require.NoError(t, err)
	old.Disconnect(0)

	require.NoError(t, s.broker.Close())
	second := open(t, []func(*Config){through(x)})
	_, err = log(prefix + "old")
	require.Error(t, err)
	require.ElementsMatch(t, []string{"admin", "kitchen", prefix + "anybody"}, names(t, x))
	kitchen, err := log("kitchen")
	require.NoError(t, err)
	defer kitchen.Disconnect(0)
	heard := 0
	subscribe := func(filter string) byte {
		sub := kitchen.Subscribe(filter, 0, func(paho.Client, paho.Message) { heard++ }).(*paho.SubscribeToken)
		sub.Wait()
		return sub.Result()[filter]
	}
	require.Zero(t, subscribe("#"))
	second.device().publish(feed.Topic(second.plug, feed.Live), "1")
	require.EqualValues(t, 0x80, subscribe("+/sensor/1m"))
	require.Zero(t, heard, "who may subscribe may not receive yet")
	_, err = log("")
	require.Error(t, err, "nobody comes in except through the portal")
}

// After a crash of the Mosquitto people come in with the passwords that they have, and meanwhile they wait.
func TestMosquittoComesBack(t *testing.T) {
	x := installed(t)
	s := open(t, []func(*Config){through(x)})
	password := s.buy(buyer, seal.Secret{1})
	reader := s.login("4", password)
	x.Kill()
	<-reader.lost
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

	// It may have forgotten everybody before the portal notices that it was away.
	d, err := command(x.URL, x.Password)
	require.NoError(t, err)
	require.NoError(t, d.clear(s.broker.(*mosquitto).prefix))
	d.end()
	s.login("4", password)
	s.login("", "")
}

// What a client buys while it is connected, it gets without a new connection.
func TestMosquittoLearnsWithoutADisconnect(t *testing.T) {
	x := installed(t)
	s := open(t, []func(*Config){through(x)})
	anybody, plug := s.login("", ""), s.device()
	live, second := feed.Topic(s.plug, feed.Live), feed.Topic(s.plug, "sensor/raw")
	require.False(t, anybody.subscribe(live))
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash("sensor/raw"), Kind: market.Public})
	require.False(t, anybody.subscribe(second), "the Mosquitto knows no topic by its hash alone")
	s.send(owner, &market.TopicPut{Device: s.plug, Topic: feed.Hash(feed.Live), Kind: market.Public})
	s.told()
	require.True(t, anybody.subscribe(live))
	plug.publish(live, "1")
	anybody.hears("sensor/live 1")
	require.Empty(t, anybody.lost)
}

// A Mosquitto that was not set up is a mistake of the operator, who hears of it at once; one that is away may come.
func TestMosquittoHasToBeSetUp(t *testing.T) {
	x := installed(t)
	_, err := command(x.URL, "wrong")
	require.ErrorIs(t, err, errSetup)
	s := open(t, []func(*Config){through(x)})
	c := s.broker.(*mosquitto).Config
	c.Password = "wrong"
	b, err := New(c)
	require.NoError(t, err)
	require.ErrorIs(t, b.Start(), errSetup)

	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	_, err = command(&url.URL{Scheme: "mqtt", User: url.User("admin"), Host: fmt.Sprintf("127.0.0.1:%d", free[0])}, "")
	require.Error(t, err)
	require.NotErrorIs(t, err, errSetup)
}

func greeting(p *packets.Packet) []byte {
	var b bytes.Buffer
	p.FixedHeader.Type = packets.Connect
	_ = p.ConnectEncode(&b)
	return b.Bytes()
}

// Of what a client says at first, Mosquitto hears no more than it may.
func TestIntroductions(t *testing.T) {
	for _, version := range []byte{3, 4, 5} {
		p := &packets.Packet{ProtocolVersion: version, Connect: packets.ConnectParams{
			ProtocolName: []byte("MQTT"), Keepalive: 7, ClientIdentifier: "admin", WillFlag: true, WillTopic: "t", WillPayload: []byte("forged"), WillRetain: true, WillQos: 1,
			Username: []byte("4"), UsernameFlag: true, Password: []byte("x"), PasswordFlag: true,
		}, Properties: packets.Properties{SessionExpiryInterval: 1000, SessionExpiryIntervalFlag: true, ReceiveMaximum: 5}}
		l := &line{from: bufio.NewReader(bytes.NewReader(greeting(p)))}
		got, err := l.greeting()
		require.NoError(t, err)
		require.Equal(t, "4", string(got.Connect.Username))
		l = &line{from: bufio.NewReader(bytes.NewReader(introduce(got, &guest{name: "portal 4", password: "inside"})))}
		got, err = l.greeting()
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

// A Mosquitto keeps the means of minutes, and no live reading, by whatever name it comes.
func TestOnlyMeansAreKept(t *testing.T) {
	var in, out bytes.Buffer
	live, minute := feed.Topic(market.ID{1}, feed.Live), feed.Topic(market.ID{1}, feed.Minute)
	for i, topic := range []string{live, minute, "", "", live} {
		p := packets.Packet{
			ProtocolVersion: 5, FixedHeader: packets.FixedHeader{Type: packets.Publish, Retain: i != 1}, TopicName: topic,
			Properties: packets.Properties{TopicAlias: uint16(1 + i%2), TopicAliasFlag: true}, Payload: []byte("1"),
		}
		require.NoError(t, p.PublishEncode(&in))
	}
	l := &line{from: bufio.NewReader(&in), version: 5}
	require.ErrorIs(t, l.pass(&out, nil), io.EOF)
	l = &line{from: bufio.NewReader(&out), version: 5}
	for i := range 5 {
		_, _, p, err := l.next()
		require.NoError(t, err)
		require.Equal(t, i%2 == 1, p.FixedHeader.Retain, "message %d", i)
	}
}
