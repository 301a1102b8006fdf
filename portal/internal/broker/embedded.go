// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"encoding/binary"
	"log/slog"
	"net"
	"slices"
	"time"

	mqtt "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// largest message in bytes.
	largest = 16 << 10
	// waiting bounds the messages that a reader has not taken yet; later ones are dropped.
	waiting = 256
	// filters bounds the subscriptions of a client.
	filters = 1024
	// rarely, in seconds, is how often the library writes its own statistics, which nobody reads and which stop all goroutines.
	rarely = 1 << 30
)

// embedded is a broker in this process.
type embedded struct {
	followers
	history
	frameCache
	*activity
	server *mqtt.Server
	door   *listener
	access *Access
}

func newEmbedded(c Config, door *listener, ln net.Listener) (Broker, error) {
	limits := mqtt.NewDefaultServerCapabilities()
	limits.MaximumPacketSize = largest
	limits.MaximumClientWritesPending = waiting
	limits.MaximumInflight = waiting
	limits.ReceiveMaximum = waiting
	limits.MaximumSessionExpiryInterval = 0 // who comes back subscribes again
	limits.TopicAliasMaximum = 0            // the library judges a message before it looks its alias up
	limits.SharedSubAvailable = 0
	b := &embedded{
		// What the library logs has passwords in it.
		server:   mqtt.New(&mqtt.Options{Capabilities: limits, Logger: slog.New(slog.DiscardHandler), SysTopicResendInterval: rarely}),
		door:     door,
		access:   c.Access,
		activity: newActivity(time.Now()),
	}
	c.Access.Ledger.View(func(v *ledger.View) { b.chain = v.Chain() })
	if err := b.server.AddHook(&hook{access: c.Access, server: b.server, published: b.published, log: c.Logger}, nil); err != nil {
		return nil, err
	}
	return b, b.server.AddListener(listeners.NewNet("mqtt", sound{ln}))
}

func (b *embedded) published(topic string, message []byte) {
	if device, name, ok := feed.Split(topic); ok && name == feed.Live {
		b.record(device, time.Now())
	} else if ok && name == feed.Minute {
		b.addMean(device, message, time.Now())
	} else if _, ok := feed.ParseFrames(name); ok {
		b.addPart(topic, message, b.access.Now())
	}
	b.tell(topic, message)
}

// Start implements Broker.
func (b *embedded) Start() error { return b.server.Serve() }

// Address implements Broker.
func (b *embedded) Address() string { return b.door.Addr().String() }

// Clients implements Broker.
func (b *embedded) Clients() int { return b.door.clients() }

// Close implements Broker.
func (b *embedded) Close() error { return b.server.Close() }

// hook lets an Access decide.
type hook struct {
	mqtt.HookBase
	access *Access
	server *mqtt.Server
	log    *slog.Logger
	// published hears of all messages.
	published func(topic string, message []byte)
}

// ID implements mqtt.Hook.
func (*hook) ID() string { return "access" }

// Provides implements mqtt.Hook.
func (*hook) Provides(b byte) bool {
	return slices.Contains([]byte{mqtt.OnConnectAuthenticate, mqtt.OnACLCheck, mqtt.OnSubscribe, mqtt.OnPublish, mqtt.OnPublished}, b)
}

// OnConnectAuthenticate implements mqtt.Hook.
func (h *hook) OnConnectAuthenticate(c *mqtt.Client, p packets.Packet) bool {
	s, err := h.access.Login(string(p.Connect.Username), string(p.Connect.Password))
	if err != nil {
		h.log.Debug("client rejected", "user", string(p.Connect.Username), "from", c.Net.Remote, "reason", err)
		return false
	}
	// Who takes the id of somebody else would throw that one out; so everybody has ids of their own.
	who := sessionName(s)
	c.Properties.Username = who
	if s != (Session{}) {
		c.ID = string(who) + c.ID
	} else {
		c.ID = "anybody " + c.Net.Remote
	}
	c.Properties.Will = mqtt.Will{} // it would be published without a question
	c.Properties.Clean = true
	c.Properties.Props.SessionExpiryInterval = 0
	c.Properties.Props.TopicAliasMaximum = 0 // an alias in a message that is dropped would be missing later
	return true
}

// sessionName writes a session into a field of the library's client, which so forgets it with the client.
func sessionName(s Session) []byte {
	b := binary.BigEndian.AppendUint64(nil, s.Account)
	b = append(append(b, s.Secret[:]...), s.Device[:]...)
	return append(b, s.Key[:]...)
}

func sessionOf(c *mqtt.Client) (s Session) {
	b := c.Properties.Username
	if len(b) != 8+len(s.Secret)+len(s.Device)+len(s.Key) {
		return s
	}
	s.Account, b = binary.BigEndian.Uint64(b), b[8:]
	s.Secret, b = market.Hash(b[:32]), b[32:]
	s.Device, s.Key = market.ID(b[:16]), market.Key(b[16:])
	return s
}

// OnACLCheck implements mqtt.Hook. The library asks when somebody publishes, subscribes, and before each message that it delivers.
func (h *hook) OnACLCheck(c *mqtt.Client, topic string, write bool) bool {
	s := sessionOf(c)
	if write {
		may := h.access.MayPublish(s, topic)
		if !may && h.access.keyReplaced(s) {
			go func() { _ = h.server.DisconnectClient(c, packets.ErrNotAuthorized) }()
		}
		return may
	}
	if h.access.MayFollow(s, topic) {
		return true
	}
	if s.Account != 0 && !h.access.Holds(s) { // its time is over: it shall know that nothing comes any more
		go func() { _ = h.server.DisconnectClient(c, packets.ErrNotAuthorized) }()
	}
	return false
}

// OnSubscribe implements mqtt.Hook.
func (h *hook) OnSubscribe(c *mqtt.Client, p packets.Packet) packets.Packet {
	for i := range p.Filters {
		p.Filters[i].Qos = 0 // a reading that was lost is old before it can be sent again
		if c.State.Subscriptions.Len()+i >= filters {
			p.Filters[i].Filter = "" // which is refused
		}
	}
	return p
}

// OnPublish implements mqtt.Hook.
func (*hook) OnPublish(_ *mqtt.Client, p packets.Packet) (packets.Packet, error) {
	_, name, _ := feed.Split(p.TopicName)
	p.FixedHeader.Retain = name == feed.Minute
	return p, nil
}

// OnPublished implements mqtt.Hook.
func (h *hook) OnPublished(_ *mqtt.Client, p packets.Packet) { h.published(p.TopicName, p.Payload) }
