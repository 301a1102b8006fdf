// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// fakeHost runs one lane of one node under the test's control.
type fakeHost struct {
	now         protocols.Time
	ring        *auth.Ring
	self        protocols.NodeID
	sent        []sentMessage
	timers      []timer
	nextTimerID protocols.TimerID
}

// sentMessage is one copy of a message.
type sentMessage struct {
	to         protocols.NodeID
	path       string
	m          protocols.WireMessage
	hasBadSeal bool
}

type timer struct {
	at protocols.Time
	t  protocols.Timer
}

type fakeEnv struct {
	h    *fakeHost
	path string
	auth *auth.Auth
	rand *rand.Rand
	subs map[string]*fakeEnv
}

func (h *fakeHost) env(path string) *fakeEnv {
	return &fakeEnv{h: h, path: path, auth: auth.New(h.ring.Keys(h.self), path, nil), rand: rand.New(rand.NewPCG(7, uint64(len(path)))), subs: map[string]*fakeEnv{}}
}

func (e *fakeEnv) Self() protocols.NodeID { return e.h.self }
func (e *fakeEnv) Lane() int              { return 0 }
func (e *fakeEnv) Path() string           { return e.path }
func (e *fakeEnv) Now() protocols.Time    { return e.h.now }
func (e *fakeEnv) Clock() protocols.Time  { return e.h.now }
func (e *fakeEnv) Rand() *rand.Rand       { return e.rand }
func (e *fakeEnv) Auth() protocols.Auth   { return e.auth }

func (e *fakeEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.h.sent = append(e.h.sent, sentMessage{to: to, path: e.path, m: m})
}

func (e *fakeEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	e.MulticastBad(to, m, func(protocols.NodeID) bool { return false })
}

func (e *fakeEnv) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	for _, id := range to {
		if id != e.h.self {
			e.h.sent = append(e.h.sent, sentMessage{to: id, path: e.path, m: m, hasBadSeal: bad(id)})
		}
	}
}

func (e *fakeEnv) Post(int, protocols.Message) {}

func (e *fakeEnv) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	e.h.nextTimerID++
	e.h.timers = append(e.h.timers, timer{at: e.h.now.Add(d), t: protocols.Timer{ID: e.h.nextTimerID, Path: e.path, Kind: kind, Arg: arg}})
	return e.h.nextTimerID
}

func (e *fakeEnv) CancelTimer(protocols.TimerID)      {}
func (e *fakeEnv) Check(uint64, []protocols.SigCheck) {}
func (e *fakeEnv) Log(protocols.WireMessage)          {}
func (e *fakeEnv) LogLazily(protocols.WireMessage)    {}
func (e *fakeEnv) Compact(protocols.WireMessage)      {}
func (e *fakeEnv) Emit(protocols.Event)               {}
func (e *fakeEnv) Complete(protocols.Completion)      {}

func (e *fakeEnv) Sub(label string) protocols.Env {
	s := e.subs[label]
	if s == nil {
		path := label
		if e.path != "" {
			path = e.path + "/" + label
		}
		s = e.h.env(path)
		e.subs[label] = s
	}
	return s
}

// recordingNode exposes its Env to the test, and records its inputs.
type recordingNode struct {
	env      protocols.Env
	received int
	timeouts []protocols.Timer
}

func (s *recordingNode) Start(e protocols.Env, _ protocols.Boot) { s.env = e }

func (s *recordingNode) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {
	s.received++
}

func (s *recordingNode) Timeout(t protocols.Timer) { s.timeouts = append(s.timeouts, t) }

// fixture is a decorated node on a fake host.
type fixture struct {
	t     require.TestingT
	h     *fakeHost
	node  protocols.Node
	inner *recordingNode
	cfg   *protocols.Config
}

var table = protocols.NewMessageTable([]protocols.MessageType{protocols.RequestType(), protocols.ReplyType(), voteType()})

// voteType returns an ordering message type. It resembles Reply, but has a different class so that the tests can
// distinguish the two.
func voteType() protocols.MessageType {
	return protocols.MessageType{
		Tag: 0xF0A0, Name: "VOTE", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
		New:   func() protocols.WireMessage { return new(vote) },
		Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*vote).Timestamp} },
		Mutations: []protocols.Mutation{
			{Name: "seq+1", Apply: func(m protocols.WireMessage, _ *rand.Rand) protocols.WireMessage {
				c := *m.(*vote)
				c.Timestamp++
				return &c
			}},
			{Name: "view+1", Apply: func(m protocols.WireMessage, _ *rand.Rand) protocols.WireMessage {
				c := *m.(*vote)
				c.View++
				return &c
			}},
		},
	}
}

// vote borrows the codec of Reply.
type vote struct{ protocols.Reply }

func (*vote) Tag() protocols.Tag { return 0xF0A0 }

func findAttack(t require.TestingT, name string) protocols.Attack {
	for _, a := range All(table) {
		if a.Name == name {
			return a
		}
	}
	require.Fail(t, "no attack "+name)
	return protocols.Attack{}
}

func startAttack(
	t require.TestingT, name string, self protocols.NodeID, set map[string]int64, peers ...protocols.NodeID,
) *fixture {
	a := findAttack(t, name)
	o, err := protocols.ResolveOptions(a.Options, set)
	require.NoError(t, err)
	b := &fixture{t: t, h: &fakeHost{ring: auth.NewModelled(1, 1), self: self, now: 1000}, inner: new(recordingNode)}
	b.cfg = &protocols.Config{Cluster: 1, Self: self, N: 7, F: 2, Replicas: protocols.Replicas(7)}
	adv := a.New(b.cfg, o, append(protocols.Group{self}, peers...))
	e := adv.Env(0, b.h.env(""))
	b.node = adv.Node(0, b.inner)
	b.node.Start(e, protocols.Boot{})
	return b
}

// takeSent returns what was sent since the last call.
func (b *fixture) takeSent() []sentMessage {
	s := b.h.sent
	b.h.sent = nil
	return s
}

// advance advances the time and fires the timers that are due.
func (b *fixture) advance(d time.Duration) {
	end := b.h.now.Add(d)
	for fired := 0; fired < 10_000; fired++ {
		first := -1
		for i, t := range b.h.timers {
			if t.at <= end && (first < 0 || t.at < b.h.timers[first].at) {
				first = i
			}
		}
		if first < 0 {
			break
		}
		t := b.h.timers[first]
		b.h.timers = append(b.h.timers[:first], b.h.timers[first+1:]...)
		b.h.now = t.at
		b.node.Timeout(t.t)
	}
	b.h.now = end
}

func (b *fixture) receive(from protocols.NodeID, path string, m protocols.WireMessage) {
	b.node.Receive(&protocols.Envelope{From: from, To: b.h.self, Path: path, Type: table.Lookup(m.Tag())}, m, protocols.Verdicts{})
}

func newVote(seq uint64) *vote { return &vote{protocols.Reply{View: 1, Timestamp: seq}} }

func encode(t require.TestingT, m protocols.WireMessage) string {
	b, err := m.MarshalMsg(nil)
	require.NoError(t, err)
	return string(b)
}

// countByReceiver returns two counts per receiver: the messages that equal m, and the messages that differ from m.
func countByReceiver(t *testing.T, s []sentMessage, m protocols.WireMessage) (same, other map[protocols.NodeID]int) {
	same, other = map[protocols.NodeID]int{}, map[protocols.NodeID]int{}
	for _, x := range s {
		if encode(t, x.m) == encode(t, m) {
			same[x.to]++
		} else {
			other[x.to]++
		}
	}
	return same, other
}
