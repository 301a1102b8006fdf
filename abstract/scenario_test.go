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

// After each scenario, testCluster.finish asserts that all operations completed, that no history invariant was
// violated, and that replaying the order reproduces the replicas' state.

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

// delayLinks delays everything from some nodes to others.
func delayLinks(d time.Duration, from, to nodes) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultDelay, Nodes: from, Peers: to, OneWay: true, Delay: d}
}

func faults(f ...netsim.Fault) func(*netsim.Config) {
	return func(c *netsim.Config) { c.Faults = append(c.Faults, f...) }
}

// One client without faults stays in Quorum: two delays, eight messages, two MAC operations per replica and request.
func TestSingleClientStaysInQuorum(t *testing.T) {
	const requests = 1000
	w := newTestCluster(t, setup{Entry: aliph(), Clients: 1, PerClient: requests, Options: map[string]int64{"checkpoint": 4096}})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: requests}, w.commitsByInstance())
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

// Requests of two clients get to the replicas in opposite orders: nothing commits in Quorum, and both do in Chain.
func TestContentionMovesToChain(t *testing.T) {
	w := newTestCluster(t, setup{Entry: aliph(), Clients: 2, PerClient: 1, Config: faults(delayLinks(hop/2, nodes{c0}, nodes{2, 3}), delayLinks(hop/2, nodes{c0 + 1}, nodes{0, 1}))})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{2: 2}, w.commitsByInstance())
}

// With a crashed replica, neither Quorum nor Chain commits anything, and the Backup's quota doubles each time.
func TestOnlyBackupCommitsWhileAReplicaIsDown(t *testing.T) {
	w := newTestCluster(t, setup{Entry: aliph(), Clients: 2, PerClient: 40, Config: crash(0, 0, 3)})
	w.finish(t, 10*time.Minute)
	for instance := range w.commitsByInstance() {
		require.Zero(t, instance%3, "instance %d committed something", instance)
	}
	k := w.backupLengths(0)
	require.Greater(t, len(k), 3)
	for i := range k {
		require.EqualValues(t, 1<<i, k[i])
	}
}

// forgeAbort returns a copy of an ABORT with an altered history, validly signed by the sender.
func forgeAbort(env protocols.Env, a *abstract.Abort, change func(*abstract.History)) *abstract.Abort {
	c := *a
	c.History.Entries = append([]abstract.Entry(nil), a.History.Entries...)
	c.History.Stable = append([]abstract.Mark(nil), a.History.Stable...)
	change(&c.History)
	c.Signature = env.Auth().Sign(abstract.TagAbort, c.Digest(env.Auth()))
	return &c
}

// A Byzantine replica signs invented, truncated and malformed histories, which differ between clients.
func TestForgedAbortHistoriesAreTolerated(t *testing.T) {
	for attacker := range protocols.NodeID(4) {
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
			w := newTestCluster(t, setup{
				Entry: aliph(), Clients: 3, PerClient: 20, Config: crash(50*time.Millisecond, time.Second, (attacker+1)%4),
				Liars: adversaries{attacker: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if a, ok := m.(*abstract.Abort); ok && to.IsClient() {
						return forgeAbort(env, a, func(h *abstract.History) { lie(to, h) })
					}
					return m
				})},
			})
			w.finish(t, 10*time.Minute)
		}
	}
}

// No replica starts an instance with an invalid proof. A wrong init history needs no test case, because replicas
// compute it from the proof.
func TestTamperedProofsAreRejected(t *testing.T) {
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
		"wrong signers": func(p []abstract.Abort) []abstract.Abort {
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
			w := newTestCluster(t, setup{
				Entry: aliph(), Clients: 1, PerClient: 8, Config: faults(netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(5 * hop), For: 150 * time.Millisecond, Nodes: nodes{c0}, Peers: nodes{3}}),
				Liars: adversaries{c0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
func TestStoppedInstanceRepeatsTheSameAbort(t *testing.T) {
	var aborts [4][]protocols.Digest
	answer := hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok && a.Instance == 1 && to == c0 {
			aborts[env.Self()] = append(aborts[env.Self()], a.Digest(env.Auth()))
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: shortBackupProtocol(), Clients: 2, PerClient: 20,
		Taps: adversaries{0: answer, 1: answer, 2: answer, 3: answer},
		// From its fifth request on, the client keeps sending PANICs and requests to instance 1.
		Liars: adversaries{c0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
		require.GreaterOrEqual(t, len(aborts[i]), 3, "the client's response budget allows three ABORTs")
		for _, d := range aborts[i] {
			require.Equal(t, aborts[i][0], d, "replica %d", i)
		}
	}
}

// An ORDER or CHAIN that arrives after its receiver has stopped is not executed.
func TestStoppedReplicaIgnoresLateBatches(t *testing.T) {
	for _, entry := range []protocols.Entry{azyzzyva(), chainBackup()} {
		w := newTestCluster(t, setup{Entry: entry, Clients: 3, PerClient: 10, Config: faults(
			netsim.Fault{Kind: netsim.FaultDelay, At: protocols.Time(20 * hop), For: 2 * time.Second, Nodes: nodes{0}, Peers: nodes{1, 3}, OneWay: true, Delay: 1500 * time.Millisecond})})
		w.finish(t, 10*time.Minute)
		require.NotEmpty(t, w.backupLengths(2), "a Backup must have run")
	}
}

// initHistoryRecorder records the digests of the init histories with which replicas start each instance.
type initHistoryRecorder struct {
	cluster *testCluster
	digests map[uint64]map[protocols.Digest]bool
}

func (b *initHistoryRecorder) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventProtocol && ev.Path == "" && len(ev.Note) > 6 && ev.Note[:6] == abstract.NoteBegins {
		if b.digests[ev.View] == nil {
			b.digests[ev.View] = make(map[protocols.Digest]bool)
		}
		b.digests[ev.View][b.cluster.replica(node).History()] = true
	}
}

func (b *initHistoryRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// Two clients start an instance with different histories, h.a and h.b. That instance aborts too, and h, a and b all
// commit eventually.
func TestDifferentInitHistoriesLoseNoRequest(t *testing.T) {
	b := &initHistoryRecorder{digests: make(map[uint64]map[protocols.Digest]bool)}
	at := protocols.Time(20 * hop)
	after := func(f netsim.Fault) netsim.Fault { f.At, f.For = at, 250*time.Millisecond; return f }
	w := newTestCluster(t, setup{
		Entry:   abstract.Compose("q-q-backup", "", "", quorum.Kind(), quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:    []clientPlan{{Ops: 6}, {Begin: 21 * hop, Ops: 1}, {Begin: 21 * hop, Ops: 1}},
		Options: map[string]int64{"delta": int64(20 * time.Millisecond)},
		Config: func(c *netsim.Config) {
			c.Observers = append(c.Observers, b)
			c.Faults = append(c.Faults,
				after(delayLinks(hop/2, nodes{c0 + 1}, nodes{2, 3})), after(delayLinks(hop/2, nodes{c0 + 2}, nodes{0, 1})),
				after(delayLinks(100*time.Millisecond, nodes{3}, nodes{c0 + 1})), after(delayLinks(100*time.Millisecond, nodes{0}, nodes{c0 + 2})))
		},
	})
	b.cluster = w
	w.finish(t, time.Minute)
	require.Equal(t, 6, w.commitsByInstance()[1])
	require.Greater(t, len(b.digests[2]), 1, "instance 2 began with one history only: %v", w.instanceEvents(0))
}

// A middle replica of the chain alters an operation and recomputes its own MACs.
func TestChainRejectsAlteredOperation(t *testing.T) {
	const f, n, self = 2, 7, 3
	altered := 0
	w := newTestCluster(t, setup{F: f, Entry: chainBackup(), Clients: 2, PerClient: 10, Liars: adversaries{self: hook(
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
			return reauthenticate(env, &lie, n, f)
		})}})
	w.finish(t, 10*time.Minute)
	require.NotZero(t, altered)
	require.NotEmpty(t, w.backupLengths(0), "a Backup must have run")
}

// reauthenticate recomputes the sender's MACs in the chain authenticator for the altered message.
func reauthenticate(env protocols.Env, c *chain.Chain, n, f int) *chain.Chain {
	self := int(env.Self())
	c.MACs = append([]byte(nil), c.MACs...)
	at := 0
	for to := self + 1; to <= min(self+f+1, n-1); to++ {
		at += (self - max(0, to-f-1)) * protocols.MACSize // skip the predecessors' MACs
		copy(c.MACs[at:], env.Auth().MACs(chain.TagChain, protocols.Group{protocols.NodeID(to)}, c.Digest(env.Auth())))
		at += protocols.MACSize
	}
	return c
}

// The tail replies with a forged result.
func TestClientRejectsForgedReplyOfTail(t *testing.T) {
	forgeries := 0
	w := newTestCluster(t, setup{Entry: chainBackup(), Clients: 1, PerClient: 10, Liars: adversaries{3: hook(
		func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			r, ok := m.(*chain.Resp)
			if !ok {
				return m
			}
			forgeries++
			c := *r
			c.Result = []byte("a lie")
			// The tail's MAC is valid, but its predecessor's MAC covers the real result.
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
	require.NotZero(t, forgeries)
	for instance := range w.commitsByInstance() {
		require.Zero(t, instance%2, "Chain committed despite a forged reply")
	}
}

// The head executes the fifth request and crashes before forwarding it.
func TestRequestCommitsAfterHeadCrashesBeforeForwarding(t *testing.T) {
	w := newTestCluster(t, setup{Entry: chainBackup(), Clients: 1, PerClient: 10, Taps: adversaries{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
	require.Equal(t, 4, w.commitsByInstance()[1])
}

// A Backup commits exactly k fresh requests, whichever proofs the clients carry, and all replicas sign the same
// history.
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
	w := newTestCluster(t, setup{
		Taps: adversaries{0: same, 1: same, 2: same, 3: same}, Options: map[string]int64{"checkpoint": 4},
		Entry: abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), quota)), Clients: 3, PerClient: 30,
		Config: faults(delayLinks(hop/2, nodes{c0}, nodes{2, 3}), delayLinks(hop/2, nodes{c0 + 1}, nodes{0, 1}), delayLinks(5*hop, nodes{3}, nodes{c0}), delayLinks(5*hop, nodes{0}, nodes{c0 + 1})),
	})
	w.finish(t, 10*time.Minute)
	for i := range w.N {
		k := w.backupLengths(protocols.NodeID(i))
		require.NotEmpty(t, k)
		for j := range k {
			require.EqualValues(t, 4, k[j], "replica %d: %v", i, k)
		}
	}
}

// The primary of the protocol inside a Backup is silent.
func TestBackupReplacesSilentPrimary(t *testing.T) {
	w := newTestCluster(t, setup{
		Entry:   abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 4, Growth: 1, Cap: 4})),
		Clients: 3, PerClient: 10, Liars: adversaries{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag()>>8 == 0x02 { // a PBFT message
				return nil
			}
			return m
		})},
	})
	w.finish(t, 10*time.Minute)
	stats := w.Sim.Stats()
	require.NotZero(t, stats.Type("NEW-VIEW").Sent)
	k := w.backupLengths(1)
	require.NotEmpty(t, k)
	for j := range k {
		require.EqualValues(t, 4, k[j])
	}
}

// The quota doubles up to its cap while a replica is down. After it recovers, Quorum commits again and the quota
// returns to 1.
func TestQuotaResetsAfterReplicaRecovers(t *testing.T) {
	w := newTestCluster(t, setup{
		Entry:   abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 1, Growth: 2, Cap: 16})),
		Clients: 1, PerClient: 400, Options: map[string]int64{"checkpoint": 8, "delta": int64(10 * time.Millisecond)}, Config: crash(0, 0, 3),
	})
	for len(w.Samples) < 200 {
		require.NoError(t, w.Sim.Run(w.Sim.Now().Add(10*time.Millisecond)))
	}
	k := w.backupLengths(0)
	require.Equal(t, []uint64{1, 2, 4, 8, 16, 16, 16, 16, 16, 16}, k[:10])
	for instance := range w.commitsByInstance() {
		require.Zero(t, instance%2)
	}
	require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultRecover, At: w.Sim.Now(), Nodes: nodes{3}}))
	// Run until a Quorum instance has committed 20 requests.
	for w.commitsByInstance()[w.replica(0).Number()] < 20 || w.replica(0).Number()%2 == 0 {
		require.NoError(t, w.Sim.Run(w.Sim.Now().Add(10*time.Millisecond)))
	}
	before := len(w.backupLengths(0))
	require.NoError(t, w.Sim.Crash(3))
	w.finish(t, 10*time.Minute)
	require.Greater(t, len(w.backupLengths(0)), before)
	require.EqualValues(t, 1, w.backupLengths(0)[before])
}

// As the load changes from 1 to 10, 50 and 1 clients, Aliph switches from Quorum to Chain, and returns to Quorum
// through a Backup of at most one request.
func TestLoadDecidesTheInstance(t *testing.T) {
	plan := []clientPlan{{Ops: 4000}}
	for i := range 49 {
		begin := 100 * time.Millisecond
		if i >= 9 {
			begin = 500 * time.Millisecond
		}
		plan = append(plan, clientPlan{Begin: begin, Ops: 100})
	}
	w := newTestCluster(t, setup{Entry: aliph(), Plan: plan, OpBytes: 4096})
	w.finish(t, 10*time.Minute)
	served := w.commitsByInstance()
	require.Greater(t, served[1], 20)
	require.Greater(t, served[2], 4900)
	require.LessOrEqual(t, served[3], 1)
	require.Greater(t, served[4], 1000)
	require.EqualValues(t, 4, w.replica(0).Number(), "no oscillation: %v", w.instanceEvents(0))
	require.Contains(t, w.instanceEvents(0), "2 stops: low load")
	for _, k := range w.backupLengths(0) {
		require.LessOrEqual(t, k, uint64(1))
	}
}

// A client panics in every instance with every request.
func TestPanickingClientDoesNotBlockOthers(t *testing.T) {
	for _, entry := range []protocols.Entry{aliph(), azyzzyva()} {
		w := newTestCluster(t, setup{Entry: entry, Clients: 4, PerClient: 50, Liars: adversaries{c0: hook(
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

// ZLight's primary assigns the same position to different requests.
func TestZLightAbortsWhenPrimaryEquivocates(t *testing.T) {
	forgeries := 0
	w := newTestCluster(t, setup{Entry: azyzzyva(), Clients: 2, PerClient: 10, Liars: adversaries{0: hook(
		func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			o, ok := m.(*zlight.Order)
			if !ok || to != 1 || len(o.Requests) < 2 {
				return m
			}
			forgeries++
			c := *o
			c.Requests = []abstract.Req{o.Requests[1], o.Requests[0]}
			return &c
		})}})
	w.finish(t, 10*time.Minute)
	require.NotZero(t, forgeries)
	require.Zero(t, w.commitsByInstance()[1])
}

// A Byzantine client retransmits a request of the init history twice, once with a different operation. The correct
// primary relays both, which must not count as equivocation.
func TestRelayingConflictingRetransmissionsIsNotEquivocation(t *testing.T) {
	again := 0
	w := newTestCluster(t, setup{
		Entry: azyzzyva(), Plan: []clientPlan{{Ops: 10}, {Begin: 5 * time.Second, Ops: 10}}, Config: crash(0, time.Second, 3),
		Liars: adversaries{c0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
		Taps: adversaries{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if o, ok := m.(*zlight.Order); ok && o.Again && to == 1 {
				again++
			}
			return m
		})},
	})
	w.finish(t, 10*time.Minute)
	require.Equal(t, 2, again)
}

// ZLight's primary is silent or skips a position.
func TestZLightAbortsWhenPrimaryStalls(t *testing.T) {
	for _, lie := range []func(o *zlight.Order) protocols.WireMessage{
		func(*zlight.Order) protocols.WireMessage { return nil },
		func(o *zlight.Order) protocols.WireMessage {
			c := *o
			c.Position++
			return &c
		},
	} {
		w := newTestCluster(t, setup{Entry: azyzzyva(), Clients: 2, PerClient: 10, Liars: adversaries{0: hook(
			func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if o, ok := m.(*zlight.Order); ok {
					return lie(o)
				}
				return m
			})}})
		w.finish(t, 10*time.Minute)
		for instance := range w.commitsByInstance() {
			require.Zero(t, instance%2)
		}
	}
}

// Replicas stop with different stable checkpoints. One has missed requests, and a Byzantine peer sends it forged
// bodies.
func TestSwitchToleratesDifferentStableCheckpoints(t *testing.T) {
	for seed := range uint64(10) {
		from := protocols.Time(5 + seed)
		w := newTestCluster(t, setup{
			Entry: azyzzyva(), Seed: seed, Clients: 3, PerClient: 40, Options: map[string]int64{"checkpoint": 4},
			Liars: adversaries{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
		require.NotEmpty(t, w.backupLengths(2), "a Backup must have run")
	}
}

// Two Byzantine replicas, more than f, omit committed requests from their ABORTs. The checker must report the
// violation.
func TestCheckerDetectsViolationWithTwoByzantineReplicas(t *testing.T) {
	deny := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if a, ok := m.(*abstract.Abort); ok {
			return forgeAbort(env, a, func(h *abstract.History) { h.Entries = nil })
		}
		return m
	})
	w := newTestCluster(t, setup{Entry: quorumBackup(), Plan: []clientPlan{{Ops: 100}, {Begin: 50 * hop, Ops: 10}}, Liars: adversaries{2: deny, 3: deny}})
	require.NoError(t, w.Sim.Run(protocols.Time(10*time.Second)))
	require.Contains(t, violatedInvariants(w.Sim.Finish()), abstract.AbortOrder)
}

func violatedInvariants(v []protocols.Violation) (names []string) {
	for i := range v {
		names = append(names, v[i].Invariant)
	}
	return names
}

// When an instance with many clients stops, only a few carry the proof to the next instance, of any kind. The others
// follow HERE.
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
	taps := adversaries{}
	for i := range protocols.NodeID(clients) {
		taps[c0+i] = note
	}
	w := newTestCluster(t, setup{
		Entry: azyzzyva(), Clients: clients, PerClient: 6, Taps: taps, Config: crash(8*hop, 0, 3),
		Options: map[string]int64{"checkpoint": 4096},
	})
	w.finish(t, 10*time.Minute)
	require.Greater(t, len(carriers), 4)
	for i, who := range carriers {
		require.LessOrEqual(t, len(who), 24, "instance %d, which %d clients asked", i, len(seen[i]))
	}
	require.Greater(t, len(seen[2]), 32, "the carriers, and the first admitted group")
	require.NotEmpty(t, carriers[2])
}

// A client that has missed several instances skips to the one that f+1 replicas report. One Byzantine replica can
// neither block nor mislead it.
func TestLateClientSkipsToTheCurrentInstance(t *testing.T) {
	asked := make(map[uint64]bool)
	w := newTestCluster(t, setup{
		Entry: azyzzyva(), Plan: []clientPlan{{Ops: 200}, {Begin: time.Minute, Ops: 1}},
		Taps: adversaries{c0 + 1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*abstract.Req); ok {
				asked[r.Instance] = true
			}
			return m
		})},
		Liars: adversaries{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *abstract.Resp:
				if m.Instance%2 == 1 { // prevent commits in ZLight
					return nil
				}
			case *abstract.Here:
				if to == c0+1 { // the late client receives this HERE first
					return &abstract.Here{Instance: m.Instance + 100}
				}
			}
			return m
		})},
	})
	require.True(t, w.Answered(t, time.Minute, 200))
	current := w.replica(1).Number()
	require.Greater(t, current, uint64(6))
	w.finish(t, 10*time.Minute)
	require.True(t, asked[1])
	for i := uint64(2); i < current; i++ {
		require.False(t, asked[i], "the client contacted instance %d on its way to %d", i, current)
	}
	require.False(t, asked[current+100])
}
