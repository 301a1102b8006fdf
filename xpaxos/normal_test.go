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

// Tests of the normal case and of clients. counts_test.go checks the cost of a request.

// If one active replica's reply is missing or wrong, the client falls back to signed replies.
func TestClientNeedsAReplyFromEachActiveReplica(t *testing.T) {
	for missing := range protocols.NodeID(3) {
		for _, change := range []func(*Reply) *Reply{
			func(*Reply) *Reply { return nil },
			func(r *Reply) *Reply { r.Result = append(slices.Clone(r.Result), 1); return r },
			func(r *Reply) *Reply { r.Seq++; return r },
			func(r *Reply) *Reply { r.Short, r.Result = true, make([]byte, protocols.DigestSize); return r },
		} {
			w := newTestCluster(t, setup{F: 2, Clients: 1, PerClient: 3, Liars: adversaries{missing: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*Reply); ok {
					altered := *r
					if r := change(&altered); r != nil {
						return r
					}
					return nil
				}
				return m
			})}})
			w.finish(t, time.Minute)
			require.Empty(t, w.views)
			for _, s := range w.Samples {
				require.Equal(t, testTimeout+3*hop, s.Finished.Sub(s.Sent))
			}
		}
	}
}

// For each choice of active replicas, the latency of a client in California is the sum of the round-trip times in the
// paper's table.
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
			ec2.Replicas = append(ec2.Replicas, slices.IndexFunc(ec2.Places, func(p topology.Place) bool {
				return p.Name == name
			}))
		}
		const requests = 2000
		w := newTestCluster(t, setup{
			Topology: ec2, Clients: 1, PerClient: requests,
			Options: map[string]int64{"delta": int64(1250 * time.Millisecond), "client_timeout": int64(time.Minute), "client_timeout_max": int64(time.Minute)},
		})
		w.finish(t, time.Hour)
		sum := time.Duration(0)
		for _, s := range w.Samples {
			sum += s.Finished.Sub(s.Sent)
		}
		require.InEpsilon(t, c.want, sum/requests, 0.03, c.name)
	}
}

// The primary attaches the follower's genuine COMMIT to an altered result. The client rejects it and obtains the
// correct result, signed by both replicas.
func TestClientRejectsAReplyAlteredByThePrimary(t *testing.T) {
	wrong := func(b []byte) []byte { return append(slices.Clone(b), 1) }
	w := newTestCluster(t, setup{Clients: 2, PerClient: 5, Liars: adversaries{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *Reply:
			altered := *m
			altered.Result = wrong(m.Result)
			return &altered
		case *SignedReply:
			altered := *m
			altered.Result = wrong(m.Result)
			return &altered
		}
		return m
	})}})
	w.finish(t, time.Minute)
	require.GreaterOrEqual(t, w.sentCount("SIGNED-REPLY"), 10)
	for _, s := range w.Samples { // the client's timeout does not grow
		require.Equal(t, testTimeout+4*hop, s.Finished.Sub(s.Sent),
			"timeout, RE-SEND, signed REPLY of each, SIGNED-REPLY")
	}
}

// If the follower signs different replies, the primary sends no REPLY and ends the view.
func TestWrongReplyRootEndsTheView(t *testing.T) {
	answered := 0
	w := newTestCluster(t, setup{
		Clients: 2, PerClient: 5,
		Liars: adversaries{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Commit); ok {
				altered := *c
				altered.Replies[3] ^= 1
				return signAgain(env, &altered)
			}
			return m
		})},
		Taps: adversaries{0: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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

// The primary proposes different requests to its two followers for the same slot. Neither request is committed in that
// view, and each is committed once in the next view.
func TestEquivocatingPrimary(t *testing.T) {
	var first *Prepare
	w := newTestCluster(t, setup{
		F: 2, Clients: 2, PerClient: 1, Options: map[string]int64{"batch_max": 1},
		Liars: adversaries{0: hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
			env.Send(to, signAgain(env, &one))
			return signAgain(env, &two)
		})},
	})
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects[0], "COMMITs for different batches")
	require.Contains(t, w.viewStartedAt, uint64(1))
	require.NotContains(t, w.viewStartedAt, uint64(2))
	slices.Sort(w.executionOrders[1])
	require.Equal(t, []string{"0/1", "1/1"}, w.executionOrders[1])
}

// A SUSPECT ends a view only if it names the current view and is signed by one of its active replicas.
func TestOnlyAnActiveReplicaEndsTheView(t *testing.T) {
	var old *Suspect
	tell := func(at time.Duration, view uint64, who protocols.NodeID) action {
		return action{at, func(env protocols.Env, _ protocols.Node) {
			for _, r := range append(protocols.Replicas(3), c0) {
				if r != env.Self() {
					env.Send(r, signAgain(env, &Suspect{View: view, Replica: who}))
				}
			}
		}}
	}
	w := newTestCluster(t, setup{
		Plan: []clientPlan{{Ops: 1000}, {Ops: 1}}, Options: map[string]int64{"checkpoint": 4096},
		Liars: adversaries{
			2: scriptedAdversary{
				actions: []action{tell(100*hop, 0, 2), tell(200*hop, 0, 1), tell(300*hop, 2, 2), {1400 * hop, func(env protocols.Env, _ protocols.Node) { env.Send(0, old) }}},
			},
			c0 + 1: scriptedAdversary{actions: []action{tell(150*hop, 0, c0+1), tell(250*hop, 0, 0)}},
		},
		Taps: adversaries{
			0: scriptedAdversary{actions: []action{{500 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("forced by the test", protocols.Nobody) }}}},
		},
	})
	w.Run(t, 499*hop)
	for i := range protocols.NodeID(2) {
		require.Empty(t, w.views[i],
			"SUSPECTs from passive replicas or clients, forged or for later views, end no view")
		require.Contains(t, w.replica(i).views.futureSuspects, uint64(2), "the SUSPECT for view 2 is buffered")
	}
	w.Run(t, 800*hop)
	require.Equal(t, []uint64{1}, w.views[0], "a valid SUSPECT ends the view")
	old = &w.replica(0).views.suspectChain[0]
	require.Equal(t, Suspect{View: 0, Replica: 0, Signature: old.Signature}, *old)
	w.Run(t, 1000*hop)
	require.Equal(t, []uint64{1}, w.views[0], "a replayed SUSPECT is ignored")
	w.finish(t, time.Minute)
}

// A client whose request timed out receives the SUSPECT and forwards it to the next group, which here has no other way
// to receive it.
func TestClientForwardsSuspectToTheNextGroup(t *testing.T) {
	var forwardedTo []string
	w := newTestCluster(t, setup{
		Clients: 1, PerClient: 20, Options: map[string]int64{"resend": int64(time.Minute)},
		Taps: adversaries{
			0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if m.Tag() == TagSuspect && to.IsReplica() {
					return nil
				}
				return m
			}),
			c0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if s, ok := m.(*Suspect); ok {
					forwardedTo = append(forwardedTo, fmt.Sprintf("view %d, s%d", s.View, to))
				}
				return m
			}),
		},
	}, crash(20*hop, 0, 1))
	w.finish(t, time.Minute)
	require.Equal(t, []string{"view 0, s0", "view 0, s2"}, forwardedTo)
	require.Equal(t, []uint64{1}, w.views[2])
	require.Len(t, w.executionOrders[2], 20, "no request is executed twice")
}

// A primary that proposes a request without a valid client signature is suspected at once, and the request is not
// executed.
func TestForgedRequestEndsTheView(t *testing.T) {
	for f := 1; f <= 2; f++ {
		w := newTestCluster(t, setup{F: f, Clients: 1, PerClient: 5, Liars: adversaries{0: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*Prepare); ok {
				altered := *p
				altered.Requests = []protocols.Request{*p.Requests[0].Clone()}
				altered.Requests[0].Op = []byte("an operation that the client did not ask for")
				return signAgain(env, &altered)
			}
			return m
		})}})
		w.finish(t, time.Minute)
		require.Contains(t, w.suspects[0], "a request without its client's signature")
	}
}

// While another batch is in flight, a batch waits up to batch_delay for more requests. It never exceeds batch_max or
// batch_bytes.
func TestBatchDelayAndSizeLimits(t *testing.T) {
	sizes := make(map[int]bool)
	watch := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Prepare); ok {
			sizes[len(p.Requests)] = true
		}
		return m
	})
	plan := []clientPlan{{Ops: 1}, {Begin: hop / 4, Ops: 1}, {Begin: hop / 2, Ops: 1}, {Begin: 3 * hop / 4, Ops: 1}}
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
		w := newTestCluster(t, setup{Plan: plan, Options: c.options, Taps: adversaries{0: watch}})
		w.finish(t, time.Minute)
		require.Equal(t, c.sizes, sizes, "%v", c.options)
		last := slices.MaxFunc(w.Samples, func(a, b protocols.Sample) int { return int(a.Sent - b.Sent) })
		require.Equal(t, c.last, last.Finished.Sub(last.Sent), "%v", c.options)
	}
}

// A passive replica cannot end a view by impersonating the primary. It tries a PREPARE that combines a signature from
// the commit log with other requests, and a NEW-VIEW with no signed slots.
func TestPassiveReplicaCannotFrameThePrimary(t *testing.T) {
	var known *Lazy
	steal := func(env protocols.Env, _ protocols.Node) {
		e, b := &known.Entries[0], known.Batches[0].Requests
		unsigned, other := *b[0].Clone(), *b[0].Clone()
		unsigned.Signed = false
		other.Op = []byte("another")
		for _, requests := range [][]protocols.Request{nil, {unsigned}, {other}, {b[0], b[0]}} {
			env.Send(1, &Prepare{
				View: e.View, Seq: e.Seq, Digest: e.Digest, Signature: e.Signatures[0], Requests: requests,
			})
			env.Send(1, &Prepare{
				View: e.View, Seq: e.Seq + 1, Digest: e.Digest, Signature: e.Signatures[0], Requests: requests,
			})
		}
	}
	w := newTestCluster(t, setup{
		Clients: 1, PerClient: 50, Options: map[string]int64{"checkpoint": 128},
		Liars: adversaries{2: scriptedAdversary{actions: []action{{30 * hop, steal}}}},
		Taps: adversaries{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if l, ok := m.(*Lazy); ok {
				known = l
			}
			return m
		})},
	})
	w.finish(t, time.Minute)
	require.Empty(t, w.views)

	w = newTestCluster(t, setup{
		Clients: 1, PerClient: 50,
		Liars: adversaries{
			1: scriptedAdversary{actions: []action{{21*hop + hop/2, func(env protocols.Env, _ protocols.Node) { env.Send(2, &NewView{View: 1, Base: 99}) }}}},
		},
		Taps: adversaries{0: scriptedAdversary{actions: []action{{20 * hop, forceViewChange}}}},
	})
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[2])
}

// A primary that serves no client cannot keep the follower from ending the view by signing replies to requests that
// were never made.
func TestInventedSignedRepliesCannotPreventAViewChange(t *testing.T) {
	var acts []action
	for i := range 1000 {
		acts = append(acts, action{time.Duration(i)*20*hop + hop, func(env protocols.Env, _ protocols.Node) {
			m := &Signed{Client: c0, Timestamp: 1<<60 + uint64(i)}
			m.Signature = env.Auth().Sign(TagSigned, m.digest(env.Auth()))
			env.Send(1, m)
		}})
	}
	w := newTestCluster(t, setup{Clients: 1, PerClient: 5, Liars: adversaries{0: scriptedAdversary{actions: acts, hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if m.Tag() == TagSigned {
			return m
		}
		return nil
	}}}})
	w.finish(t, time.Minute)
	require.Contains(t, w.viewStartedAt, uint64(2))
}

// An executed request that is repeatedly sent to all replicas gets the same reply each time and is not executed again.
func TestRepeatedRequestIsExecutedOnce(t *testing.T) {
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
		taps := adversaries{}
		for i := range 2*f + 1 {
			taps[protocols.NodeID(i)] = watch
		}
		storm := scriptedAdversary{hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*protocols.Request); ok {
				last = r
			}
			return m
		}}
		for i := range storms {
			storm.actions = append(storm.actions, action{time.Duration(100+i) * time.Second, func(env protocols.Env, _ protocols.Node) {
				for range each {
					env.Multicast(protocols.Replicas(2*f+1), last)
					env.Multicast(protocols.Replicas(2*f+1), &ReSend{Request: *last})
				}
			}})
		}
		taps[c0] = storm
		w := newTestCluster(t, setup{F: f, Clients: 1, PerClient: 10, Taps: taps})
		w.Run(t, 99*time.Second)
		require.Len(t, w.Samples, 10)
		before := slices.Clone(w.executionOrders[0])
		w.Run(t, 20*time.Second)
		w.finish(t, 0)
		require.Len(t, results, 1)
		require.Greater(t, repeats, storms*each)
		require.Equal(t, before, w.executionOrders[0])
		require.Empty(t, w.views)
	}
}

// If a replica ends every view in which it is active, the cluster settles in a view without that replica.
func TestClusterSettlesDespiteConstantSuspects(t *testing.T) {
	var acts []action
	for i := range 1000 {
		acts = append(acts, action{time.Duration(i+1) * 50 * time.Millisecond, func(_ protocols.Env, x protocols.Node) {
			x.(*Replica).suspect("forced by the test", protocols.Nobody)
		}})
	}
	w := newTestCluster(t, setup{Clients: 1, PerClient: 2000, Liars: adversaries{0: scriptedAdversary{actions: acts}}})
	w.finish(t, time.Hour)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.Greater(t, w.Sim.Now(), w.viewStartedAt[2].Add(5*time.Second))
}
