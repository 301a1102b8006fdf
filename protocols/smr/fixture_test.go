// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

const (
	clientID       = protocols.FirstClient
	readerID       = protocols.FirstClient + 100
	backupClientID = protocols.FirstClient + 101
)

var testKeyRing = auth.NewModelled(7, 1)

func authOf(id protocols.NodeID) *auth.Auth { return auth.New(testKeyRing.Keys(id), "", nil) }

// newHost returns the host and the configuration of a node in a cluster of four replicas.
func newHost(self protocols.NodeID) (*scripted.Host, *protocols.Config) {
	return scripted.NewHost(testKeyRing.Keys(self), protocols.NewMessageTable(MessageTypes()), 4), &protocols.Config{
		N: 4, F: 1, Self: self, Replicas: protocols.Replicas(4),
		Readers: protocols.Group{readerID}, Keepers: protocols.Group{backupClientID},
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

// takeSent returns the sent messages of one type, and discards all sent messages.
func takeSent[M protocols.WireMessage](h *scripted.Host) []M {
	defer func() { h.Sends = nil }()
	return scripted.Sent[M](h)
}

func hasEmitted(h *scripted.Host, kind protocols.EventKind) bool {
	return slices.ContainsFunc(h.Events, func(e protocols.Event) bool { return e.Kind == kind })
}

// withAuthenticator adds the client's signature or MAC vector to a request.
func withAuthenticator(r *protocols.Request) *protocols.Request {
	a := authOf(r.Client)
	if d := r.Part(a, "").Digest; r.Signed {
		r.Auth = a.Sign(protocols.TagRequest, d)
	} else {
		r.Auth = a.MACs(protocols.TagRequest, protocols.Replicas(4), d)
	}
	return r
}

func certifyBy(signer protocols.NodeID, m Certify) *Certify {
	a := authOf(signer)
	m.Signature = a.Sign(TagCertify, m.Digest(a))
	return &m
}

// stubOrderer queues requests under primary 0. The test decides their order.
type stubOrderer struct {
	recordingOrderer
	queue    *Pending
	proposed protocols.RequestKey
	slot     uint64
}

func (o *stubOrderer) Begin(_ Shell, slot uint64, _ protocols.Digest)    { o.slot = slot }
func (o *stubOrderer) Jump(slot uint64, _ protocols.Digest)              { o.slot = slot }
func (o *stubOrderer) Least() uint64                                     { return o.slot + 1 }
func (o *stubOrderer) Submit(r *protocols.Request)                       { o.queue.Add(r, 0) }
func (o *stubOrderer) Pending(k protocols.RequestKey) *protocols.Request { return o.queue.Get(k) }
func (o *stubOrderer) Holds(k protocols.RequestKey) bool                 { return k == o.proposed }
func (*stubOrderer) Start(protocols.Env, protocols.Boot)                 {}
func (*stubOrderer) Recheck()                                            {}
func (*stubOrderer) Checkpoint(uint64, protocols.Digest)                 {}
func (*stubOrderer) Vouched(uint64, protocols.Digest) bool               { return false }
func (*stubOrderer) View() uint64                                        { return 0 }
func (*stubOrderer) Primary() protocols.NodeID                           { return 0 }

// testReplica is a Replica on a scripted host.
type testReplica struct {
	*Replica
	host *scripted.Host
	stub *stubOrderer
}

func newTestReplica(self protocols.NodeID, opt ReplicaOptions) *testReplica {
	h, cfg := newHost(self)
	opt.Window, opt.TransferTimeout = 1, time.Second
	x := &testReplica{host: h}
	x.boot(cfg, opt, protocols.Boot{})
	return x
}

func (x *testReplica) boot(cfg *protocols.Config, opt ReplicaOptions, boot protocols.Boot) {
	x.stub = &stubOrderer{queue: NewPending(8, 1)}
	x.Replica = NewReplica(cfg, x.stub, opt)
	x.Start(x.host.Env(""), boot)
}

func (x *testReplica) restart() { x.boot(x.cfg, x.opt, x.host.Crash()) }

// handle delivers a message and returns the messages that the replica sends in response.
func (x *testReplica) handle(from protocols.NodeID, m protocols.WireMessage) []protocols.WireMessage {
	x.host.Sends = nil
	x.host.Deliver(x, from, "", m)
	return takeSent[protocols.WireMessage](x.host)
}

// commit orders a request in the next slot.
func (x *testReplica) commit(r *protocols.Request) {
	x.stub.slot++
	x.Deliver(x.stub.slot, 0, digest(byte(x.stub.slot)), []protocols.Request{*r})
}

// stabilize takes a stable checkpoint and reports whether it is durable.
func (x *testReplica) stabilize() bool {
	x.CheckpointDue(x.stub.slot)
	return x.Stable(x.stub.slot, x.stateDigest())
}

func (x *testReplica) stateDigest() protocols.Digest {
	d, _ := x.Executor().Digest()
	return d
}

// requireRateLimited checks that a request for a state is answered, but not as often as it is repeated.
func (x *testReplica) requireRateLimited(t *testing.T, from protocols.NodeID, m *FetchState) {
	t.Helper()
	require.NotEmpty(t, x.handle(from, m))
	for range 10 {
		x.handle(from, m)
	}
	require.Empty(t, x.handle(from, m))
}

func digest(b byte) protocols.Digest { return protocols.Digest{b} }

func request(client, ts int) *protocols.Request {
	return &protocols.Request{Client: protocols.FirstClient + protocols.NodeID(client), Timestamp: uint64(ts)}
}

func withSignature(r *protocols.Request) *protocols.Request {
	c := r.Clone()
	c.Signed = true
	return c
}

// sizedRequest returns a request of the first client whose operation has size bytes.
func sizedRequest(ts, size int) *protocols.Request {
	r := request(0, ts)
	r.Op = make([]byte, size)
	return r
}

// delayExecution makes every later batch wait for finishChecks.
func (x *testReplica) delayExecution() {
	x.exec.app = &verifyingApp{Application: x.exec.app, announcedChecks: []protocols.SigCheck{{}}}
}

// finishChecks delivers the result of the oldest pending signature check.
func (x *testReplica) finishChecks() {
	m := x.host.Posts[0].Message
	x.host.Posts = x.host.Posts[1:]
	x.Receive(&protocols.Envelope{Local: true}, m, protocols.Verdicts{})
}
