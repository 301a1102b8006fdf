// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// After each scenario world.finish asserts that all operations were answered, that the observer
// of compositions saw no two histories that contradict each other, and that replaying the
// order gives the state that the replicas have.

const c0 = protocols.FirstClient

func aliph() protocols.Entry    { return composition.Aliph(pbft.Protocol()) }
func azyzzyva() protocols.Entry { return composition.AZyzzyva(pbft.Protocol()) }

func chainBackup() protocols.Entry {
	return abstract.Compose("chain-backup", "", "", chain.Kind(0), backup.Over(pbft.Protocol(), backup.DefaultQuota))
}

func crash(from time.Duration, length time.Duration, who ...protocols.NodeID) func(*netsim.Config) {
	return func(c *netsim.Config) {
		c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(from), For: length, Nodes: who})
	}
}

// slow delays everything from some nodes to others.
func slow(d time.Duration, from, to nodes) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultDelay, Nodes: from, Peers: to, OneWay: true, Delay: d}
}

func faults(f ...netsim.Fault) func(*netsim.Config) {
	return func(c *netsim.Config) { c.Faults = append(c.Faults, f...) }
}

// One client without faults stays in Quorum: two delays, eight messages, two MAC
// operations per replica and request.
func TestQuorumAlone(t *testing.T) {
	const requests = 1000
	w := newWorld(t, setup{Entry: aliph(), Clients: 1, PerClient: requests, Options: map[string]int64{"checkpoint": 4096}})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: requests}, w.served())
	stats := w.Sim.Stats()
	for _, mt := range stats.Types {
		switch mt.Name {
		case "REQ", "RESP":
			require.EqualValues(t, 4*requests, mt.Sent, mt.Name)
		default:
			require.Zero(t, mt.Sent, mt.Name)
		}
	}
	for _, s := range w.Samples {
		require.Equal(t, 2*hop, s.Finished.Sub(s.Sent))
	}
	for i := range w.N {
		ops := stats.Node(protocols.NodeID(i)).Ops
		require.EqualValues(t, 2*requests, ops[protocols.OpMAC]+ops[protocols.OpMACVerify])
		require.Zero(t, ops[protocols.OpSign]+ops[protocols.OpVerify])
	}
}

// Requests of two clients get to the replicas in opposite orders: nothing commits in
// Quorum, and both do in Chain.
func TestContentionMovesToChain(t *testing.T) {
	w := newWorld(t, setup{Entry: aliph(), Clients: 2, PerClient: 1, Config: faults(slow(hop/2, nodes{c0}, nodes{2, 3}), slow(hop/2, nodes{c0 + 1}, nodes{0, 1}))})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{2: 2}, w.served())
}

// With a crashed replica neither Quorum nor Chain commits anything, and Backup more and
// more.
func TestCrashedReplica(t *testing.T) {
	w := newWorld(t, setup{Entry: aliph(), Clients: 2, PerClient: 40, Config: crash(0, 0, 3)})
	w.finish(t, 10*time.Minute)
	for instance := range w.served() {
		require.Zero(t, instance%3, "instance %d committed something", instance)
	}
	k := w.quotas(0)
	require.Greater(t, len(k), 3)
	for i := range k {
		require.EqualValues(t, 1<<i, k[i])
	}
}

// resigned returns an ABORT with another history and a good signature of the liar.
func resigned(env protocols.Env, a *abstract.Abort, change func(*abstract.History)) *abstract.Abort {
	c := *a
	c.History.Entries = append([]abstract.Entry(nil), a.History.Entries...)
	c.History.Stable = append([]abstract.Mark(nil), a.History.Stable...)
	change(&c.History)
	c.Signature = env.Auth().Sign(abstract.TagAbort, c.Digest(env.Auth()))
	return &c
}

// A replica signs invented, longer and malformed histories, other ones for each client.
func TestGarbageHistories(t *testing.T) {
	for liar := range protocols.NodeID(4) {
		for _, lie := range []func(to protocols.NodeID, h *abstract.History){
			func(to protocols.NodeID, h *abstract.History) {
				for i := range 3 {
					h.Entries = append(h.Entries, abstract.Entry{Client: to + 1, Timestamp: uint64(1000 + i)})
				}
			},
			func(to protocols.NodeID, h *abstract.History) { h.Entries = h.Entries[:len(h.Entries)/int(1+to-c0)] },
			func(to protocols.NodeID, h *abstract.History) {
				if h.Stable = nil; to > c0 {
					h.Stable = []abstract.Mark{{Position: 1 << 61}}
				}
			},
			func(_ protocols.NodeID, h *abstract.History) {
				h.Stable = append(h.Stable, abstract.Mark{Position: h.Len(), State: protocols.Digest{1}})
			},
		} {
			w := newWorld(t, setup{
				Entry: aliph(), Clients: 3, PerClient: 20, Config: crash(50*time.Millisecond, time.Second, (liar+1)%4),
				Liars: actors{liar: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if a, ok := m.(*abstract.Abort); ok && to.IsClient() {
						return resigned(env, a, func(h *abstract.History) { lie(to, h) })
					}
					return m
				})},
			})
			w.finish(t, 10*time.Minute)
		}
	}
}

// No replica begins an instance with a proof that is none. (An init history that is not
// what follows cannot be sent at all: replicas compute it from the proof.)
func TestTamperedProofs(t *testing.T) {
	for name, tamper := range map[string]func(p []abstract.Abort) []abstract.Abort{
		"none":             func(p []abstract.Abort) []abstract.Abort { return p },
		"a signer twice":   func(p []abstract.Abort) []abstract.Abort { return []abstract.Abort{p[0], p[1], p[1]} },
		"another order":    func(p []abstract.Abort) []abstract.Abort { return []abstract.Abort{p[1], p[0], p[2]} },
		"too few":          func(p []abstract.Abort) []abstract.Abort { return p[:2] },
		"too many":         func(p []abstract.Abort) []abstract.Abort { return append(p, p[2]) },
		"another instance": func(p []abstract.Abort) []abstract.Abort { p[1].Instance, p[1].Next = 2, 3; return p },
		"another successor": func(p []abstract.Abort) []abstract.Abort {
			for i := range p {
				p[i].Next = 4
			}
			return p
		},
		"a bad signature": func(p []abstract.Abort) []abstract.Abort {
			p[2].Signature = append([]byte(nil), p[2].Signature...)
			p[2].Signature[7] ^= 1
			return p
		},
		"another history": func(p []abstract.Abort) []abstract.Abort { p[0].History.Entries = nil; return p },
		"another name": func(p []abstract.Abort) []abstract.Abort {
			p[0].Replica, p[1].Replica, p[2].Replica = 1, 2, 3
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			sent := 0
			change := func(p []abstract.Abort) []abstract.Abort {
				if len(p) == 0 {
					return p
				}
				sent++
				return tamper(append([]abstract.Abort(nil), p...))
			}
			w := newWorld(t, setup{
				Entry: aliph(), Clients: 1, PerClient: 8, Config: faults(netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(5 * hop), For: 150 * time.Millisecond, Nodes: nodes{c0}, Peers: nodes{3}}),
				Liars: actors{c0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					switch m := m.(type) {
					case *abstract.Req:
						c := *m
						c.Init = change(m.Init)
						return &c
					case *abstract.Panic:
						c := *m
						c.Init = change(m.Init)
						return &c
					}
					return m
				})},
			})
			require.NoError(t, w.Sim.Run(protocols.Time(5*time.Second)))
			require.Empty(t, w.Sim.Finish())
			require.NotZero(t, sent)
			for i := range w.N {
				r := w.replica(protocols.NodeID(i))
				require.Equal(t, name == "none", r.Number() > 1, "replica %d is in instance %d", i, r.Number())
			}
		})
	}
}

// A stopped instance answers everything with the same ABORT, and executes nothing.
func TestStoppedForEver(t *testing.T) {
	var aborts [4][]protocols.Digest
	answer := hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok && a.Instance == 1 && to == c0 {
			aborts[env.Self()] = append(aborts[env.Self()], a.Digest(env.Auth()))
		}
		return m
	})
	w := newWorld(t, setup{
		Entry: shortBackups(), Clients: 2, PerClient: 20, Taps: actors{0: answer, 1: answer, 2: answer, 3: answer},
		// The client panics for instance 1 with its fifth request, and goes on asking there.
		Liars: actors{c0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*abstract.Req); ok && r.Request.Timestamp >= 5 {
				env.Send(to, &abstract.Panic{Instance: 1, Timestamp: r.Request.Timestamp, Again: true})
				again := abstract.Req{Instance: 1, Request: protocols.Request{Client: r.Request.Client, Timestamp: r.Request.Timestamp + 100, Op: r.Request.Op}}
				again.Auth = env.Auth().MACs(abstract.TagReq, protocols.Replicas(4), again.Digest(env.Auth()))
				env.Send(to, &again)
			}
			return m
		})},
	})
	w.finish(t, time.Minute)
	for i := range aborts {
		require.GreaterOrEqual(t, len(aborts[i]), 3, "the budget of the client allows three in a row")
		for _, d := range aborts[i] {
			require.Equal(t, aborts[i][0], d, "replica %d", i)
		}
	}
}

// An ORDER or CHAIN that comes when its receiver has stopped executes nothing.
func TestLateOrders(t *testing.T) {
	for _, entry := range []protocols.Entry{azyzzyva(), chainBackup()} {
		w := newWorld(t, setup{Entry: entry, Clients: 3, PerClient: 10, Config: faults(
			netsim.Fault{Kind: netsim.FaultDelay, At: protocols.Time(20 * hop), For: 2 * time.Second, Nodes: nodes{0}, Peers: nodes{1, 3}, OneWay: true, Delay: 1500 * time.Millisecond})})
		w.finish(t, 10*time.Minute)
		require.NotEmpty(t, w.quotas(2), "it switched")
	}
}

// begun notes with which histories replicas begin an instance.
type begun struct {
	w    *world
	what map[uint64]map[protocols.Digest]bool
}

func (b *begun) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventProtocol && ev.Path == "" && len(ev.Note) > 6 && ev.Note[:6] == abstract.NoteBegins {
		if b.what[ev.View] == nil {
			b.what[ev.View] = make(map[protocols.Digest]bool)
		}
		b.what[ev.View][b.w.replica(node).History()] = true
	}
}

func (b *begun) Finish(protocols.Time) []protocols.Violation { return nil }

// Two clients begin an instance with different histories, h.a and h.b; that one ends
// too, and all three are there in the end.
func TestDifferentInitHistories(t *testing.T) {
	b := &begun{what: make(map[uint64]map[protocols.Digest]bool)}
	at := protocols.Time(20 * hop)
	after := func(f netsim.Fault) netsim.Fault { f.At, f.For = at, 250*time.Millisecond; return f }
	w := newWorld(t, setup{
		Entry:   abstract.Compose("q-q-backup", "", "", quorum.Kind(), quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:    []shift{{Ops: 6}, {Begin: 21 * hop, Ops: 1}, {Begin: 21 * hop, Ops: 1}},
		Options: map[string]int64{"delta": int64(20 * time.Millisecond)},
		Config: func(c *netsim.Config) {
			c.Observers = append(c.Observers, b)
			c.Faults = append(c.Faults,
				after(slow(hop/2, nodes{c0 + 1}, nodes{2, 3})), after(slow(hop/2, nodes{c0 + 2}, nodes{0, 1})),
				after(slow(100*time.Millisecond, nodes{3}, nodes{c0 + 1})), after(slow(100*time.Millisecond, nodes{0}, nodes{c0 + 2})))
		},
	})
	b.w = w
	w.finish(t, time.Minute)
	require.Equal(t, 6, w.served()[1])
	require.Greater(t, len(b.what[2]), 1, "instance 2 began with one history only: %v", w.instances(0))
}

// A replica in the middle of a chain alters an operation and authenticates that, as far
// as its own keys go.
func TestAlteredOperation(t *testing.T) {
	const f, n, self = 2, 7, 3
	altered := 0
	w := newWorld(t, setup{F: f, Entry: chainBackup(), Clients: 2, PerClient: 10, Liars: actors{self: hook(
		func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			c, ok := m.(*chain.Chain)
			if !ok || c.Position < 4 {
				return m
			}
			altered++
			lie := *c
			lie.Items = append([]chain.Item(nil), c.Items...)
			r := lie.Items[0].Request.Request.Clone()
			r.Op = append(append([]byte(nil), r.Op...), 1)
			lie.Items[0].Request.Request = *r
			return remade(env, &lie, n, f)
		})}})
	w.finish(t, 10*time.Minute)
	require.NotZero(t, altered)
	require.NotEmpty(t, w.quotas(0), "it switched")
}

// remade replaces the sender's own MACs in a chain authenticator by those over the present
// content.
func remade(env protocols.Env, c *chain.Chain, n, f int) *chain.Chain {
	self := int(env.Self())
	c.MACs = append([]byte(nil), c.MACs...)
	at := 0
	for to := self + 1; to <= min(self+f+1, n-1); to++ {
		at += (self - max(0, to-f-1)) * protocols.MACSize // those of others
		copy(c.MACs[at:], env.Auth().MACs(chain.TagChain, protocols.Group{protocols.NodeID(to)}, c.Digest(env.Auth())))
		at += protocols.MACSize
	}
	return c
}

// The tail answers something else than was executed.
func TestLyingTail(t *testing.T) {
	lies := 0
	w := newWorld(t, setup{Entry: chainBackup(), Clients: 1, PerClient: 10, Liars: actors{3: hook(
		func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			r, ok := m.(*chain.Resp)
			if !ok {
				return m
			}
			lies++
			c := *r
			c.Result = []byte("a lie")
			// Its own MAC is good; that of the replica before it is not over this result.
			auth := env.Auth()
			d := auth.Digest(c.Result)
			b := binary.BigEndian.AppendUint64(nil, c.Instance)
			b = binary.BigEndian.AppendUint64(b, c.Timestamp)
			b = binary.BigEndian.AppendUint64(b, c.Position)
			b = append(append(b, c.History[:]...), d[:]...)
			own := auth.MACs(chain.TagResp, protocols.Group{to}, auth.Digest(b))
			c.MACs = append(append([]byte(nil), c.MACs[:protocols.MACSize]...), own...)
			return &c
		})}})
	w.finish(t, 10*time.Minute)
	require.NotZero(t, lies)
	for instance := range w.served() {
		require.Zero(t, instance%2, "a chain with a lying tail committed something")
	}
}

// The head executes the fifth request, tells nobody, and is gone.
func TestHeadCrashesWithARequest(t *testing.T) {
	w := newWorld(t, setup{Entry: chainBackup(), Clients: 1, PerClient: 10, Taps: actors{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*chain.Chain); ok && c.Position >= 4 {
			return nil
		}
		return m
	})}})
	require.NoError(t, w.Sim.Run(protocols.Time(hop)))
	for w.replica(0).Length() < 5 {
		require.NoError(t, w.Sim.Run(w.Sim.Now().Add(hop/4)))
	}
	require.Len(t, w.Samples, 4)
	require.NoError(t, w.Sim.Crash(0))
	w.finish(t, 10*time.Minute)
	require.Equal(t, 4, w.served()[1])
}

// A Backup commits exactly k fresh requests, whatever the clients bring, and all replicas
// sign the same history of it.
func TestBackupCommitsExactlyK(t *testing.T) {
	quota := backup.Quota{First: 4, Growth: 1, Cap: 4}
	signed := make(map[uint64]abstract.History)
	same := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok && a.Instance%2 == 0 {
			if h, ok := signed[a.Instance]; ok {
				require.Equal(t, h, a.History, "instance %d, replica %d", a.Instance, a.Replica)
			}
			signed[a.Instance] = a.History
		}
		return m
	})
	w := newWorld(t, setup{
		Taps: actors{0: same, 1: same, 2: same, 3: same}, Options: map[string]int64{"checkpoint": 4},
		Entry: abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), quota)), Clients: 3, PerClient: 30,
		Config: faults(slow(hop/2, nodes{c0}, nodes{2, 3}), slow(hop/2, nodes{c0 + 1}, nodes{0, 1}), slow(5*hop, nodes{3}, nodes{c0}), slow(5*hop, nodes{0}, nodes{c0 + 1})),
	})
	w.finish(t, 10*time.Minute)
	for i := range w.N {
		k := w.quotas(protocols.NodeID(i))
		require.NotEmpty(t, k)
		for j := range k {
			require.EqualValues(t, 4, k[j], "replica %d: %v", i, k)
		}
	}
}

// The primary of the protocol inside a Backup is silent.
func TestSilentPrimaryInABackup(t *testing.T) {
	w := newWorld(t, setup{
		Entry:   abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 4, Growth: 1, Cap: 4})),
		Clients: 3, PerClient: 10, Liars: actors{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag()>>8 == 0x02 { // of PBFT
				return nil
			}
			return m
		})},
	})
	w.finish(t, 10*time.Minute)
	stats := w.Sim.Stats()
	require.NotZero(t, stats.Type("NEW-VIEW").Sent)
	k := w.quotas(1)
	require.NotEmpty(t, k)
	for j := range k {
		require.EqualValues(t, 4, k[j])
	}
}

// The number k doubles up to its cap while a replica is down; when it is back the fast instances
// serve again, and k begins anew.
func TestRepair(t *testing.T) {
	w := newWorld(t, setup{
		Entry:   abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 1, Growth: 2, Cap: 16})),
		Clients: 1, PerClient: 400, Options: map[string]int64{"checkpoint": 8, "delta": int64(10 * time.Millisecond)}, Config: crash(0, 0, 3),
	})
	for len(w.Samples) < 200 {
		require.NoError(t, w.Sim.Run(w.Sim.Now().Add(10*time.Millisecond)))
	}
	k := w.quotas(0)
	require.Equal(t, []uint64{1, 2, 4, 8, 16, 16, 16, 16, 16, 16}, k[:10])
	for instance := range w.served() {
		require.Zero(t, instance%2)
	}
	require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultRecover, At: w.Sim.Now(), Nodes: nodes{3}}))
	for w.served()[w.replica(0).Number()] < 20 || w.replica(0).Number()%2 == 0 { // Quorum serves
		require.NoError(t, w.Sim.Run(w.Sim.Now().Add(10*time.Millisecond)))
	}
	before := len(w.quotas(0))
	require.NoError(t, w.Sim.Crash(3))
	w.finish(t, 10*time.Minute)
	require.Greater(t, len(w.quotas(0)), before)
	require.EqualValues(t, 1, w.quotas(0)[before])
}

// Load of 1, 10, 50 and 1 clients, with requests of all sizes, goes from Quorum to Chain
// and by one request of a Backup back to Quorum.
func TestLoadDecidesTheInstance(t *testing.T) {
	plan := []shift{{Ops: 4000}}
	for i := range 49 {
		begin := 100 * time.Millisecond
		if i >= 9 {
			begin = 500 * time.Millisecond
		}
		plan = append(plan, shift{Begin: begin, Ops: 100})
	}
	w := newWorld(t, setup{Entry: aliph(), Plan: plan, OpBytes: 4096})
	w.finish(t, 10*time.Minute)
	served := w.served()
	require.Greater(t, served[1], 20)
	require.Greater(t, served[2], 4900)
	require.LessOrEqual(t, served[3], 1)
	require.Greater(t, served[4], 1000)
	require.EqualValues(t, 4, w.replica(0).Number(), "no oscillation: %v", w.instances(0))
	require.Contains(t, w.instances(0), "2 stops: low load")
	for _, k := range w.quotas(0) {
		require.LessOrEqual(t, k, uint64(1))
	}
}

// A client panics in every instance with every request.
func TestPanickingClient(t *testing.T) {
	for _, entry := range []protocols.Entry{aliph(), azyzzyva()} {
		w := newWorld(t, setup{Entry: entry, Clients: 4, PerClient: 50, Liars: actors{c0: hook(
			func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*abstract.Req); ok {
					for id := range protocols.NodeID(4) {
						env.Send(id, &abstract.Panic{Instance: r.Instance, Timestamp: r.Request.Timestamp, Init: r.Init})
					}
				}
				return m
			})}})
		w.finish(t, 10*time.Minute)
	}
}

// A primary of ZLight gives one place to different requests.
func TestEquivocatingPrimary(t *testing.T) {
	lies := 0
	w := newWorld(t, setup{Entry: azyzzyva(), Clients: 2, PerClient: 10, Liars: actors{0: hook(
		func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			o, ok := m.(*zlight.Order)
			if !ok || to != 1 || len(o.Requests) < 2 {
				return m
			}
			lies++
			c := *o
			c.Requests = []abstract.Req{o.Requests[1], o.Requests[0]}
			return &c
		})}})
	w.finish(t, 10*time.Minute)
	require.NotZero(t, lies)
	require.Zero(t, w.served()[1])
}

// A client asks a new instance for a request of the init history, once as it was and once
// with another operation: the primary passes both on and lies to nobody.
func TestTwoBodiesOfAnExecutedRequest(t *testing.T) {
	again := 0
	w := newWorld(t, setup{
		Entry: azyzzyva(), Plan: []shift{{Ops: 10}, {Begin: 5 * time.Second, Ops: 10}}, Config: crash(0, time.Second, 3),
		Liars: actors{c0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*abstract.Panic); ok && p.Timestamp == 0 {
				return nil // instance 3 has to begin although a replica is down
			}
			r, ok := m.(*abstract.Req)
			if !ok || r.Instance != 3 || len(r.Init) == 0 || to != 0 {
				return m
			}
			for more := range 2 {
				old := abstract.Req{Instance: r.Instance, Init: r.Init, Request: *r.Request.Clone()}
				old.Request.Timestamp--
				old.Request.Op = append(make([]byte, more), old.Request.Op...)
				old.Auth = env.Auth().MACs(abstract.TagReq, protocols.Replicas(4), old.Digest(env.Auth()))
				env.Send(to, &old)
			}
			return m
		})},
		Taps: actors{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if o, ok := m.(*zlight.Order); ok && o.Again && to == 1 {
				again++
			}
			return m
		})},
	})
	w.finish(t, 10*time.Minute)
	require.Equal(t, 2, again)
}

// The primary of ZLight is silent, or leaves a place out.
func TestStalledPrimary(t *testing.T) {
	for _, lie := range []func(o *zlight.Order) protocols.WireMessage{
		func(*zlight.Order) protocols.WireMessage { return nil },
		func(o *zlight.Order) protocols.WireMessage {
			c := *o
			c.Position++
			return &c
		},
	} {
		w := newWorld(t, setup{Entry: azyzzyva(), Clients: 2, PerClient: 10, Liars: actors{0: hook(
			func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if o, ok := m.(*zlight.Order); ok {
					return lie(o)
				}
				return m
			})}})
		w.finish(t, 10*time.Minute)
		for instance := range w.served() {
			require.Zero(t, instance%2)
		}
	}
}

// Replicas stop while they know of different checkpoints as stable, one has missed
// requests, and another one gives it wrong bodies.
func TestAbortAtACheckpoint(t *testing.T) {
	for seed := range uint64(10) {
		from := protocols.Time(5 + seed)
		w := newWorld(t, setup{
			Entry: azyzzyva(), Seed: seed, Clients: 3, PerClient: 40, Options: map[string]int64{"checkpoint": 4},
			Liars: actors{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if f, ok := m.(*abstract.Fetched); ok {
					c := abstract.Fetched{}
					for i := range f.Requests {
						r := f.Requests[i].Clone()
						r.Op = append(append([]byte(nil), r.Op...), 1)
						c.Requests = append(c.Requests, *r)
					}
					return &c
				}
				return m
			})},
			Config: faults(
				netsim.Fault{Kind: netsim.FaultDelay, At: from * protocols.Time(hop), For: 500 * time.Millisecond, Nodes: nodes{0, 1}, Peers: nodes{2}, OneWay: true, Delay: 10 * hop},
				netsim.Fault{Kind: netsim.FaultPartition, At: (from + 9) * protocols.Time(hop), For: 400 * time.Millisecond, Nodes: nodes{3}, Peers: nodes{0, 1, 2}},
			),
		})
		w.finish(t, 10*time.Minute)
		require.NotEmpty(t, w.quotas(2), "it switched")
	}
}

// With more than f liars the invariants break, and the observer notices. Two replicas
// deny what was committed.
func TestTwoLiarsBreakIt(t *testing.T) {
	deny := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok {
			return resigned(env, a, func(h *abstract.History) { h.Entries = nil })
		}
		return m
	})
	w := newWorld(t, setup{Entry: quorumBackup(), Plan: []shift{{Ops: 100}, {Begin: 50 * hop, Ops: 10}}, Liars: actors{2: deny, 3: deny}})
	require.NoError(t, w.Sim.Run(protocols.Time(10*time.Second)))
	require.Contains(t, broken(w.Sim.Finish()), abstract.AbortOrder)
}

func broken(v []protocols.Violation) (names []string) {
	for i := range v {
		names = append(names, v[i].Invariant)
	}
	return names
}

// Of many clients whose instance ends a few carry its history to the next one, whatever kind
// that is; the others hear where the replicas are.
func TestFewClientsCarryTheProof(t *testing.T) {
	const clients = 100
	carriers, seen := make(map[uint64]map[protocols.NodeID]bool), make(map[uint64]map[protocols.NodeID]bool)
	note := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		var a backup.Ask
		switch m := m.(type) {
		case *abstract.Req:
			a.Instance, a.Init = m.Instance, m.Init
		case *abstract.Panic:
			a.Instance, a.Init = m.Instance, m.Init
		case *protocols.Request:
			_, err := a.UnmarshalMsg(m.Op)
			require.NoError(t, err)
		default:
			return m
		}
		for _, set := range []map[uint64]map[protocols.NodeID]bool{carriers, seen} {
			if set[a.Instance] == nil {
				set[a.Instance] = make(map[protocols.NodeID]bool)
			}
		}
		if seen[a.Instance][env.Self()] = true; len(a.Init) > 0 {
			carriers[a.Instance][env.Self()] = true
		}
		return m
	})
	taps := actors{}
	for i := range protocols.NodeID(clients) {
		taps[c0+i] = note
	}
	w := newWorld(t, setup{
		Entry: azyzzyva(), Clients: clients, PerClient: 6, Taps: taps, Config: crash(8*hop, 0, 3),
		Options: map[string]int64{"checkpoint": 4096},
	})
	w.finish(t, 10*time.Minute)
	require.Greater(t, len(carriers), 4)
	for i, who := range carriers {
		require.LessOrEqual(t, len(who), 24, "instance %d, which %d clients asked", i, len(seen[i]))
	}
	require.Greater(t, len(seen[2]), 32, "the carriers, and the first group of the lobby")
	require.NotEmpty(t, carriers[2])
}

// A client that was away while instances came and went goes to the present one at once, on the
// word of f+1 replicas; one liar does not keep it from that, and does not lead it astray.
func TestLateClientGoesToThePresentInstance(t *testing.T) {
	asked := make(map[uint64]bool)
	w := newWorld(t, setup{
		Entry: azyzzyva(), Plan: []shift{{Ops: 200}, {Begin: time.Minute, Ops: 1}},
		Taps: actors{c0 + 1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*abstract.Req); ok {
				asked[r.Instance] = true
			}
			return m
		})},
		Liars: actors{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *abstract.Resp:
				if m.Instance%2 == 1 { // no ZLight serves
					return nil
				}
			case *abstract.Here:
				if to == c0+1 { // the first answer that it gets
					return &abstract.Here{Instance: m.Instance + 100}
				}
			}
			return m
		})},
	})
	require.True(t, w.Answered(t, time.Minute, 200))
	present := w.replica(1).Number()
	require.Greater(t, present, uint64(6))
	w.finish(t, 10*time.Minute)
	require.True(t, asked[1])
	for i := uint64(2); i < present; i++ {
		require.False(t, asked[i], "it asked instance %d on its way to %d", i, present)
	}
	require.False(t, asked[present+100])
}
