// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

var testKeyRing = auth.NewModelled(7, 1)

func authOf(id protocols.NodeID) *auth.Auth { return auth.New(testKeyRing.Keys(id), "", nil) }

// testLane is one lane of replica 2, which leads no instance in view 0, on a scripted host.
type testLane[N protocols.Node] struct {
	*scripted.Host
	node  N
	build func() N
}

func testConfig(t *testing.T, self protocols.NodeID) *protocols.Config {
	t.Helper()
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	return &protocols.Config{
		N: 4, F: 1, Self: self, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
	}
}

func startLane[N protocols.Node](t *testing.T, build func(*protocols.Config) N) *testLane[N] {
	t.Helper()
	cfg := testConfig(t, 2)
	l := &testLane[N]{Host: scripted.NewHost(testKeyRing.Keys(2), Messages(), 4), build: func() N { return build(cfg) }}
	l.boot(protocols.Boot{})
	return l
}

func startInstance(t *testing.T, number int) *testLane[*instance] {
	t.Helper()
	return startLane(t, func(c *protocols.Config) *instance { return newInstance(c, number) })
}

func (l *testLane[N]) boot(boot protocols.Boot) {
	l.node = l.build()
	l.node.Start(l.Env(""), boot)
}

func (l *testLane[N]) restart() { l.boot(l.Crash()) }

func (l *testLane[N]) receive(from protocols.NodeID, m protocols.WireMessage) {
	l.Deliver(l.node, from, "", m)
}

// post delivers a message of another lane.
func (l *testLane[N]) post(m protocols.Message) {
	l.node.Receive(&protocols.Envelope{Local: true}, m, protocols.Verdicts{})
}

// postedTo returns the messages of one type that were posted to a lane.
func postedTo[M protocols.Message](h *scripted.Host, lane int) (out []M) {
	for _, p := range h.Posts {
		if m, ok := p.Message.(M); ok && p.Lane == lane {
			out = append(out, m)
		}
	}
	return out
}

func signedRequest(client protocols.NodeID, timestamp uint64) protocols.Request {
	r, a := protocols.Request{Client: client, Timestamp: timestamp, Op: []byte("op"), Signed: true}, authOf(client)
	r.Auth = a.Sign(protocols.TagRequest, r.Digest(a))
	return r
}

// identOf returns the identifier of signedRequest(firstClient, timestamp).
func identOf(timestamp uint64) Ident {
	r := signedRequest(firstClient, timestamp)
	return ident(&r, authOf(firstClient))
}

func propagateOf(timestamp uint64) *Propagate {
	return &Propagate{Requests: []protocols.Request{signedRequest(firstClient, timestamp)}}
}

// requestOfSize returns a valid request of firstClient whose operation has the given size.
func requestOfSize(timestamp uint64, size int) *protocols.Request {
	r := &protocols.Request{Client: firstClient, Timestamp: timestamp, Op: make([]byte, size), Signed: true}
	a := authOf(firstClient)
	r.Auth = a.Sign(protocols.TagRequest, r.Digest(a))
	return r
}

// distinctIdents returns one identifier for each of n clients other than firstClient.
func distinctIdents(n int) []Ident {
	idents := make([]Ident, n)
	for i := range idents {
		idents[i] = Ident{Client: firstClient + 1 + protocols.NodeID(i), Timestamp: 1}
	}
	return idents
}

// withQueueDelay returns an environment in which all send queues have the same delay.
func withQueueDelay(env protocols.Env, d time.Duration) protocols.Env {
	return sendQueues{env, [4]time.Duration{d, d, d, d}}
}
