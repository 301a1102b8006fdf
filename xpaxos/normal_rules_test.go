// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// primaryOfFive returns replica 0 of five after it has committed batches 1 and 2.
func primaryOfFive(t *testing.T) *fixture {
	f := newFixture(t, 0, 5)
	for seq := uint64(1); seq <= 2; seq++ {
		r := &batchOf(seq)[0]
		f.receive(r.Client, r).receive(1, commitOf(1, seq, seq)).receive(2, commitOf(2, seq, seq))
	}
	return f
}

// followerOfFive returns replica 1 of five with a stable checkpoint at slot 2, and a PREPARE that repeats batch 2 in
// slot 3.
func followerOfFive(t *testing.T) *fixture {
	f := newFixture(t, 1, 5).receive(0, prepareOf(1, 1), prepareOf(2, 2))
	return f.receive(2, commitOf(2, 1, 1), commitOf(2, 2, 2)).stabilize().receive(0, prepareOf(3, 2))
}

func resendOf(r *protocols.Request) *ReSend { return &ReSend{Request: *r} }

func TestPrimaryIgnoresInvalidRequests(t *testing.T) {
	invalid := messageCases{}
	for name, r := range map[string]*protocols.Request{
		"forged signature":  signAs(c0+1, requestOf(c0, 1)),
		"replica as client": requestOf(2, 1),
		"identifier only":   signAs(c0, requestOf(c0, 1), func(r *protocols.Request) { r.Op, r.Ident = nil, make([]byte, 32) }),
	} {
		invalid["REPLICATE, "+name], invalid["RE-SEND, "+name] = r, resendOf(r)
	}
	requireIgnored(t, primaryOfFive, c0, resendOf(requestOf(c0, 1)), invalid)
}

func TestFollowerIgnoresInvalidPrepares(t *testing.T) {
	requireIgnored(t, followerOfFive, 0, prepareOf(4, 4), messageCases{
		"forged signature":                    signAs(2, prepareOf(4, 4)),
		"not the primary":                     signAs(2, prepareOf(4, 4), func(p *Prepare) { p.Primary = 2 }),
		"empty batch":                         signAs(0, &Prepare{Seq: 4}),
		"beyond the window":                   prepareOf(2+fixtureHighWatermark+1, 4),
		"forged request below the checkpoint": signAs(0, prepareOf(2, 2), func(p *Prepare) { signAs(0, &p.Requests[0]) }),
	})
}

func TestFollowerIgnoresInvalidCommits(t *testing.T) {
	requireIgnored(t, followerOfFive, 2, commitOf(2, 3, 2), messageCases{
		"forged signature":     signAs(3, commitOf(2, 3, 2)),
		"passive replica":      commitOf(3, 3, 2),
		"primary":              commitOf(0, 3, 2),
		"own vote":             commitOf(1, 4, 4),
		"below the checkpoint": commitOf(2, 2, 2),
		"beyond the window":    commitOf(2, 2+fixtureHighWatermark+1, 2),
	})
}

// With several followers, the Replies field of a COMMIT must be zero. A commit log entry stores that field once for all
// COMMITs, so their signatures would not verify if the values differed.
func TestUnexpectedReplyRootInCommitEndsTheView(t *testing.T) {
	f := followerOfFive(t).receive(2, signAs(2, commitOf(2, 3, 2), func(c *Commit) { c.Replies[0] = 1 }))
	require.Equal(t, []string{"a malformed COMMIT"}, f.notes(protocols.EventSuspect))
	require.Empty(t, scripted.Sent[*Reply](f.Host))
}

func TestReplicaChecksTheRoleOfTheSender(t *testing.T) {
	f := newFixture(t, 1, 3)
	for _, from := range (nodes{protocols.Nobody, 3, c0}) {
		require.False(t, f.reacts(from, prepareOf(1, 1)), "PREPARE from %d", from)
	}
	require.True(t, f.reacts(0, prepareOf(1, 1)))
	require.False(t, f.reacts(0, &probe.Probe{Timestamp: 1}))
	require.True(t, f.reacts(c0, &probe.Probe{Timestamp: 1}))
}

func TestSelectLogFillsGapsWithTheEmptyBatch(t *testing.T) {
	filled := selectLog([]*ViewChange{viewChangeOf(0, 1, committedEntryAt(2))}).batchDigests[0]
	require.Equal(t, filled, batchDigest(authOf(0), nil))
}

func TestReplyIsRepeatedOnlyAboveTheCheckpoint(t *testing.T) {
	r := &batchOf(2)[0]
	require.EqualValues(t, 2, sentOnce[*Reply](primaryOfFive(t).receive(r.Client, r)).Seq)
	f := followerOfFive(t).receive(2, commitOf(2, 3, 2))
	require.False(t, f.reacts(r.Client, r), "slot 3 holds only a duplicate")
}

func signedReplyOf(id, client protocols.NodeID, timestamp uint64) *Signed {
	return signAs(id, &Signed{Client: client, Timestamp: timestamp, Replica: id})
}

func TestReplicaIgnoresInvalidSignedReplies(t *testing.T) {
	requireIgnored(t, followerAtSlot2, 0, signedReplyOf(0, c0+1, 1), messageCases{
		"forged signature": signAs(2, signedReplyOf(0, c0+1, 1)),
		"passive replica":  signedReplyOf(2, c0+1, 1),
		"other view":       signAs(0, signedReplyOf(0, c0+1, 1), func(m *Signed) { m.View++ }),
	})
}

func TestOlderReSendIsIgnored(t *testing.T) {
	f := newFixture(t, 1, 3).receive(0, prepareOf(1, 0))
	require.True(t, f.reacts(c0, resendOf(requestOf(c0, 2))))
	require.False(t, f.reacts(c0, resendOf(requestOf(c0, 1))))
	f.receive(0, signAs(0, &Prepare{Seq: 2, Requests: []protocols.Request{*requestOf(c0, 2)}}))
	require.Empty(t, scripted.Sent[*Signed](f.Host), "the later request needs no signed replies")
}

func TestSignedReplyCannotStopTheRequestTimer(t *testing.T) {
	for name, m := range map[string]*Signed{
		"later request of the client": signedReplyOf(0, c0, 2),
		"new client in a full table":  signedReplyOf(0, c0+1, 1),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 1, 3).receive(c0, resendOf(requestOf(c0, 1)))
			f.replica.resends.evictionOrder = slices.Repeat(nodes{c0}, maxResends)
			f.receive(0, m).Advance(f.replica, 2*f.replica.opt.requestTimeout)
			require.Contains(t, f.notes(protocols.EventSuspect), "a request took too long")
		})
	}
}

func TestEndedEpochServesOnlyExecutedRequests(t *testing.T) {
	var deferred nodes
	f := newFixture(t, 1, 3, func(x *Replica) {
		x.Follow(&smr.Changes{
			Judge: func([]byte) (answer, next []byte) { return []byte("ok"), []byte("next epoch") },
			Late:  func(id protocols.NodeID) { deferred = append(deferred, id) },
		})
	}).receive(0, prepareOf(1, 0))
	require.False(t, f.reacts(c0+1, requestOf(c0+1, 1)))
	require.False(t, f.reacts(c0+2, resendOf(requestOf(c0+2, 1))))
	sentOnce[*Signed](f.receive(c0, resendOf(requestOf(c0, 1))))
	require.Equal(t, nodes{c0 + 1, c0 + 2}, deferred)
}

func TestFollowerAcceptsMessagesAtTheHighWatermark(t *testing.T) {
	const last = fixtureHighWatermark
	f := newFixture(t, 1, 5)
	for seq := uint64(last + 1); seq > 0; seq-- {
		f.receive(2, commitOf(2, seq, seq)).receive(0, prepareOf(seq, seq))
	}
	require.Len(t, scripted.Sent[*Reply](f.Host), last)
}

func TestPrimaryRefusesARequestOnlyIfItsQueueIsFull(t *testing.T) {
	f := newFixture(t, 0, 3, func(x *Replica) { x.opt.pipelineDepth, x.normal.pending = 1, smr.NewFairPending(1, 1) })
	require.Empty(t, scripted.Sent[*probe.Busy](f.submit(1, 2).Host))
	require.True(t, sentOnce[*probe.Busy](f.submit(3)).Full)
}

func TestSingleReplicaAnswersARequestOnlyWithItsReply(t *testing.T) {
	f := newFixture(t, 0, 1).submit(1)
	sentOnce[*Reply](f)
	require.Empty(t, scripted.Sent[*probe.Busy](f.Host))
}

func TestLargeGroupProposesABatchAsSoonAsItIsFull(t *testing.T) {
	f := newFixture(t, 0, 11, withEdge, func(x *Replica) { x.opt.batchMax = 2 }).submit(1, 2)
	require.Empty(t, f.submit(3).Sends)
	require.Len(t, sentOnce[*packedPrepare](f.submit(4)).Requests, 2)
}

func TestBatchMayFillItsByteLimitExactly(t *testing.T) {
	r := requestOf(c0, 1)
	for lacking, requests := range []int{2, 1} {
		f := newFixture(t, 0, 5, func(x *Replica) {
			x.opt.pipelineDepth, x.opt.batchBytes = 1, 2*(len(r.Op)+len(r.Auth))-lacking
		})
		f.submit(1, 2, 3).receive(1, commitOf(1, 1, 1)).receive(2, commitOf(2, 1, 1))
		require.Len(t, sentOnce[*Prepare](f).Requests, requests)
	}
}

func TestFollowerShortensOnlyRepliesThatAreLongerThanADigest(t *testing.T) {
	for size, short := range map[int]bool{protocols.DigestSize: false, protocols.DigestSize + 1: true} {
		f := newFixture(t, 1, 5, func(x *Replica) {
			x.cfg.NewApplication = func() protocols.Application { return micro.New(micro.Config{ReplyBytes: size}) }
		})
		require.Equal(t, short, sentOnce[*Reply](f.commit(1)).Short, "%d bytes", size)
	}
}

func TestSlotThatWaitsForExecutionIsReplicatedOnce(t *testing.T) {
	f := newFixture(t, 1, 5).receive(0, prepareOf(1, 1))
	batch := f.replica.log.batches[digestOf(1)]
	batch.verifying = true
	sentOnce[*Lazy](f.receive(2, commitOf(2, 1, 1)))
	batch.verifying = false
	sentOnce[*Reply](f.receive(0, prepareOf(2, 2)))
	require.Empty(t, scripted.Sent[*Lazy](f.Host))
}

func TestPrimarySignsItsReplyAtTheSecondReSend(t *testing.T) {
	f, m := primaryOfFive(t), resendOf(&batchOf(1)[0])
	require.Empty(t, f.receive(c0+1, m).Sends)
	sentOnce[*Signed](f.receive(c0+1, m))
}

func TestPrimaryTracksABoundedNumberOfRefusedRequests(t *testing.T) {
	f := newFixture(t, 0, 3, func(x *Replica) { x.opt.pipelineDepth, x.normal.pending = 1, smr.NewFairPending(1, 1) })
	f.submit(1, 2).replica.requestTimer.refusedRequests = make([]*resentRequest, maxResends-1)
	for _, id := range (nodes{c0 + 3, c0 + 4}) {
		f.receive(id, resendOf(requestOf(id, 1)))
		require.Equal(t, maxResends, len(f.replica.requestTimer.refusedRequests))
	}
}
