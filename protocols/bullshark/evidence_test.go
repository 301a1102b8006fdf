// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// transcript feeds scripted messages to a ruleChecker. Replica 3 counts as Byzantine.
type transcript struct{ *ruleChecker }

func newTranscript() transcript {
	return transcript{Protocol().Observers(&protocols.Config{N: 4, F: 1}, func(id protocols.NodeID) bool { return id != 3 })[0].(*ruleChecker)}
}

func (x transcript) ack(h *Header, voters ...protocols.NodeID) {
	for _, id := range voters {
		x.Sent(0, id, "", nil, &Ack{Round: h.Round, Author: h.Author, ID: h.id(ring.Keys(0))})
	}
}

func (x transcript) send(h *Header, voters ...protocols.NodeID) {
	x.Sent(0, h.Author, "", nil, h)
	x.ack(h, voters...)
}

// certify certifies the headers of correct authors, each with the minimum of one ACK.
func (x transcript) certify(round uint64, authors ...protocols.NodeID) {
	for _, id := range authors {
		x.send(header(round, id), (id+1)%3)
	}
}

func (x transcript) commit(round uint64, author protocols.NodeID) {
	x.Observe(0, 0, &protocols.Event{Kind: protocols.EventCommitted, View: round, Digest: header(round, author).id(ring.Keys(0))})
}

// In round 1 the headers of replicas 0 to 2 are certified, and replica 3's header is one ACK short.
func TestEvidenceReportsUnjustifiedActions(t *testing.T) {
	with := func(author protocols.NodeID, parents ...protocols.NodeID) *Header {
		return &Header{Round: 2, Author: author, Parents: setOf(parents...)}
	}
	for _, c := range []struct {
		name, want string
		run        func(transcript)
	}{
		{"header with too few parents", "2 parents", func(x transcript) { x.send(with(0, 0, 1)) }},
		{"header with an uncertified parent", "no quorum", func(x transcript) { x.send(with(0, 0, 1, 3)) }},
		{"header with an uncertified weak link", "no quorum", func(x transcript) {
			x.certify(2, 0, 1, 2)
			x.send(&Header{Round: 3, Parents: setOf(0, 1, 2), Late: []Link{{1, 3}}})
		}},
		{"ACK for the valid one of two headers", "", func(x transcript) { x.send(with(3, 0, 1)); x.send(header(2, 3), 0) }},
		{"ACK for too few parents", "2 parents", func(x transcript) { x.send(header(2, 3)); x.send(with(3, 0, 1), 0) }},
		{"ACK for an uncertified parent", "no quorum", func(x transcript) { x.send(with(3, 0, 1, 3), 0) }},
		{"ACK for a forged header", "never sent", func(x transcript) { x.ack(header(2, 1), 0) }},
		{"ACK for a distant round", "cannot exist", func(x transcript) { x.send(header(1000, 3), 0) }},
		{"second ACK", "two headers", func(x transcript) { x.send(header(1, 3, Batch{}), 0) }},
		{"anchor with two links", "", func(x transcript) { x.certify(2, 0, 1); x.commit(1, 0) }},
		{"anchor with one certified link", "no anchor", func(x transcript) { x.certify(2, 0); x.send(header(2, 1)); x.commit(1, 0) }},
		{"commit outside the history", "no anchor", func(x transcript) { x.certify(2, 0, 1); x.commit(1, 1) }},
		{"commit without a certificate", "no quorum", func(x transcript) { x.commit(1, 3) }},
		{"indirect commit", "", func(x transcript) {
			x.ack(header(1, 3), 1)
			x.certify(2, 0)
			x.send(with(1, 1, 2, 3), 0)
			x.send(with(2, 1, 2, 3), 0)
			x.certify(3, 0, 1, 2)
			x.certify(4, 0, 1)
			x.commit(1, 0)
		}},
		{"link from a header that was not kept", "", func(x transcript) {
			for range maxRecordedHeaders {
				x.send(with(3))
			}
			x.send(header(2, 3), 0, 1)
			x.certify(2, 0)
			x.commit(1, 0)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := newTranscript()
			x.certify(1, 0, 1, 2)
			x.send(header(1, 3), 0, 3)
			c.run(x)
			requireViolation(t, x, c.want)
		})
	}
}

func TestEvidenceIsBounded(t *testing.T) {
	x := newTranscript()
	for round := range uint64(3 * maxRecordedRounds) {
		x.certify(round+1, 0, 1, 2)
		x.send(header(1000*round, 3))
	}
	require.LessOrEqual(t, len(x.rounds), 2*maxRecordedRounds+1)
	x.commit(1, 0)
	requireViolation(t, x, "")
}

func TestEvidenceAcceptsRealCryptography(t *testing.T) {
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 1, PerClient: 1, Config: func(c *netsim.Config) { c.RealCrypto = true }})
	w.Finish(t, time.Minute)
}
