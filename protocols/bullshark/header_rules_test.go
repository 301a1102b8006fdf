// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestReplicaAcknowledgesOnlyValidHeaders(t *testing.T) {
	for _, c := range []struct {
		name          string
		stored, acked bool
		change        func(*Header)
	}{
		{"valid", true, true, func(*Header) {}},
		{"valid weak link", true, true, func(h *Header) { h.Late = []Link{{1, 0}} }},
		{"another author", false, false, func(h *Header) { h.Author = 1 }},
		{"one parent short", false, false, func(h *Header) { h.Parents = setOf(0, 1) }},
		{"parent outside the cluster", false, false, func(h *Header) { h.Parents = setOf(0, 1, 4) }},
		{"too many weak links", false, false, func(h *Header) { h.Late = slices.Repeat([]Link{{1, 0}}, 5) }},
		{"weak link to the previous round", false, false, func(h *Header) { h.Late = []Link{{2, 0}} }},
		{"weak link outside the cluster", false, false, func(h *Header) { h.Late = []Link{{1, 4}} }},
		{"too many batches", false, false, func(h *Header) { h.Batches = make([]protocols.Digest, 5) }},
		{"distant round", false, false, func(h *Header) { h.Round += maxRoundsAhead }},
		{"uncertified parent", true, false, func(h *Header) { h.Parents = setOf(0, 1, 3) }},
		{"uncertified weak link", true, false, func(h *Header) { h.Late = []Link{{1, 3}} }},
		{"missing batch", true, false, func(h *Header) { h.Batches = []protocols.Digest{{1}} }},
	} {
		f, h := newFixture(t), header(3, 0)
		f.completeRounds(2)
		c.change(h)
		require.Equal(t, c.acked, f.deliverAndCheckAck(0, h), c.name)
		require.Equal(t, c.stored, f.vertex(h) != nil, c.name)
	}
}

func TestReplicaIgnoresOldHeaders(t *testing.T) {
	f := newFixture(t)
	f.certify(10, 0, 1, 2)
	require.True(t, f.deliverAndCheckAck(0, header(1, 0)))
	f.certify(11, 0, 1, 2)
	require.False(t, f.deliverAndCheckAck(0, header(1, 0)))
}

func TestReplicaAcknowledgesOnlyValidBatches(t *testing.T) {
	forged, unsigned := requests(0), requests(0)
	forged[0].Auth[0] ^= 1
	unsigned[0].Signed = false
	for _, c := range []struct {
		name  string
		batch []protocols.Request
	}{{"valid", requests(0)}, {"empty", nil}, {"oversized", requests(0, 1)}, {"forged", forged}, {"unsigned", unsigned}} {
		f := newFixture(t)
		f.deliver(0, &Batch{c.batch})
		require.Equal(t, c.name == "valid", f.deliverAndCheckAck(0, header(1, 0, Batch{c.batch})), c.name)
	}
}

func TestResentBatchServesALaterHeader(t *testing.T) {
	f, b := newFixture(t), Batch{requests(0)}
	f.deliver(0, &b)
	f.deliver(0, f.cert(header(1, 0, b)))
	f.certify(1, 1, 2)
	f.deliver(0, &b)
	require.True(t, f.deliverAndCheckAck(0, header(2, 0, b)))
}

func TestSingleBatchIsNotCopied(t *testing.T) {
	v := &vertex{batches: []Batch{{requests(0)}}}
	require.Same(t, &v.batches[0].Requests[0], &v.requests()[0])
}

func TestCertificateNeedsAQuorumOfValidAcks(t *testing.T) {
	f, own := newFixture(t), header(1, 3)
	f.deliver(0, header(1, 0))
	f.deliver(0, f.ack(0, own))
	for _, c := range []struct {
		name string
		from protocols.NodeID
		m    *Ack
	}{
		{"duplicate", 0, f.ack(0, own)},
		{"signature of another replica", 1, f.ack(0, own)},
		{"another header", 1, f.ack(1, header(1, 0))},
		{"unknown round", 1, f.ack(1, header(9, 3))},
	} {
		f.deliver(c.from, c.m)
		require.Empty(t, scripted.Sent[*Cert](f.host), c.name)
	}
	f.deliver(1, f.ack(1, own))
	require.Equal(t, []*Cert{f.certBy(own, 0, 1, 3)}, scripted.Sent[*Cert](f.host))
}

func TestDuplicateCertificateIsOneLink(t *testing.T) {
	f := newFixture(t)
	f.completeRounds(1)
	f.certify(2, 0, 0)
	require.Zero(t, f.o.Decided())
	f.certify(2, 1)
	require.EqualValues(t, 1, f.o.Decided())
}

// The anchor of round 3 has only one link, so it is committed indirectly, through the anchor of round 5. It must be
// delivered before replica 0's header of round 3. If it were treated as an ordinary header, it would come after that
// header.
func TestIndirectlyCommittedAnchorKeepsItsPlace(t *testing.T) {
	type round = [4][]protocols.NodeID
	none, link, skip := []protocols.NodeID{}, []protocols.NodeID{0, 1, 2}, []protocols.NodeID{0, 2, 3}
	first, full := round{none, none, none, none}, round{link, link, link, link}
	direct := deliveryOrder(t, first, full, full, round{link, skip, skip, link}, full, full)
	require.Equal(t, [][2]int{{3, 1}, {3, 0}}, direct[6:8])
	require.Equal(t, direct, deliveryOrder(t, first, full, full, round{link, skip, skip, nil}, full, full))
}

func TestRoundWaitsUntilAQuorumOmitsTheAnchor(t *testing.T) {
	f := newFixture(t)
	f.o.Submit(&requests(0)[0])
	f.certify(1, 1, 2, 3)
	f.host.Advance(f.replica, f.o.anchorTimeout())
	f.certify(2, 0)
	for _, id := range []protocols.NodeID{1, 2, 3} {
		require.EqualValues(t, 2, f.o.lastRound)
		f.deliver(0, f.cert(&Header{Round: 2, Author: id, Parents: setOf(1, 2, 3)}))
	}
	require.EqualValues(t, 3, f.o.lastRound)
}

// Round 7 already has a quorum of certificates, but lacks this replica's anchor. The replica may create that anchor
// only with a quorum of parents.
func TestLateAnchorNeedsAQuorumOfParents(t *testing.T) {
	f := newFixture(t)
	f.certify(7, 0, 1, 2)
	f.o.Submit(&requests(0)[0])
	f.host.Sends = nil
	f.certify(6, 0, 1)
	require.Empty(t, scripted.Sent[*Header](f.host))
	f.certify(6, 2)
	require.EqualValues(t, 7, f.o.lastRound)
}

// In each round, replica 2 references a batch that never arrives. Only one round waits for replica 2's header.
func TestRoundsLingerOnceForAMissingBatch(t *testing.T) {
	f := newFixture(t)
	for round := uint64(1); round <= 4; round++ {
		h := header(round, 2, Batch{requests(0)})
		if round > 1 {
			h.Parents = setOf(0, 1, 3)
		}
		f.deliver(2, h)
		for _, id := range []protocols.NodeID{0, 1, 3} {
			f.deliver(0, f.cert(&Header{Round: round, Author: id, Parents: h.Parents}))
		}
		if round == 1 {
			require.Equal(t, round, f.o.lastRound)
			f.host.Advance(f.replica, f.config.Options.Duration("linger"))
		}
		require.Equal(t, round+1, f.o.lastRound)
	}
}

func TestRoundDoesNotLingerForAnEmptyHeader(t *testing.T) {
	f := newFixture(t)
	f.deliver(0, f.cert(header(1, 0, Batch{requests(0)})))
	f.certify(1, 1, 2)
	require.EqualValues(t, 2, f.o.lastRound)
}

// Round 7 is waiting for this replica's anchor, while a header with requests is still uncertified in round 6.
func TestLateAnchorDoesNotLinger(t *testing.T) {
	f := newFixture(t)
	f.certify(7, 0, 1, 2)
	f.o.Submit(&requests(0)[0])
	f.deliver(2, header(6, 2, Batch{requests(1)}))
	f.certify(6, 0, 1, 3)
	require.EqualValues(t, 7, f.o.lastRound)
}

func TestHeaderExpiresWhileItsBatchIsMissing(t *testing.T) {
	for round, acks := range map[uint64]int{10: 1, 11: 0} {
		f, b := newFixture(t), Batch{requests(0)}
		f.deliver(0, header(1, 0, b))
		f.certify(round, 0, 1, 2)
		f.deliver(0, &b)
		require.Len(t, scripted.Sent[*Ack](f.host), acks, "round %d", round)
	}
}
