// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// The common case, and clients. What a request costs is counted in counts_test.go.

// A client needs the replies of all active replicas. If one does not come, they have to sign them.
func TestReplyOfEachIsNeeded(t *testing.T) {
	for missing := range protocols.NodeID(3) {
		for _, change := range []func(*Reply) *Reply{
			func(*Reply) *Reply { return nil },
			func(r *Reply) *Reply { r.Result = append(slices.Clone(r.Result), 1); return r },
			func(r *Reply) *Reply { r.Seq++; return r },
			func(r *Reply) *Reply { r.Short, r.Result = true, make([]byte, protocols.DigestSize); return r },
		} {
			w := play(t, setup{F: 2, Clients: 1, PerClient: 3, Liars: actors{missing: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*Reply); ok {
					lie := *r
					if r := change(&lie); r != nil {
						return r
					}
					return nil
				}
				return m
			})}})
			w.finish(t, time.Minute)
			require.Empty(t, w.views)
			for _, s := range w.Samples {
				require.Equal(t, patience+3*hop, s.Finished.Sub(s.Sent))
			}
		}
	}
}

// The latency that clients in California see is what the round trips of the published
// table add up to, whoever the active replicas are.
func TestLatencyBetweenRegions(t *testing.T) {
	for _, c := range []struct {
		name     string
		replicas []string
		want     time.Duration
	}{
		{"California and Virginia", []string{"ca", "va", "jp"}, 88 * time.Millisecond},
		{"California and Tokyo", []string{"ca", "jp", "va"}, 120 * time.Millisecond},
		{"Virginia and Tokyo", []string{"va", "jp", "ca"}, 267 * time.Millisecond},
	} {
		ec2, err := topology.Load("ec2")
		require.NoError(t, err)
		ec2.Replicas = nil
		for _, name := range c.replicas {
			ec2.Replicas = append(ec2.Replicas, slices.IndexFunc(ec2.Places, func(p topology.Place) bool { return p.Name == name }))
		}
		const requests = 2000
		w := play(t, setup{Topology: ec2, Clients: 1, PerClient: requests, Options: map[string]int64{"delta": int64(1250 * time.Millisecond), "client_timeout": int64(time.Minute), "client_timeout_max": int64(time.Minute)}})
		w.finish(t, time.Hour)
		sum := time.Duration(0)
		for _, s := range w.Samples {
			sum += s.Finished.Sub(s.Sent)
		}
		require.InEpsilon(t, c.want, sum/requests, 0.03, c.name)
	}
}

// A primary that changes replies under the follower's genuine word is not believed: the
// client gets the right one, signed by both.
func TestWrongReplyOfThePrimary(t *testing.T) {
	wrong := func(b []byte) []byte { return append(slices.Clone(b), 1) }
	w := play(t, setup{Clients: 2, PerClient: 5, Liars: actors{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *Reply:
			lie := *m
			lie.Result = wrong(m.Result)
			return &lie
		case *SignedReply:
			lie := *m
			lie.Result = wrong(m.Result)
			return &lie
		}
		return m
	})}})
	w.finish(t, time.Minute)
	require.GreaterOrEqual(t, w.sent("SIGNED-REPLY"), 10)
	for _, s := range w.Samples { // clients do not get used to waiting
		require.Equal(t, patience+4*hop, s.Finished.Sub(s.Sent), "timeout, RE-SEND, signed REPLY of each, SIGNED-REPLY")
	}
}

// A follower that signs for other replies: the primary does not answer, and the view ends.
func TestWrongWordOfTheFollower(t *testing.T) {
	answered := 0
	w := play(t, setup{
		Clients: 2, PerClient: 5,
		Liars: actors{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Commit); ok {
				lie := *c
				lie.Replies[3] ^= 1
				return resigned(env, &lie)
			}
			return m
		})},
		Taps: actors{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*Reply); ok && r.View == 0 {
				answered++
			}
			return m
		})},
	})
	w.finish(t, time.Minute)
	require.Equal(t, []string{"replica 0, view 0: the follower has signed other replies"}, w.suspects)
	require.Zero(t, answered)
	require.Equal(t, []uint64{1}, w.views[0])
}

// The primary proposes one request to one follower and another to the other for a slot:
// nobody commits either there, and in the next view each is committed once.
func TestEquivocatingPrimary(t *testing.T) {
	var first *Prepare
	w := play(t, setup{
		F: 2, Clients: 2, PerClient: 1, Options: map[string]int64{"batch_max": 1},
		Liars: actors{0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			p, ok := m.(*Prepare)
			if !ok || to != 2 || p.View > 0 {
				return m
			}
			if first == nil {
				first = p
				return nil
			}
			one, two := *p, *first
			one.Seq, two.Seq = first.Seq, p.Seq
			env.Send(to, resigned(env, &one))
			return resigned(env, &two)
		})},
	})
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects[0], "COMMITs for different batches")
	require.Contains(t, w.begun, uint64(1))
	require.NotContains(t, w.begun, uint64(2))
	slices.Sort(w.orders[1])
	require.Equal(t, []string{"0/1", "1/1"}, w.orders[1])
}

// Only an active replica's SUSPECT of the present view ends it.
func TestSuspectsThatDoNotCount(t *testing.T) {
	var old *Suspect
	tell := func(at time.Duration, view uint64, who protocols.NodeID) act {
		return act{at, func(env protocols.Env, _ protocols.Node) {
			for _, r := range append(protocols.Replicas(3), c0) {
				if r != env.Self() {
					env.Send(r, resigned(env, &Suspect{View: view, Replica: who}))
				}
			}
		}}
	}
	w := play(t, setup{
		Plan: []shift{{Ops: 1000}, {Ops: 1}}, Options: map[string]int64{"checkpoint": 4096},
		Liars: actors{
			2:      liar{acts: []act{tell(100*hop, 0, 2), tell(200*hop, 0, 1), tell(300*hop, 2, 2), {1400 * hop, func(env protocols.Env, _ protocols.Node) { env.Send(0, old) }}}},
			c0 + 1: liar{acts: []act{tell(150*hop, 0, c0+1), tell(250*hop, 0, 0)}},
		},
		Taps: actors{0: liar{acts: []act{{500 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("a whim", protocols.Nobody) }}}}},
	})
	w.Run(t, 499*hop)
	for i := range protocols.NodeID(2) {
		require.Empty(t, w.views[i], "neither a passive replica's, nor a client's, nor a forged one, nor a later view's")
		require.Contains(t, w.replica(i).future, uint64(2), "that one is kept")
	}
	w.Run(t, 800*hop)
	require.Equal(t, []uint64{1}, w.views[0], "a real one")
	old = &w.replica(0).chain[0]
	require.Equal(t, Suspect{View: 0, Replica: 0, Signature: old.Signature}, *old)
	w.Run(t, 1000*hop)
	require.Equal(t, []uint64{1}, w.views[0], "a replay")
	w.finish(t, time.Minute)
}

// A client whose request took too long is told that the view is over, and takes the next group along,
// which did not hear of it otherwise.
func TestClientOneViewBehind(t *testing.T) {
	var told []string
	w := play(t, setup{
		Clients: 1, PerClient: 20, Options: map[string]int64{"resend": int64(time.Minute)},
		Taps: actors{
			0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if m.Tag() == TagSuspect && to.IsReplica() {
					return nil
				}
				return m
			}),
			c0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if s, ok := m.(*Suspect); ok {
					told = append(told, fmt.Sprintf("view %d, s%d", s.View, to))
				}
				return m
			}),
		},
	}, crash(20*hop, 0, 1))
	w.finish(t, time.Minute)
	require.Equal(t, []string{"view 0, s0", "view 0, s2"}, told)
	require.Equal(t, []uint64{1}, w.views[2])
	require.Len(t, w.orders[2], 20, "nothing twice")
}

// A primary that proposes what no client has signed is suspected at once, and nobody executes it.
func TestRequestThatNoClientSigned(t *testing.T) {
	for f := 1; f <= 2; f++ {
		w := play(t, setup{F: f, Clients: 1, PerClient: 5, Liars: actors{0: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*Prepare); ok {
				lie := *p
				lie.Requests = []protocols.Request{*p.Requests[0].Clone()}
				lie.Requests[0].Op = []byte("an operation that the client did not ask for")
				return resigned(env, &lie)
			}
			return m
		})}})
		w.finish(t, time.Minute)
		require.Contains(t, w.suspects[0], "a request without its client's signature")
	}
}

// A batch waits for more requests while another one is in flight, at most for so long, and holds no more
// than it may.
func TestBatches(t *testing.T) {
	sizes := make(map[int]bool)
	watch := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Prepare); ok {
			sizes[len(p.Requests)] = true
		}
		return m
	})
	plan := []shift{{Ops: 1}, {Begin: hop / 4, Ops: 1}, {Begin: hop / 2, Ops: 1}, {Begin: 3 * hop / 4, Ops: 1}}
	for _, c := range []struct {
		options map[string]int64
		sizes   map[int]bool
		last    time.Duration
	}{
		{nil, map[int]bool{1: true}, 4 * hop},
		{map[string]int64{"batch_delay": int64(hop)}, map[int]bool{1: true, 3: true}, 4*hop + hop/2},
		{map[string]int64{"batch_delay": int64(time.Minute)}, map[int]bool{1: true, 3: true}, 5*hop + hop/4},
		{map[string]int64{"batch_delay": int64(time.Minute), "batch_max": 2}, map[int]bool{1: true, 2: true}, 5*hop + 3*hop/4},
		{map[string]int64{"batch_delay": int64(time.Minute), "batch_bytes": 100}, map[int]bool{1: true}, 9*hop + hop/4},
	} {
		clear(sizes)
		w := play(t, setup{Plan: plan, Options: c.options, Taps: actors{0: watch}})
		w.finish(t, time.Minute)
		require.Equal(t, c.sizes, sizes, "%v", c.options)
		last := slices.MaxFunc(w.Samples, func(a, b protocols.Sample) int { return int(a.Sent - b.Sent) })
		require.Equal(t, c.last, last.Finished.Sub(last.Sent), "%v", c.options)
	}
}

// What a replica that is not active puts together from what others have signed ends no view: PREPARE
// with the signature that is in a commit log and other requests, and NEW-VIEW with nothing in it that is
// signed.
func TestWordsOfThePassiveReplica(t *testing.T) {
	var known *Lazy
	steal := func(env protocols.Env, _ protocols.Node) {
		e, b := &known.Entries[0], known.Batches[0].Requests
		unsigned, other := *b[0].Clone(), *b[0].Clone()
		unsigned.Signed = false
		other.Op = []byte("another")
		for _, requests := range [][]protocols.Request{nil, {unsigned}, {other}, {b[0], b[0]}} {
			env.Send(1, &Prepare{View: e.View, Seq: e.Seq, Digest: e.Digest, Signature: e.Signatures[0], Requests: requests})
			env.Send(1, &Prepare{View: e.View, Seq: e.Seq + 1, Digest: e.Digest, Signature: e.Signatures[0], Requests: requests})
		}
	}
	w := play(t, setup{
		Clients: 1, PerClient: 50, Options: map[string]int64{"checkpoint": 128},
		Liars: actors{2: liar{acts: []act{{30 * hop, steal}}}},
		Taps: actors{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if l, ok := m.(*Lazy); ok {
				known = l
			}
			return m
		})},
	})
	w.finish(t, time.Minute)
	require.Empty(t, w.views)

	w = play(t, setup{
		Clients: 1, PerClient: 50,
		Liars: actors{1: liar{acts: []act{{21*hop + hop/2, func(env protocols.Env, _ protocols.Node) { env.Send(2, &NewView{View: 1, Base: 99}) }}}}},
		Taps:  actors{0: liar{acts: []act{{20 * hop, whim}}}},
	})
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[2])
}

// A primary that serves nobody cannot keep the follower from ending the view by signing replies to
// requests that the clients never made.
func TestRepliesToInventedRequests(t *testing.T) {
	var acts []act
	for i := range 1000 {
		acts = append(acts, act{time.Duration(i)*20*hop + hop, func(env protocols.Env, _ protocols.Node) {
			m := &Signed{Client: c0, Timestamp: 1<<60 + uint64(i)}
			m.Signature = env.Auth().Sign(TagSigned, m.digest(env.Auth()))
			env.Send(1, m)
		}})
	}
	w := play(t, setup{Clients: 1, PerClient: 5, Liars: actors{0: liar{acts: acts, hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if m.Tag() == TagSigned {
			return m
		}
		return nil
	}}}})
	w.finish(t, time.Minute)
	require.Contains(t, w.begun, uint64(2))
}

// A request that was executed and is sent again and again, to everybody, brings the same
// reply each time and changes nothing.
func TestRepeatedRequests(t *testing.T) {
	for f := 1; f <= 2; f++ {
		const storms, each = 5, 40
		var last *protocols.Request
		results, repeats := make(map[string]bool), 0
		watch := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if env.Now() < protocols.Time(99*time.Second) {
				return m
			}
			switch m := m.(type) {
			case *Reply:
				if !m.Short {
					results[string(m.Result)] = true
					repeats++
				}
			case *SignedReply:
				results[string(m.Result)] = true
				repeats++
			}
			return m
		})
		taps := actors{}
		for i := range 2*f + 1 {
			taps[protocols.NodeID(i)] = watch
		}
		storm := liar{hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*protocols.Request); ok {
				last = r
			}
			return m
		}}
		for i := range storms {
			storm.acts = append(storm.acts, act{time.Duration(100+i) * time.Second, func(env protocols.Env, _ protocols.Node) {
				for range each {
					env.Multicast(protocols.Replicas(2*f+1), last)
					env.Multicast(protocols.Replicas(2*f+1), &ReSend{Request: *last})
				}
			}})
		}
		taps[c0] = storm
		w := play(t, setup{F: f, Clients: 1, PerClient: 10, Taps: taps})
		w.Run(t, 99*time.Second)
		require.Len(t, w.Samples, 10)
		before := slices.Clone(w.orders[0])
		w.Run(t, 20*time.Second)
		w.finish(t, 0)
		require.Len(t, results, 1)
		require.Greater(t, repeats, storms*each)
		require.Equal(t, before, w.orders[0])
		require.Empty(t, w.views)
	}
}

// An active replica that ends every view it is in keeps nobody from the one without it.
func TestReplicaThatSuspectsAlways(t *testing.T) {
	var acts []act
	for i := range 1000 {
		acts = append(acts, act{time.Duration(i+1) * 50 * time.Millisecond, func(_ protocols.Env, x protocols.Node) {
			x.(*Replica).suspect("a lie", protocols.Nobody)
		}})
	}
	w := play(t, setup{Clients: 1, PerClient: 2000, Liars: actors{0: liar{acts: acts}}})
	w.finish(t, time.Hour)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.Greater(t, w.Sim.Now(), w.begun[2].Add(5*time.Second))
}
