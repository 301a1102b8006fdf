// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

type countsByNode = map[protocols.NodeID]int

const aClient = protocols.FirstClient + 3

var allNodes = append(protocols.Replicas(7), aClient)

func TestNames(t *testing.T) {
	var names []string
	for _, a := range All(nil) {
		names = append(names, a.Name)
		require.NotEmpty(t, a.Doc)
		_, err := protocols.ResolveOptions(a.Options, nil)
		require.NoError(t, err)
		for _, o := range a.Options {
			require.NotEmpty(t, o.Doc)
			if o.Kind != protocols.OptionBool && o.Kind != protocols.OptionChoice {
				require.True(t, o.Min <= o.Default && o.Default <= o.Max, "%s.%s", a.Name, o.Name)
			}
		}
		require.Panics(t, func() { a.New(&protocols.Config{}, protocols.Options{}, nil) }, "a table is needed to build one")
	}
	require.Equal(t, []string{"silent", "silent-to", "selective", "delay", "bad-macs", "equivocate", "double-vote", "mutate", "wrong-replies", "byzzfuzz", "stale", "replay", "flood", "twins", "questions", "forge", "alter"}, names)
}

func TestSilent(t *testing.T) {
	b := startAttack(t, "silent", 0, nil)
	b.inner.env.Multicast(allNodes, newVote(1))
	b.inner.env.Send(3, newVote(1))
	b.inner.env.Sub("inner").Send(3, newVote(1))
	require.Empty(t, b.takeSent())
	b.inner.env.Send(0, newVote(1))
	require.Len(t, b.takeSent(), 1, "messages to oneself are left alone")
	b.receive(1, "", newVote(1))
	require.Equal(t, 1, b.inner.received)
}

func TestWindow(t *testing.T) {
	b := startAttack(t, "silent", 0, map[string]int64{"after": int64(time.Second), "until": int64(2 * time.Second)})
	for _, want := range []int{1, 0, 1} {
		b.inner.env.Send(3, newVote(1))
		require.Len(t, b.takeSent(), want)
		b.advance(time.Second)
	}
}

// If a process starts before the run does, the attack's active period is measured from the start of the run.
func TestWindowOfALateRun(t *testing.T) {
	b := startAttack(t, "silent", 0, map[string]int64{"until": int64(time.Second)})
	begins := b.h.now.Add(2 * time.Second)
	b.cfg.Elapsed = func() time.Duration { return b.h.now.Sub(begins) }
	for _, want := range []int{1, 1, 0, 1} {
		b.inner.env.Send(3, newVote(1))
		require.Len(t, b.takeSent(), want)
		b.advance(time.Second)
	}
}

func TestSilentTo(t *testing.T) {
	m := newVote(1)
	for _, c := range []struct {
		set   map[string]int64
		peers []protocols.NodeID
		want  countsByNode
	}{
		{nil, nil, countsByNode{1: 1, 2: 1, 3: 1, 4: 1, 5: 1, aClient: 1}}, // self is 6, so the victim is 0
		{map[string]int64{"first": 5, "count": 3}, nil, countsByNode{1: 1, 2: 1, 3: 1, 4: 1, aClient: 1}},
		{map[string]int64{"first": 5, "count": 3, "clients": 1}, nil, countsByNode{1: 1, 2: 1, 3: 1, 4: 1}},
		{map[string]int64{"count": 7}, []protocols.NodeID{2}, countsByNode{2: 1, aClient: 1}},
		{map[string]int64{"count": 0}, nil, countsByNode{0: 1, 1: 1, 2: 1, 3: 1, 4: 1, 5: 1, aClient: 1}},
	} {
		b := startAttack(t, "silent-to", 6, c.set, c.peers...)
		b.inner.env.Multicast(allNodes, m)
		same, other := countByReceiver(t, b.takeSent(), m)
		require.Equal(t, c.want, same)
		require.Empty(t, other)
	}
}

func TestSelective(t *testing.T) {
	b := startAttack(t, "selective", 0, nil)
	reached := countsByNode{}
	for seq := range uint64(50) {
		b.inner.env.Multicast(allNodes, newVote(seq))
		s := b.takeSent()
		require.LessOrEqual(t, len(s), 3+1, "f+1 replicas and the client")
		for _, x := range s {
			reached[x.to]++
		}
	}
	require.Len(t, reached, 7, "the subset varies")
	require.Equal(t, 50, reached[aClient])

	b = startAttack(t, "selective", 0, map[string]int64{"reach": 4, "fixed": 1})
	b.inner.env.Multicast(allNodes, newVote(0))
	first := b.takeSent()
	for seq := range uint64(10) {
		b.inner.env.Multicast(allNodes, newVote(seq))
		now := b.takeSent()
		require.Len(t, now, len(first))
		for i := range now {
			require.Equal(t, first[i].to, now[i].to)
		}
	}
}

func TestDelay(t *testing.T) {
	b := startAttack(t, "delay", 0, map[string]int64{"by": int64(time.Second), "class": 2, "first": 1, "count": 3})
	m := newVote(1)
	b.inner.env.Sub("inner").Multicast(protocols.Replicas(7), m)
	b.inner.env.Send(aClient, &protocols.Reply{})
	own := b.inner.env.SetTimer(time.Second, 5, 6)
	require.Len(t, b.takeSent(), 3+1, "other receivers and other classes are not delayed")
	b.advance(time.Second - 1)
	require.Empty(t, b.takeSent())
	b.advance(1)
	late := b.takeSent()
	require.Len(t, late, 3)
	for _, s := range late {
		require.Equal(t, sentMessage{to: s.to, path: "inner", m: m}, s)
	}
	require.Equal(t, []protocols.Timer{{ID: own, Kind: 5, Arg: 6}}, b.inner.timeouts, "the node sees its own timer and no other")

	b = startAttack(t, "delay", 0, nil)
	for seq := range uint64(maxHeldMessages + 10) {
		b.inner.env.Send(1, newVote(seq))
	}
	require.Len(t, b.takeSent(), 10, "messages beyond the bound are sent immediately")
	b.advance(time.Minute)
	require.Len(t, b.takeSent(), maxHeldMessages)
}

func TestBadMACs(t *testing.T) {
	b := startAttack(t, "bad-macs", 1, map[string]int64{"count": 2}, 2)
	m := newVote(1)
	b.inner.env.Multicast(allNodes, m)
	bad := countsByNode{}
	for _, s := range b.takeSent() {
		require.Same(t, m, s.m)
		if s.hasBadSeal {
			bad[s.to]++
		}
	}
	require.Equal(t, countsByNode{3: 1}, bad, "2 and 3 are the victims, 2 colludes")
}

// A Byzantine client can send an authenticator that verifies at some replicas and not at others.
func TestBadMACsInAuthenticator(t *testing.T) {
	b := startAttack(t, "bad-macs", aClient, map[string]int64{"first": 2, "count": 3})
	r := &protocols.Request{Client: aClient, Timestamp: 9, Op: []byte("op")}
	r.Auth = b.inner.env.Auth().MACs(protocols.TagRequest, b.cfg.Replicas, r.Digest(b.inner.env.Auth()))
	before := encode(t, r)
	b.inner.env.Multicast(b.cfg.Replicas, r)
	require.Equal(t, before, encode(t, r), "messages are immutable")
	copies := b.takeSent()
	require.Len(t, copies, 7)
	for i, s := range copies {
		a := auth.New(b.h.ring.Keys(protocols.NodeID(i)), "", nil)
		p := s.m.(*protocols.Request).Part(a, "")
		require.Equal(t, i < 2 || i > 4, a.VerifyPart(&p, i, len(b.cfg.Replicas)), "replica %d", i)
	}
}

func TestEquivocate(t *testing.T) {
	b := startAttack(t, "equivocate", 0, nil, 5)
	lies, originals := 0, 0
	for seq := range uint64(40) {
		m := newVote(seq * 10)
		b.inner.env.Multicast(allNodes, m)
		same, other := countByReceiver(t, b.takeSent(), m)
		require.Equal(t, 1, same[5], "peers receive the original")
		require.Equal(t, 7, len(same)+len(other), "each node receives one version")
		lies, originals = lies+len(other), originals+len(same)
	}
	require.Greater(t, lies, 60)
	require.Greater(t, originals, 60)

	b = startAttack(t, "equivocate", 0, map[string]int64{"share": 1000})
	r := &protocols.Request{Client: aClient, Op: []byte("op")}
	b.inner.env.Multicast(allNodes, r)
	same, other := countByReceiver(t, b.takeSent(), r)
	require.Len(t, same, 7, "other classes are left alone")
	require.Empty(t, other)
}

func TestDoubleVote(t *testing.T) {
	b := startAttack(t, "double-vote", 0, nil, 5)
	m := newVote(3)
	b.inner.env.Multicast(allNodes, m)
	same, other := countByReceiver(t, b.takeSent(), m)
	require.Equal(t, countsByNode{1: 1, 2: 1, 3: 1, 4: 1, 5: 1, 6: 1, aClient: 1}, same)
	require.Equal(t, countsByNode{1: 1, 2: 1, 3: 1, 4: 1, 6: 1, aClient: 1}, other)
}

func TestMutate(t *testing.T) {
	b := startAttack(t, "mutate", 0, nil)
	m := newVote(3)
	b.inner.env.Multicast(allNodes, m)
	s := b.takeSent()
	same, other := countByReceiver(t, s, m)
	require.Empty(t, same)
	require.Len(t, other, 7)
	for i := range s {
		require.Equal(t, encode(t, s[0].m), encode(t, s[i].m), "all nodes receive the same mutation")
	}
	b = startAttack(t, "mutate", 0, map[string]int64{"rate": 0})
	b.inner.env.Multicast(allNodes, m)
	same, _ = countByReceiver(t, b.takeSent(), m)
	require.Len(t, same, 7)
}

// A mutated message passes admission if the authenticators inside it are the attacker's own.
func TestMutatedMessagesAreReauthenticated(t *testing.T) {
	for _, signed := range []bool{false, true} {
		b := startAttack(t, "mutate", aClient, map[string]int64{"class": 0})
		a := b.inner.env.Auth()
		r := &protocols.Request{Client: aClient, Timestamp: 9, Op: []byte("op"), Signed: signed}
		if signed {
			r.Auth = a.Sign(protocols.TagRequest, r.Digest(a))
		} else {
			r.Auth = a.MACs(protocols.TagRequest, b.cfg.Replicas, r.Digest(a))
		}
		b.inner.env.Multicast(b.cfg.Replicas, r)
		same, other := countByReceiver(t, b.h.sent, r)
		require.Empty(t, same)
		require.Len(t, other, 7)
		for i, s := range b.takeSent() {
			a := auth.New(b.h.ring.Keys(protocols.NodeID(i)), "", nil)
			p := s.m.(*protocols.Request).Part(a, "")
			require.True(t, a.VerifyPart(&p, i, len(b.cfg.Replicas)))
		}
	}
	// The attacker cannot authenticate another node's request.
	b := startAttack(t, "mutate", 0, map[string]int64{"class": 0})
	theirs := auth.New(b.h.ring.Keys(aClient), "", nil)
	r := &protocols.Request{Client: aClient, Timestamp: 9, Op: []byte("op")}
	r.Auth = theirs.MACs(protocols.TagRequest, b.cfg.Replicas, r.Digest(theirs))
	b.inner.env.Send(1, r)
	a := auth.New(b.h.ring.Keys(1), "", nil)
	mutated := b.takeSent()[0].m.(*protocols.Request)
	p := mutated.Part(a, "")
	require.NotEqual(t, encode(t, r), encode(t, mutated))
	require.False(t, a.VerifyPart(&p, 1, len(b.cfg.Replicas)))
}

func TestWrongReplies(t *testing.T) {
	var first string
	for _, self := range []protocols.NodeID{0, 1} {
		b := startAttack(t, "wrong-replies", self, nil)
		m := &protocols.Reply{Timestamp: 4, Result: []byte("yes")}
		b.inner.env.Send(aClient, m)
		b.inner.env.Send(3, m)
		s := b.takeSent()
		require.Equal(t, []byte("yes\x01"), s[0].m.(*protocols.Reply).Result)
		require.Same(t, m, s[1].m, "replicas receive the original")
		if first == "" {
			first = encode(t, s[0].m)
		}
		require.Equal(t, first, encode(t, s[0].m), "colluding replicas send the same wrong reply")
	}
}

func TestByzzFuzz(t *testing.T) {
	lies := func(set map[string]int64, rounds uint64) (out []uint64) {
		b := startAttack(t, "byzzfuzz", 0, set)
		for seq := range rounds {
			m := newVote(seq * 10)
			for range 2 { // a round has several messages
				b.inner.env.Multicast(allNodes, m)
			}
			same, other := countByReceiver(t, b.takeSent(), m)
			total := 0
			for _, id := range allNodes[1:] {
				total += same[id] + other[id]
			}
			require.Equal(t, 14, total, "nothing is lost")
			if len(other) > 0 {
				out = append(out, seq)
			}
		}
		return out
	}
	hit := lies(map[string]int64{"c": 5, "r": 10}, 40)
	require.NotEmpty(t, hit)
	require.LessOrEqual(t, len(hit), 5)
	require.Less(t, hit[len(hit)-1], uint64(10), "only in the first r rounds")
	require.Empty(t, lies(map[string]int64{"c": 0}, 40))
	require.Len(t, lies(map[string]int64{"c": 1000, "r": 5}, 40), 5)
}

func TestStale(t *testing.T) {
	b := startAttack(t, "stale", 0, map[string]int64{"rate": 1000, "instead": 1})
	for seq := range uint64(10) {
		m := newVote(seq)
		b.inner.env.Multicast(protocols.Replicas(7), m)
		s := b.takeSent()
		require.Len(t, s, 6)
		old := s[0].m.(*vote).Timestamp
		if seq > 0 {
			require.Less(t, old, seq)
		}
	}
	b = startAttack(t, "stale", 0, map[string]int64{"rate": 1000})
	b.inner.env.Send(1, newVote(1))
	b.inner.env.Sub("inner").Send(1, newVote(2))
	s := b.takeSent()
	require.Len(t, s, 3)
	require.Equal(t, "", s[2].path, "an old message is sent on its original path")
}

func TestReplay(t *testing.T) {
	b := startAttack(t, "replay", 0, map[string]int64{"rate": 1000}, 3)
	b.inner.env.Sub("inner")
	b.receive(2, "inner", newVote(1))
	require.Empty(t, b.takeSent())
	b.receive(2, "inner", newVote(2))
	s := b.takeSent()
	require.Len(t, s, 5, "to all but itself and its peer")
	require.Equal(t, "inner", s[0].path)
	require.Equal(t, newVote(1), s[0].m)
	b.receive(2, "unknown", newVote(2))
	b.takeSent()
	require.Equal(t, 3, b.inner.received, "the node still gets everything")
}

func TestFlood(t *testing.T) {
	b := startAttack(t, "flood", 0, map[string]int64{"every": int64(time.Millisecond), "burst": 4, "limit": 10})
	b.advance(time.Millisecond)
	require.Empty(t, b.takeSent(), "nothing to repeat yet")
	b.receive(2, "", newVote(1))
	b.advance(time.Millisecond)
	require.Len(t, b.takeSent(), 4*6)
	b.advance(time.Second)
	require.Len(t, b.takeSent(), 6*6, "up to the limit")
	require.Empty(t, b.h.timers)
	require.Empty(t, b.inner.timeouts)
}

// drawOptions picks any allowed options, but keeps floods short.
func drawOptions(t *rapid.T, a protocols.Attack) map[string]int64 {
	set := map[string]int64{}
	for _, o := range a.Options {
		if rapid.Bool().Draw(t, "set "+o.Name) {
			lo, hi := o.Min, o.Max
			switch o.Kind {
			case protocols.OptionBool:
				lo, hi = 0, 1
			case protocols.OptionChoice:
				lo, hi = 0, int64(len(o.Choices)-1)
			}
			if o.Name == "burst" || o.Name == "limit" || o.Name == "c" {
				hi = 20
			}
			set[o.Name] = rapid.Int64Range(lo, hi).Draw(t, o.Name)
		}
	}
	return set
}

// Every attack, with any options, has these properties:
//   - Nothing panics, and no message is modified in place.
//   - Messages are sent only on the node's own paths.
//   - The wrapped node gets all its messages and timers.
//   - Colluding peers never receive false messages.
func TestAnyAttack(t *testing.T) {
	attacks := All(table)
	rapid.Check(t, func(t *rapid.T) {
		a := rapid.SampledFrom(attacks).Draw(t, "attack")
		self := rapid.SampledFrom([]protocols.NodeID{0, 3, 6, aClient}).Draw(t, "self")
		b := startAttack(t, a.Name, self, drawOptions(t, a), 5)
		inner := b.inner.env.Sub("inner")
		received, ownTimers := 0, 0
		for i := range rapid.IntRange(1, 30).Draw(t, "steps") {
			var m protocols.WireMessage = newVote(uint64(i))
			switch rapid.IntRange(0, 2).Draw(t, "message") {
			case 1:
				m = &protocols.Reply{Timestamp: uint64(i), Result: []byte{1}}
			case 2:
				m = &protocols.Request{Client: self, Timestamp: uint64(i), Op: []byte{2}, Auth: make([]byte, 7*protocols.MACSize)}
			}
			before := encode(t, m)
			switch rapid.IntRange(0, 4).Draw(t, "step") {
			case 0:
				b.inner.env.Multicast(allNodes, m)
			case 1:
				inner.Send(rapid.SampledFrom(allNodes).Draw(t, "to"), m)
			case 2:
				b.receive(2, "inner", m)
				received++
			case 3:
				b.inner.env.SetTimer(time.Duration(rapid.Int64Range(1, 1e9).Draw(t, "timer")), 1, 2)
				ownTimers++
			case 4:
				b.advance(time.Duration(rapid.Int64Range(1, 1e8).Draw(t, "advance")))
			}
			require.Equal(t, before, encode(t, m))
		}
		if a.Name != "flood" && a.Name != "questions" { // their timers may run for hours
			b.advance(2 * time.Hour)
			require.Len(t, b.inner.timeouts, ownTimers)
		}
		if a.Name != "twins" { // a twin drops messages from nodes that are connected only to the other twin
			require.Equal(t, received, b.inner.received)
		}
		for _, x := range b.inner.timeouts {
			require.Equal(t, uint64(2), x.Arg)
		}
		for _, s := range b.takeSent() {
			require.Contains(t, []string{"", "inner"}, s.path)
			if s.to == 5 && a.Name != "stale" && a.Name != "replay" {
				require.False(t, s.hasBadSeal)
			}
		}
	})
}

// The attacker keeps no state across a restart.
func TestRestartResetsTheAttacker(t *testing.T) {
	a := findAttack(t, "delay")
	o, err := protocols.ResolveOptions(a.Options, nil)
	require.NoError(t, err)
	cfg := &protocols.Config{N: 7, F: 2, Replicas: protocols.Replicas(7)}
	adv := a.New(cfg, o, nil)
	for range 2 {
		h := &fakeHost{ring: auth.NewModelled(1, 1)}
		in := new(recordingNode)
		e := adv.Env(0, h.env(""))
		n := adv.Node(0, in)
		n.Start(e, protocols.Boot{})
		in.env.Send(1, newVote(1))
		require.Empty(t, h.sent)
		require.Len(t, h.timers, 1)
		n.Timeout(h.timers[0].t)
		require.Len(t, h.sent, 1)
	}
}

func TestClientStaysAClient(t *testing.T) {
	a := findAttack(t, "silent")
	o, err := protocols.ResolveOptions(a.Options, nil)
	require.NoError(t, err)
	adv := a.New(&protocols.Config{N: 4}, o, nil)
	adv.Env(0, (&fakeHost{ring: auth.NewModelled(1, 1)}).env(""))
	in := new(recordingClient)
	c, ok := adv.Node(0, in).(protocols.Client)
	require.True(t, ok)
	c.Invoke(7, []byte("x"))
	require.Equal(t, uint64(7), in.id)
}

type recordingClient struct {
	recordingNode
	id uint64
}

func (i *recordingClient) Invoke(id uint64, _ []byte) { i.id = id }

// In each period, every other node is connected to at least one twin, and some nodes to only one. The twins agree on
// the partition, which changes between periods.
func TestTwins(t *testing.T) {
	a := findAttack(t, "twins")
	require.Equal(t, 2, a.Copies)
	o, err := protocols.ResolveOptions(a.Options, map[string]int64{"period": int64(time.Second)})
	require.NoError(t, err)
	var twins [2]*fixture
	for i := range twins {
		b := &fixture{t: t, h: &fakeHost{ring: auth.NewModelled(1, 1), self: 2, now: 1000}, inner: new(recordingNode)}
		b.cfg = &protocols.Config{Cluster: 1, Self: 2, Copy: i, N: 7, F: 2, Replicas: protocols.Replicas(7)}
		adv := a.New(b.cfg, o, protocols.Group{2})
		e := adv.Env(0, b.h.env(""))
		b.node = adv.Node(0, b.inner)
		b.node.Start(e, protocols.Boot{})
		twins[i] = b
	}
	seen := map[string]bool{}
	for range 20 {
		pattern, split := "", false
		for _, id := range allNodes {
			if id == 2 {
				continue
			}
			reached := 0
			for _, b := range twins {
				b.inner.env.Send(id, newVote(1))
				sent := len(b.takeSent())
				before := b.inner.received
				b.receive(id, "", newVote(2))
				require.Equal(t, sent, b.inner.received-before, "connectivity is symmetric")
				reached += sent
				pattern += string(rune('0' + sent))
			}
			require.NotZero(t, reached)
			split = split || reached == 1
		}
		seen[pattern] = true
		require.True(t, split)
		for _, b := range twins {
			b.advance(time.Second)
		}
	}
	require.Greater(t, len(seen), 10)
}

// loggingBehaviour is an example of a protocol-specific Behaviour.
type loggingBehaviour struct {
	Honest
	log *[]string
}

func (n loggingBehaviour) Start(a *Actor) {
	*n.log = append(*n.log, "start")
	a.SetTimer(time.Second, 7)
}

func (n loggingBehaviour) Send(a *Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	odd, even := a.Split(to, func(id protocols.NodeID) bool { return a.Outsider(id) && id%2 == 1 })
	a.Pass(e, odd, newVote(99))
	a.Pass(e, even, m)
}

func (n loggingBehaviour) Receive(a *Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if a.Chance(1000) && !a.Chance(0) {
		a.Pass(a.Env(e.Path), protocols.Group{e.From}, m)
	}
}

func (n loggingBehaviour) Timeout(a *Actor, arg uint64) {
	*n.log = append(*n.log, fmt.Sprint("timeout ", arg, " of ", a.Self(), " of ", a.Config().N, " at ", a.Now()))
}

func TestOwn(t *testing.T) {
	var log []string
	a := Own("noisy", "doc", []protocols.Option{Rate(100, "how much")}, func() *protocols.MessageTable { return table },
		func(_ *protocols.Config, o protocols.Options) Behaviour {
			log = append(log, fmt.Sprint("rate ", o.Int("rate")))
			return loggingBehaviour{log: &log}
		})
	o, err := protocols.ResolveOptions(a.Options, map[string]int64{"until": int64(2 * time.Second)})
	require.NoError(t, err)
	b := &fixture{t: t, h: &fakeHost{ring: auth.NewModelled(1, 1), self: 2}, inner: new(recordingNode)}
	adv := a.New(&protocols.Config{Cluster: 1, Self: 2, N: 7, F: 2, Replicas: protocols.Replicas(7)}, o, protocols.Group{2, 3})
	e := adv.Env(0, b.h.env(""))
	b.node = adv.Node(0, b.inner)
	b.node.Start(e, protocols.Boot{})
	b.inner.env.Multicast(protocols.Replicas(7), newVote(1))
	same, other := countByReceiver(t, b.takeSent(), newVote(1))
	require.Equal(t, map[protocols.NodeID]int{0: 1, 3: 1, 4: 1, 6: 1}, same, "peers are spared")
	require.Equal(t, map[protocols.NodeID]int{1: 1, 5: 1}, other)
	b.receive(4, "", newVote(5))
	require.Len(t, b.takeSent(), 1)
	b.advance(3 * time.Second)
	b.inner.env.Send(1, newVote(1))
	same, _ = countByReceiver(t, b.takeSent(), newVote(1))
	require.Len(t, same, 1, "correct after the attack has ended")
	require.Equal(t, []string{"rate 100", "start", "timeout 7 of 2 of 7 at 1000000000"}, log)
}
