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
	// maxPacketBytes limits the size of an MQTT packet.
	maxPacketBytes = 16 << 10
	// maxQueuedMessages limits the undelivered messages of a reader. Further messages are dropped.
	maxQueuedMessages = 256
	// maxSubscriptions limits the subscriptions of a client.
	maxSubscriptions = 1024
	// sysStatsIntervalSeconds is so long that it effectively disables the MQTT library's statistics. They are unused, and
	// collecting them stops all goroutines.
	sysStatsIntervalSeconds = 1 << 30
)

// embeddedBroker is a broker in this process.
type embeddedBroker struct {
	subscribers
	history
	frameCache
	*activity
	server  *mqtt.Server
	limiter *limitListener
	access  *Access
}

func newEmbedded(c Config, limiter *limitListener, ln net.Listener) (Broker, error) {
	limits := mqtt.NewDefaultServerCapabilities()
	limits.MaximumPacketSize = maxPacketBytes
	limits.MaximumClientWritesPending = maxQueuedMessages
	limits.MaximumInflight = maxQueuedMessages
	limits.ReceiveMaximum = maxQueuedMessages
	limits.MaximumSessionExpiryInterval = 0 // a reconnecting client must subscribe again
	limits.TopicAliasMaximum = 0            // the library authorises a message before it resolves the alias
	limits.SharedSubAvailable = 0
	b := &embeddedBroker{
		// The library's log is discarded, because it contains passwords.
		server:   mqtt.New(&mqtt.Options{Capabilities: limits, Logger: slog.New(slog.DiscardHandler), SysTopicResendInterval: sysStatsIntervalSeconds}),
		limiter:  limiter,
		access:   c.Access,
		activity: newActivity(time.Now()),
	}
	c.Access.Ledger.View(func(v *ledger.View) { b.chainID = v.Chain() })
	if err := b.server.AddHook(&accessHook{access: c.Access, server: b.server, onPublished: b.onPublished, log: c.Logger}, nil); err != nil {
		return nil, err
	}
	return b, b.server.AddListener(closingListener{listeners.NewNet("mqtt", validatingListener{ln}), limiter})
}

// closingListener replaces the way in which the MQTT library disconnects its clients at shutdown. The library's own
// function takes a read lock twice, and so deadlocks with a client that disconnects at that moment. It also overlooks a
// client that is still logging in, and then waits for that client to leave.
type closingListener struct {
	*listeners.Net
	limiter *limitListener
}

// Close implements listeners.Listener. It sends no DISCONNECT, because a client that reads slowly could delay that.
func (l closingListener) Close(listeners.CloseFn) {
	l.Net.Close(func(string) { l.limiter.closeConns() })
}

func (b *embeddedBroker) onPublished(topic string, message []byte) {
	if device, name, ok := feed.Split(topic); ok && name == feed.Live {
		b.recordReading(device, time.Now())
	} else if ok && name == feed.Minute {
		b.addMean(device, message, time.Now())
	} else if _, ok := feed.ParseFrames(name); ok {
		b.addFramePart(topic, message, b.access.Now())
	}
	b.deliver(topic, message)
}

// Start implements Broker.
func (b *embeddedBroker) Start() error { return b.server.Serve() }

// Address implements Broker.
func (b *embeddedBroker) Address() string { return b.limiter.Addr().String() }

// Clients implements Broker.
func (b *embeddedBroker) Clients() int { return b.limiter.connCount() }

// Close implements Broker.
func (b *embeddedBroker) Close() error { return b.server.Close() }

// accessHook delegates the MQTT library's authorisation decisions to an Access.
type accessHook struct {
	mqtt.HookBase
	access *Access
	server *mqtt.Server
	log    *slog.Logger
	// onPublished is called for every published message.
	onPublished func(topic string, message []byte)
}

// ID implements mqtt.Hook.
func (*accessHook) ID() string { return "access" }

// Provides implements mqtt.Hook.
func (*accessHook) Provides(b byte) bool {
	return slices.Contains([]byte{mqtt.OnConnectAuthenticate, mqtt.OnACLCheck, mqtt.OnSubscribe, mqtt.OnPublish, mqtt.OnPublished}, b)
}

// OnConnectAuthenticate implements mqtt.Hook.
func (h *accessHook) OnConnectAuthenticate(c *mqtt.Client, p packets.Packet) bool {
	s, err := h.access.Login(string(p.Connect.Username), string(p.Connect.Password))
	if err != nil {
		h.log.Debug("client rejected", "user", string(p.Connect.Username), "from", c.Net.Remote, "reason", err)
		return false
	}
	// Each session has its own namespace of client IDs. Otherwise a client could disconnect another client by connecting
	// with the same ID.
	encoded := encodeSession(s)
	c.Properties.Username = encoded
	if s != (Session{}) {
		c.ID = string(encoded) + c.ID
	} else {
		c.ID = "anybody " + c.Net.Remote
	}
	c.Properties.Will = mqtt.Will{} // an MQTT last will would be published without authorisation
	c.Properties.Clean = true
	c.Properties.Props.SessionExpiryInterval = 0
	c.Properties.Props.TopicAliasMaximum = 0 // a dropped message could define an alias that later messages use
	return true
}

// encodeSession encodes a session so that it can be stored in the Username field of the MQTT library's client. The
// session is then freed together with the client.
func encodeSession(s Session) []byte {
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

// OnACLCheck implements mqtt.Hook. The library calls it for each publication, subscription and delivery.
func (h *accessHook) OnACLCheck(c *mqtt.Client, topic string, write bool) bool {
	s := sessionOf(c)
	if write {
		may := h.access.MayPublish(s, topic)
		if !may && h.access.isKeyReplaced(s) {
			go func() { _ = h.server.DisconnectClient(c, packets.ErrNotAuthorized) }()
		}
		return may
	}
	if h.access.MayFollow(s, topic) {
		return true
	}
	if s.Account != 0 && !h.access.Holds(s) { // access has expired: disconnect, so that the client does not keep waiting
		go func() { _ = h.server.DisconnectClient(c, packets.ErrNotAuthorized) }()
	}
	return false
}

// OnSubscribe implements mqtt.Hook.
func (h *accessHook) OnSubscribe(c *mqtt.Client, p packets.Packet) packets.Packet {
	for i := range p.Filters {
		p.Filters[i].Qos = 0 // a lost reading would be stale before it could be resent
		if c.State.Subscriptions.Len()+i >= maxSubscriptions {
			p.Filters[i].Filter = "" // the library rejects an empty filter
		}
	}
	return p
}

// OnPublish implements mqtt.Hook.
func (*accessHook) OnPublish(_ *mqtt.Client, p packets.Packet) (packets.Packet, error) {
	_, name, _ := feed.Split(p.TopicName)
	p.FixedHeader.Retain = name == feed.Minute
	return p, nil
}

// OnPublished implements mqtt.Hook.
func (h *accessHook) OnPublished(_ *mqtt.Client, p packets.Packet) {
	h.onPublished(p.TopicName, p.Payload)
}
