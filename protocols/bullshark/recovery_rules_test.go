// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

func TestReplicaStoresOnlyValidCertificates(t *testing.T) {
	for _, c := range []struct {
		name   string
		from   protocols.NodeID
		change func(*fixture, *Cert)
	}{
		{"valid", 0, func(*fixture, *Cert) {}},
		{"sender outside the cluster", 4, func(*fixture, *Cert) {}},
		{"no parents", 0, func(f *fixture, c *Cert) { *c = *f.cert(&Header{Round: 2}) }},
		{"one ACK short", 0, func(f *fixture, c *Cert) { *c = *f.certBy(&c.Header, 0, 1) }},
		{"signer outside the cluster", 0, func(f *fixture, c *Cert) { *c = *f.certBy(&c.Header, 0, 1, 4) }},
		{"no signatures", 0, func(_ *fixture, c *Cert) { c.Acks.Proof = nil }},
		{"signatures for another header", 0, func(_ *fixture, c *Cert) { c.Header.Author++ }},
	} {
		f := newFixture(t)
		cert := f.cert(header(2, 0))
		c.change(f, cert)
		for _, m := range []protocols.WireMessage{cert, &Vertex{Cert: *cert}} {
			f = newFixture(t)
			f.deliver(c.from, m)
			require.Equal(t, c.name == "valid", f.vertex(&cert.Header) != nil, "%s in %T", c.name, m)
		}
	}
}

func TestVertexNeedsTheBatchesOfItsHeader(t *testing.T) {
	valid, padded := Batch{requests(0)}, Batch{requests(0)}
	padded.Requests[0].Auth = make([]byte, 1000) // the digest does not cover the authenticator
	for _, c := range []struct {
		name    string
		batches []Batch
	}{{"valid", []Batch{valid}}, {"extra", []Batch{valid, valid}}, {"padded", []Batch{padded}}, {"different", []Batch{{requests(1)}}}} {
		f := newFixture(t)
		f.certify(2, 0, 1)
		f.deliver(0, &Vertex{Cert: *f.cert(header(1, 0, valid)), Batches: c.batches})
		require.Equal(t, c.name == "valid", f.o.Decided() == 1, c.name)
	}
}

// answerToFetch returns the answer to a FETCH.
func (f *fixture) answerToFetch(from protocols.NodeID, m *Fetch) []*Vertex {
	f.host.Sends = nil
	f.deliver(from, m)
	return scripted.Sent[*Vertex](f.host)
}

func TestFetchAnswersAreBounded(t *testing.T) {
	f := newFixture(t)
	f.completeRounds(12)
	require.Len(t, f.answerToFetch(0, &Fetch{First: 1}), maxAnswerRounds*4)
	for range 3 {
		require.Len(t, f.answerToFetch(1, &Fetch{First: 12, Have: []Authors{{setOf(1, 2)}}}), 1)
	}
	require.Empty(t, f.answerToFetch(1, &Fetch{First: 12}), "the answer ends at the first vertex over the budget")
	for range 100 {
		f.deliver(2, &Fetch{First: 99})
	}
	require.Empty(t, f.answerToFetch(2, &Fetch{First: 12}), "rate limit")
}

// skipTo resumes from a checkpoint, as after a state transfer.
func (f *fixture) skipTo(t *testing.T, n Note) {
	note, err := n.MarshalMsg(nil)
	require.NoError(t, err)
	f.o.restoreCheckpoint(note)
}

func TestFetchOmitsHeadersKnownOnlyFromACheckpoint(t *testing.T) {
	f := newFixture(t)
	f.deliver(1, header(1, 1))
	f.certify(1, 2)
	f.skipTo(t, Note{Anchor: 3, First: 1, Delivered: []Authors{{setOf(0, 1, 2)}}})
	require.Equal(t, []*Vertex{{Cert: *f.cert(header(1, 2))}}, f.answerToFetch(0, &Fetch{First: 1}))
}

// Log compaction drops the replica's last header once that header is delivered. The replica must still answer STATUS.
func TestStatusIsAnsweredWithoutTheLastOwnHeader(t *testing.T) {
	f := newFixture(t)
	f.o.Env.Log(&Promise{Made: 1})
	f.start(f.host.Crash())
	f.certify(1, 0)
	f.host.Sends = nil
	f.deliver(0, &slots.Status{})
	require.Len(t, scripted.Sent[*slots.Status](f.host), 1)
	require.Empty(t, scripted.Sent[*Header](f.host))
}

func TestRestoreIgnoresObsoleteRecords(t *testing.T) {
	f := newFixture(t)
	f.skipTo(t, Note{Anchor: 13, First: 3})
	f.certify(3, 0)
	restore := func(h *Header) *vertex { return f.o.restore(&Vertex{Cert: Cert{Header: *h}}) }
	require.NotNil(t, restore(header(3, 0)))
	require.Nil(t, restore(header(3, 4)), "author outside the cluster")
	require.Nil(t, restore(header(2, 0)), "pruned round")
	require.Nil(t, restore(header(3, 0, Batch{})), "another header is certified")
}

func TestOwnHeaderSurvivesRestart(t *testing.T) {
	f := newFixture(t)
	f.o.Submit(&requests(0)[0])
	before := scripted.Sent[*Header](f.host)
	require.Len(t, before, 1)
	f.start(f.host.Crash())
	f.o.Submit(&requests(1)[0])
	f.deliver(0, &slots.Status{})
	after := scripted.Sent[*Header](f.host)
	require.Len(t, after, 1)
	require.Equal(t, before[0].Batches, after[0].Batches)
}

func TestAckSurvivesRestart(t *testing.T) {
	f, b := newFixture(t), Batch{requests(0)}
	f.deliver(0, &b)
	require.True(t, f.deliverAndCheckAck(0, header(1, 0, b)))
	f.start(f.host.Crash())
	require.False(t, f.deliverAndCheckAck(0, header(1, 0)))
	require.True(t, f.deliverAndCheckAck(0, header(1, 0, b)))
}

func TestRecoveredReplicaDoesNotSignOldRoundsAfterRestart(t *testing.T) {
	f := newFixture(t)
	f.wipe()
	f.completeRounds(2)
	f.certify(3, 0, 1, 3)
	for _, id := range []protocols.NodeID{0, 1} {
		require.True(t, f.o.Learns())
		f.deliver(0, f.cert(&Header{Round: 4, Author: id, Parents: setOf(0, 1, 3)}))
	}
	boot := f.host.Crash()
	for boot.Records[len(boot.Records)-1].Message.Tag() == TagPromise { // crash before its first header is durable
		boot.Records = boot.Records[:len(boot.Records)-1]
	}
	f.start(boot)
	require.False(t, f.deliverAndCheckAck(2, header(3, 2)))
	require.True(t, f.deliverAndCheckAck(2, &Header{Round: 4, Author: 2, Parents: setOf(0, 1, 3)}))
}
