// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

const (
	relay0 = protocols.FirstClient
	relay1 = relay0 + 2
	leaf0  = protocols.NodeID(1 << 29)
)

// followerMessageTypes declares two message types: a Request with a MAC, and a Reply without a MAC. The Reply does not
// exist in version 1 of the wire protocol.
var followerMessageTypes = []protocols.MessageType{
	{
		Tag: protocols.TagRequest, Name: "SEALED", Class: protocols.ClassClient, Seal: protocols.SealMAC,
		New: func() protocols.WireMessage { return new(protocols.Request) },
	},
	{
		Tag: protocols.TagReply, Name: "PLAIN", Class: protocols.ClassClient, Seal: protocols.SealNone, Since: 2,
		New: func() protocols.WireMessage { return new(protocols.Reply) },
	},
}

// mailbox is a node that records the senders of its messages.
type mailbox struct{ senders chan protocols.NodeID }

func newMailbox() mailbox { return mailbox{make(chan protocols.NodeID, 16)} }

func (mailbox) Start(protocols.Env, protocols.Boot) {}
func (mailbox) Timeout(protocols.Timer)             {}
func (mailbox) Invoke(uint64, []byte)               {}

func (b mailbox) Receive(e *protocols.Envelope, _ protocols.Message, _ protocols.Verdicts) {
	if !e.Local {
		b.senders <- e.From
	}
}

func (b mailbox) expect(t *testing.T, from protocols.NodeID) {
	t.Helper()
	testenv.Eventually(t, "a message arrives", func() bool { return len(b.senders) > 0 })
	require.Equal(t, from, <-b.senders)
}

// endpoint is a host whose nodes share a mailbox.
type endpoint struct {
	*Host
	mailbox
	loggedLines sync.Map // the set of logged lines
}

func (e *endpoint) Write(line []byte) (int, error) {
	e.loggedLines.Store(string(line), nil)
	return len(line), nil
}

func (e *endpoint) expectLog(t *testing.T, text string) {
	t.Helper()
	testenv.Eventually(t, "the log contains "+text, func() bool {
		for line := range e.loggedLines.Range {
			if strings.Contains(line.(string), text) {
				return true
			}
		}
		return false
	})
}

func (e *endpoint) expectConnections(t *testing.T, n uint64) {
	t.Helper()
	testenv.Eventually(t, "the number of connections is as expected", func() bool {
		e.mu.RLock()
		defer e.mu.RUnlock()
		s := e.Stats()
		return s.Connects-s.Disconnects == n && len(e.clients) == int(n)
	})
}

func (e *endpoint) send(to protocols.NodeID, m protocols.WireMessage) {
	e.Do(e.self.First, func(protocols.LoadEnv) { e.clientPools[0].envs[0].Send(to, m) })
}

// newRelayCluster returns a directory with one replica and two relays.
func newRelayCluster(t *testing.T) *cluster {
	t.Parallel()
	c := newCluster(t, 1, nil, 2, 2)
	for i := range c.dir.Clients {
		c.dir.Clients[i].Address = c.freeAddress()
	}
	return c
}

// startFollower starts a relay that admits all guests, or a leaf.
func (c *cluster) startFollower(id protocols.NodeID, change ...func(*Config)) *endpoint {
	e, cfg, dir := &endpoint{mailbox: newMailbox()}, c.hostConfig(id), *c.dir
	cfg.Directory, cfg.Table = &dir, protocols.NewMessageTable(followerMessageTypes)
	cfg.Logger, cfg.Limits.Handshake = slog.New(slog.NewTextHandler(e, nil)), testenv.Hang
	cfg.Follower = &Follower{Guest: func(protocols.NodeID) error { return nil }}
	dir.Clients = append([]Member(nil), dir.Clients...)
	if id >= leaf0 {
		self, err := MemberOf(id, 1, "", seedOf(id))
		require.NoError(c.t, err)
		dir.Clients, cfg.Follower = append(dir.Clients, self), &Follower{Leaf: true, idleTimeout: time.Hour}
	}
	for _, f := range change {
		f(&cfg)
	}
	var err error
	e.Host, err = New(cfg)
	require.NoError(c.t, err)
	node := func(protocols.NodeID) protocols.Client { return e.mailbox }
	require.NoError(c.t, e.AddClients(ClientsSpec{First: e.self.First, Count: e.self.Count, New: node}))
	require.NoError(c.t, e.Host.Start())
	if floor := e.incarnationFloor; floor != nil && c.hosts[0] == nil {
		floor.known.Set() // no replica runs, so a relay would wait until floorTimeout
	}
	c.t.Cleanup(func() { c.stop(e.Host) })
	return e
}

func TestLeafDialsOnlyRelaysAndNeedsNoClock(t *testing.T) {
	c := newRelayCluster(t)
	relay := c.startFollower(relay0)
	for i, clock := range []time.Time{time.Unix(0, 0), time.Now().AddDate(50, 0, 0)} {
		id := leaf0 + protocols.NodeID(i)
		leaf := c.startFollower(id, func(cfg *Config) {
			cfg.Clock = func() time.Time { return clock }
			cfg.Dial = func(ctx context.Context, to *Member) (net.Conn, error) {
				if to.First != relay0 {
					t.Errorf("the leaf dialled %s", to)
				}
				return new(net.Dialer).DialContext(ctx, "tcp", to.Address)
			}
		})
		leaf.send(0, new(protocols.Reply))
		leaf.send(relay0, new(protocols.Reply))
		relay.expect(t, id)
		relay.send(id, new(protocols.Reply))
		leaf.expect(t, relay0)
		require.EqualValues(t, 1, leaf.Stats().NoRoute)
	}
}

func TestLeafPinsRelayKeys(t *testing.T) {
	c := newRelayCluster(t)
	relay := c.startFollower(relay0)
	leaf := c.startFollower(leaf0, func(cfg *Config) { cfg.Directory.Clients[0].TLS[0]++ })
	leaf.send(relay0, new(protocols.Reply))
	leaf.expectLog(t, "is not in the directory")
	require.Empty(t, relay.senders)
	testenv.Eventually(t, "the queued message is dropped", func() bool { return leaf.Stats().Dropped == 1 })
}

func TestLeafClosesIdleConnections(t *testing.T) {
	c := newRelayCluster(t)
	relay := c.startFollower(relay0)
	leaf := c.startFollower(leaf0, func(cfg *Config) { cfg.Follower.idleTimeout = 100 * time.Millisecond })
	testenv.Eventually(t, "two connections have carried a message", func() bool {
		leaf.send(relay0, new(protocols.Reply))
		leaf.expectConnections(t, 0)
		return len(relay.senders) >= 2
	})
	relay.expectConnections(t, 0)
}

func TestRelayRefusesInvalidGuests(t *testing.T) {
	c := newRelayCluster(t)
	foreign, err := NewAuthority("test", time.Now(), certValidity)
	require.NoError(t, err)
	for _, tc := range []struct {
		ca     *Authority
		named  protocols.NodeID
		age    time.Duration
		reason string
	}{
		{foreign, leaf0, 0, "unknown authority"},
		{c.authority, leaf0, 2 * certValidity, "expired"},
		{c.authority, leaf0 + 1, 0, "it claims to be node"},
		{c.authority, relay1, 0, "is not in the directory"},
		{c.authority, 7, 0, "is not in the directory"},
	} {
		relay := c.startFollower(relay0)
		identity, err := tc.ca.Issue(tc.named, seedOf(leaf0), time.Now().Add(-tc.age), certValidity)
		require.NoError(t, err)
		leaf := c.startFollower(leaf0, func(cfg *Config) { cfg.Identity.Certificate = identity.Certificate })
		leaf.send(relay0, new(protocols.Reply))
		relay.expectLog(t, tc.reason)
		require.Zero(t, relay.Stats().Connects)
		c.stop(leaf.Host)
		c.stop(relay.Host)
	}
}

func TestRelayLimitsAndRevokesGuests(t *testing.T) {
	c := newRelayCluster(t)
	var revoked atomic.Int32
	relay := c.startFollower(relay0, func(cfg *Config) {
		cfg.Follower.MaxGuests = 1
		cfg.Follower.Guest = func(id protocols.NodeID) error {
			if int32(id) == revoked.Load() {
				return errors.New("this leaf was revoked")
			}
			return nil
		}
	})
	first, second := c.startFollower(leaf0), c.startFollower(leaf0+1)
	first.send(relay0, new(protocols.Reply))
	relay.expect(t, leaf0)
	second.send(relay0, new(protocols.Reply))
	second.expectLog(t, "its limit of 1 connected leaves")

	revoked.Store(int32(leaf0))
	require.NoError(t, relay.SetClients(c.dir.Clients))
	first.expectLog(t, "this leaf was revoked")
	second.expectConnections(t, 1)
	second.send(relay0, new(protocols.Reply))
	relay.expect(t, leaf0+1)
}

func TestRelayRestrictsGuestFrames(t *testing.T) {
	c := newRelayCluster(t)
	relay := c.startFollower(relay0)
	for i, tc := range []struct {
		to      protocols.NodeID
		message protocols.WireMessage
		reason  string
	}{
		{relay0, new(protocols.Request), "a leaf may not send a SEALED"},
		{relay0 + 1, new(protocols.Reply), "a leaf may not send a PLAIN"},
		{relay0, &protocols.Reply{Result: make([]byte, 2<<20)}, "2 to 1052668 are allowed"},
	} {
		c.startFollower(leaf0+protocols.NodeID(i)).send(tc.to, tc.message)
		relay.expectLog(t, tc.reason)
	}
	c.startFollower(leaf0+9).send(relay0, &protocols.Reply{Result: make([]byte, protocols.MaxOperation)})
	relay.expect(t, leaf0+9)
}

func TestRelayBoundsTheQueueOfAGuest(t *testing.T) {
	c := newRelayCluster(t)
	relay := c.startFollower(relay0)
	k := newPeer(relay.Host, &Member{First: leaf0, Count: 1}).links[protocols.ClassClient]
	for range 10 {
		k.add(&payload{msgType: &followerMessageTypes[1], body: make([]byte, 255<<10)}, leaf0)
	}
	require.Len(t, k.queue, 8)
}

func TestRelayMeshFollowsEnrolment(t *testing.T) {
	c := newRelayCluster(t)
	high := c.startFollower(relay1, func(cfg *Config) { cfg.Directory.Clients = cfg.Directory.Clients[1:] })
	var low *endpoint
	for range 2 { // enrolled, then moved
		c.dir.Clients[0].Address = c.freeAddress()
		low = c.startFollower(relay0)
		require.NoError(t, high.SetClients(c.dir.Clients[:1]))
		low.expectConnections(t, 1)
		low.send(relay1, new(protocols.Request))
		high.expect(t, relay0)
		high.send(relay0, new(protocols.Request))
		low.expect(t, relay1)
	}
	require.NoError(t, high.SetClients(nil))
	high.expectConnections(t, 0)
	low.expectConnections(t, 0)
}

func TestShapeAppliesToRelaysEnrolledLater(t *testing.T) {
	c := newRelayCluster(t)
	low := c.startFollower(relay0, func(cfg *Config) { cfg.Directory.Clients = cfg.Directory.Clients[:1] })
	require.NoError(t, low.SetClients(c.dir.Clients))
	require.NoError(t, low.Shape(Shape{Paths: map[protocols.NodeID]Path{relay1: {Cut: true}}}))
	c.startFollower(relay1).expectLog(t, errPartitioned.Error())
}

// epochCounter is an Epochs whose proof is the epoch number.
type epochCounter struct{ atomic.Uint64 }

func (e *epochCounter) Current() uint64     { return e.Load() }
func (e *epochCounter) After(uint64) []byte { return []byte{byte(e.Load())} }

func (e *epochCounter) Learn(proof []byte) {
	for _, b := range proof {
		e.Store(uint64(b))
	}
}

func TestLeafWithoutRelaysLearnsEpochsFromReplicas(t *testing.T) {
	testenv.Slow(t)
	c := newRelayCluster(t)
	var ahead, behind epochCounter
	ahead.Store(3)
	c.start(0, func(cfg *Config) { cfg.Epochs = &ahead })
	c.startFollower(leaf0, func(cfg *Config) { cfg.Epochs = &behind })
	testenv.Eventually(t, "the leaf learns the epoch", func() bool { return behind.Load() == 3 })
}

// startMailboxReplica starts replica 0 and its first agent.
func (c *cluster) startMailboxReplica(speaks Versions, types []protocols.MessageType) (h *Host, replica, agent mailbox) {
	cfg := c.hostConfig(0)
	cfg.Speaks, cfg.Table = speaks, protocols.NewMessageTable(types)
	h, err := New(cfg)
	require.NoError(c.t, err)
	replica, agent = newMailbox(), newMailbox()
	require.NoError(c.t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{replica} }}))
	require.NoError(c.t, h.AddAgent(AgentSpec{ID: protocols.FirstAgent, New: func() protocols.Node { return agent }}))
	require.NoError(c.t, h.Start())
	c.t.Cleanup(func() { c.stop(h) })
	return h, replica, agent
}

func TestVersion1ReplicaStaysConnectedToRelay(t *testing.T) {
	c := newRelayCluster(t)
	h, replica, agent := c.startMailboxReplica(Versions{1, 1}, followerMessageTypes[:1])
	relay := c.startFollower(relay0)
	relay.send(protocols.FirstAgent, new(protocols.Reply))
	relay.send(0, new(protocols.Request))
	replica.expect(t, relay0)
	require.Empty(t, agent.senders)
	require.Zero(t, h.Stats().Disconnects)
}

func TestAgentReachesItsOwnReplica(t *testing.T) {
	h, replica, agent := newRelayCluster(t).startMailboxReplica(Speaks, followerMessageTypes)
	for l, to := range map[*lane]protocols.NodeID{h.agents[0].lane: 0, h.replica.lanes[0]: protocols.FirstAgent} {
		l.push(queueLocal, item{kind: itemCall, call: func() { l.wrappedEnv.Send(to, new(protocols.Request)) }})
	}
	replica.expect(t, protocols.FirstAgent)
	agent.expect(t, 0)
	s := h.Stats()
	require.Zero(t, s.BytesIn[protocols.ClassClient]+s.BytesOut[protocols.ClassClient]+s.Connects)
}
