// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestPORequestValidation(t *testing.T) {
	valid, forged, unsigned := requests(1), requests(1), requests(1)
	forged[0].Auth[0] ^= 1
	unsigned[0].Signed = false
	limit := 2 * newReplica(t, 3).window
	for _, tc := range []struct {
		name string
		m    *PORequest
		acks int
	}{
		{"valid", requestBy(0, firstBatch, valid), 1},
		{"end of the window", requestBy(0, Name{Seq: limit}, valid), 1},
		{"beyond the window", requestBy(0, Name{Seq: limit + 1}, valid), 0},
		{"executed sequence number", requestBy(0, Name{}, valid), 0},
		{"another era", requestBy(0, Name{Era: 1, Seq: 1}, valid), 0},
		{"another originator", requestBy(0, Name{Origin: 1, Seq: 1}, valid), 0},
		{"another signer", requestBy(1, firstBatch, valid), 0},
		{"empty batch", requestBy(0, firstBatch, nil), 0},
		{"oversized batch", requestBy(0, firstBatch, requests(1, 2, 3)), 0},
		{"forged request", requestBy(0, firstBatch, forged), 0},
		{"unsigned request", requestBy(0, firstBatch, unsigned), 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newReplica(t, 3)
			r.deliver(0, tc.m)
			require.Len(t, scripted.Sent[*POAck](r.host), tc.acks)
		})
	}
}

func TestReplicaAcknowledgesOneBatchPerName(t *testing.T) {
	for _, compacting := range []bool{false, true} {
		r, second := newReplica(t, 3), requestBy(0, firstBatch, requests(2))
		if compacting {
			r.recordsSinceCompaction = recordsPerReplicaToCompact*r.N - 1
		}
		r.deliver(0, requestBy(0, firstBatch, requests(1)))
		r.requireIgnored(t, 0, second, "before the restart")
		r.restart()
		r.requireIgnored(t, 0, second, "after the restart")
	}
}

func TestSummaryNeedsQuorumOfAcks(t *testing.T) {
	r, list := newReplica(t, 3), requests(1)
	r.deliver(0, requestBy(0, firstBatch, list))
	r.requireIgnored(t, 1, ackBy(1, Name{Origin: 4, Seq: 1}, list), "unknown originator")
	r.requireIgnored(t, 1, ackBy(1, Name{Origin: 3, Seq: 1}, list), "own batch that was never introduced")
	r.deliver(1, ackBy(2, firstBatch, list))
	r.deliver(2, ackBy(2, firstBatch, requests(2)))
	require.Empty(t, scripted.Sent[*Summary](r.host), "one PO-ACK is forged, and one is for another batch")
	r.deliver(1, ackBy(1, firstBatch, list))
	require.Equal(t, []*Summary{summaryBy(3, 1)}, scripted.Sent[*Summary](r.host))
	r.restart()
	r.deliver(2, &Fetch{Seqs: make([]uint64, 4)})
	require.Len(t, scripted.Sent[*Preordered](r.host), 1, "a summary covers only durable batches")
}

func TestPreorderedValidation(t *testing.T) {
	r, valid := newReplica(t, 3), preorderedBatch(firstBatch, requests(1))
	r.requireIgnored(t, 1, preorderedBatch(firstBatch, requests(1, 2, 3)), "oversized batch")
	r.requireIgnored(t, 1, preorderedBatch(Name{Origin: 3, Seq: 1}, requests(1)), "own batch that was never introduced")
	r.requireIgnored(t, 1, preorderedBatch(Name{Era: 1, Seq: 1}, requests(1)), "another era")
	r.deliver(1, &Preordered{firstBatch, requests(2), valid.Acks})
	require.Empty(t, scripted.Sent[*Summary](r.host), "PO-ACKs for another batch")
	r.deliver(1, valid)
	require.Len(t, scripted.Sent[*Summary](r.host), 1)
	r.requireIgnored(t, 2, valid, "duplicate")
	r.requireIgnored(t, 0, requestBy(0, firstBatch, requests(2)), "conflicts with the pre-ordered batch")
}

func TestFetchValidation(t *testing.T) {
	r, valid := newReplica(t, 3), &Fetch{Seqs: make([]uint64, 4)}
	r.deliver(0, preorderedBatch(firstBatch, requests(1)))
	r.requireIgnored(t, protocols.FirstClient, valid, "from a client")
	r.requireIgnored(t, 1, &Fetch{Era: 1, Seqs: valid.Seqs}, "another era")
	r.requireIgnored(t, 1, &Fetch{Seqs: valid.Seqs[:3]}, "too few originators")
	for range 100 {
		r.deliver(1, &Fetch{Seqs: []uint64{1, 0, 0, 0}})
	}
	require.Empty(t, scripted.Sent[*Preordered](r.host), "the sender has the batch")
	r.requireIgnored(t, 1, valid, "after a flood")
	r.deliver(2, valid)
	require.Len(t, scripted.Sent[*Preordered](r.host), 1)
}

func TestMissingBatchIsFetchedFromWeakQuorum(t *testing.T) {
	r := newReplica(t, 0)
	for _, id := range r.Replicas.Without(0) {
		r.deliver(id, signSummary(Summary{By: id, Seqs: []uint64{0, 1, 0, 0}}))
	}
	r.host.Advance(r.node, r.fetchDelay())
	at := slices.IndexFunc(r.host.Sends, func(s scripted.Send) bool { return s.Message.Tag() == TagFetch })
	require.NotEqual(t, -1, at)
	require.Len(t, r.host.Sends[at].To, r.F+1)
}

func TestFetchAnswerStopsAboveTheOriginatorsByteLimit(t *testing.T) {
	for excess, batches := range []int{2, 1} {
		r, large := newReplica(t, 3), preorderedBatch(firstBatch, requests(1, 2))
		padding := make([]byte, maxSlotBytes/r.N+excess-large.Msgsize())
		large.Requests[0].Op, large.Requests[1].Op = padding[:len(padding)/2], padding[len(padding)/2:]
		for _, m := range []*Preordered{large, preorderedBatch(Name{Seq: 2}, requests(3))} {
			r.batchFor(m.Name).Preordered = *m
		}
		r.deliver(1, &Fetch{Seqs: make([]uint64, 4)})
		sent := len(scripted.Sent[*Preordered](r.host))
		require.Equal(t, batches, sent, "%d bytes above the limit", excess)
	}
}
