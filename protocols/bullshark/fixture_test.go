// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/workloads/micro"
)

var ring = auth.NewModelled(1, 1)

// fixture runs replica 3 of four, and the test sends the messages of the other replicas. A batch holds one request, and
// the option "depth" is 10.
type fixture struct {
	config  *protocols.Config
	host    *scripted.Host
	replica protocols.Node
	o       *Orderer
}

func newFixture(t *testing.T) *fixture {
	options, err := protocols.ResolveOptions(Protocol().Options, map[string]int64{"batch_max": 1, "depth": 10})
	require.NoError(t, err)
	f := &fixture{host: scripted.NewHost(ring.Keys(3), messages(), 4), config: &protocols.Config{
		Cluster: 1, Self: 3, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}}
	f.start(protocols.Boot{})
	return f
}

func (f *fixture) start(boot protocols.Boot) {
	f.o = newOrderer(f.config)
	f.replica = f.o.Replica(f.o)
	f.replica.Start(f.host.Env(""), boot)
}

func setOf(ids ...protocols.NodeID) (s slots.Set) {
	for _, id := range ids {
		s.Add(id)
	}
	return s
}

// header returns a header whose parents are the headers of replicas 0 to 2.
func header(round uint64, author protocols.NodeID, batches ...Batch) *Header {
	h := &Header{Round: round, Author: author}
	if round > 1 {
		h.Parents = setOf(0, 1, 2)
	}
	for _, b := range batches {
		h.Batches = append(h.Batches, kit.BatchDigest(ring.Keys(0), b.Requests))
	}
	return h
}

func (f *fixture) ack(from protocols.NodeID, h *Header) *Ack {
	id := h.id(f.keys(from))
	return &Ack{h.Round, h.Author, id, f.keys(from).Sign(TagAck, id)}
}

func (f *fixture) certBy(h *Header, signers ...protocols.NodeID) *Cert {
	var acks slots.Ballot
	for _, id := range signers {
		acks.Add(id, f.ack(id, h).Signature)
	}
	return &Cert{*h, acks.Signatures(len(signers))}
}

func (f *fixture) cert(h *Header) *Cert { return f.certBy(h, 0, 1, 2) }

// certify delivers certificates of empty headers.
func (f *fixture) certify(round uint64, authors ...protocols.NodeID) {
	for _, id := range authors {
		f.deliver(0, f.cert(header(round, id)))
	}
}

// completeRounds certifies the headers of replicas 0 to 2 in rounds 1 to last.
func (f *fixture) completeRounds(last uint64) {
	for round := range last {
		f.certify(round+1, 0, 1, 2)
	}
}

// deliverAndCheckAck delivers a header, and reports whether the replica sends an ACK.
func (f *fixture) deliverAndCheckAck(from protocols.NodeID, h *Header) bool {
	f.host.Sends = nil
	f.deliver(from, h)
	return len(scripted.Sent[*Ack](f.host)) > 0
}

// vertex returns the stored vertex with the same round and author as h, or nil.
func (f *fixture) vertex(h *Header) *vertex {
	if r := f.o.lookupRound(h.Round); r != nil {
		return r.vertices[h.Author]
	}
	return nil
}

func (f *fixture) keys(id protocols.NodeID) *auth.Auth {
	return auth.New(ring.Keys(id), f.o.Env.Path(), nil)
}

func (f *fixture) deliver(from protocols.NodeID, m protocols.WireMessage) {
	f.host.Deliver(f.replica, from, f.o.Env.Path(), m)
}

// wipe restarts the replica without its log. The other replicas report that they are at position 1.
func (f *fixture) wipe() {
	f.start(protocols.Boot{Kind: protocols.Wiped, Incarnation: 1})
	for _, id := range f.config.Replicas.Without(f.config.Self) {
		f.deliver(id, &slots.Status{Position: 1, Life: 1, Answer: true})
	}
}

// requests returns one signed request for each of the given clients.
func requests(clients ...protocols.NodeID) (batch []protocols.Request) {
	for _, id := range clients {
		r := protocols.Request{Client: protocols.FirstClient + id, Timestamp: 1, Op: make([]byte, 16), Signed: true}
		keys := auth.New(ring.Keys(r.Client), "", nil)
		r.Auth = keys.Sign(protocols.TagRequest, r.Digest(keys))
		batch = append(batch, r)
	}
	return batch
}

// requireViolation asserts that the observer found exactly one violation, which contains the given text. If the text is
// empty, it asserts that there is no violation.
func requireViolation(t *testing.T, o protocols.Observer, want string) {
	t.Helper()
	if found := o.Finish(0); want == "" {
		require.Empty(t, found)
	} else {
		require.Len(t, found, 1)
		require.Contains(t, found[0].Detail, want)
	}
}
