// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// uncertifiedReplica returns a replica that has executed blocks of one request, and replica 1's votes for them.
func uncertifiedReplica(blocks, certificates int) (x *testReplica, votes []*Certify) {
	x = newTestReplica(0, ReplicaOptions{Block: 1, Certificates: certificates})
	for i := range blocks {
		x.commit(&protocols.Request{Client: clientID, Timestamp: uint64(i + 1), Op: []byte("op")})
		votes = append(votes, certifyBy(1, *takeSent[*Certify](x.host)[0]))
	}
	return x, votes
}

func streamingReplica(blocks int) *testReplica {
	x, votes := uncertifiedReplica(blocks, blocks)
	for _, m := range votes {
		x.handle(1, m)
	}
	return x
}

func blockEnds(sent []protocols.WireMessage) (ends []uint64) {
	for _, m := range sent {
		ends = append(ends, m.(*Block).Certificate.Applied)
	}
	return ends
}

func TestLateVotesCertifyEveryRetainedBlock(t *testing.T) {
	const blocks = 2 * stateCertInterval
	x, votes := uncertifiedReplica(blocks, blocks)
	x.handle(readerID, &FetchBlock{})
	for _, m := range slices.Backward(votes[1:]) {
		require.Empty(t, x.handle(1, m), "the stream waits for the first block")
	}
	require.Len(t, x.blocksUpTo(blocks, true), blocks, "the next epoch would sign the first block")
	ends := blockEnds(x.handle(1, votes[0]))
	require.Len(t, ends, blocks)
	require.IsIncreasing(t, ends)
	require.EqualValues(t, blocks, x.certs.lastStateCert.Applied)
	x.handle(2, certifyBy(2, *votes[0]))
	require.Empty(t, x.certs.pendingVotes)
}

func TestPendingVotesOfUncertifiedBlocksAreBounded(t *testing.T) {
	x, _ := uncertifiedReplica(100, CertificatesKept)
	for _, b := range x.bounds(nil) {
		require.LessOrEqual(t, b.Value, b.Max, b.Quantity)
	}
}

func TestStreamReportsAGapOnceTheVotesAreOverdue(t *testing.T) {
	x, votes := uncertifiedReplica(3, CertificatesKept)
	x.handle(1, votes[1])
	x.handle(1, votes[2])
	require.Empty(t, x.handle(readerID, &FetchBlock{}))
	x.host.Now = x.host.Now.Add(voteTimeout)
	require.Equal(t, []uint64{2}, blockEnds(x.handle(readerID, &FetchBlock{})))
}

func TestRenewalDoesNotResendBlocksInFlight(t *testing.T) {
	x := streamingReplica(2*blocksPushedPerFetch + 2)
	for _, c := range []struct {
		name               string
		after, first, last uint64
	}{
		{"subscription", 0, 1, 256},
		{"a reader that asks for every block", 1, 257, 257},
		{"renewal, which widens the window", 129, 258, 513},
		{"repetition after a loss", 129, 130, 385},
	} {
		ends := blockEnds(x.handle(readerID, &FetchBlock{After: c.after}))
		require.Equal(t, []uint64{c.first, c.last}, []uint64{ends[0], ends[len(ends)-1]}, c.name)
	}
}

func TestReaderLeavesASourceThatTricklesBlocks(t *testing.T) {
	r, x := newTestReader(), certifiedReplica()
	for range pollsPerProbe {
		r.tick()
		r.host.Sends = nil
		m := x.blockAfter(r.After(), 0)
		r.OnBlock(0, &m)
	}
	for _, want := range []string{"probe", "subscription"} {
		require.Len(t, r.host.Sends, 1, want)
		sent := r.host.Sends[0]
		require.Equal(t, protocols.Group{1}, sent.To, want)
		r.host.Sends = nil
		for _, m := range x.handle(readerID, sent.Message) {
			r.OnBlock(1, m.(*Block))
		}
	}
	require.Equal(t, x.certs.lastCertified(), r.After())
}

func TestProbeReplyNeedsAProbeAndALaterCertificate(t *testing.T) {
	x := certifiedReplica()
	for name, spoil := range map[string]func(*testReader, *Block){
		"valid":       func(*testReader, *Block) {},
		"unsolicited": func(r *testReader, _ *Block) { clear(r.probes.outstanding) },
		"not ahead":   func(_ *testReader, m *Block) { *m = x.blockAfter(0, probeOffset) },
		"forged":      func(_ *testReader, m *Block) { m.Certificate.Root[0]++ },
	} {
		r, m := newTestReader(), x.blockAfter(2, probeOffset)
		r.probe(0)
		spoil(r, &m)
		r.OnBlock(1, &m)
		require.Equal(t, name == "valid", r.source == 1, name)
	}
}

func TestReaderRenewsItsOwnReplicaWhileAnotherDelivers(t *testing.T) {
	r, x := newTestReader(), streamingReplica(blocksPerRenewal+2)
	r.Block = 1
	for range blocksPerRenewal {
		r.host.Sends = nil
		m := x.blockAfter(r.After(), 0)
		r.OnBlock(2, &m)
	}
	require.Len(t, r.host.Sends, 1)
	require.Equal(t, protocols.Group{r.Beside}, r.host.Sends[0].To)
}

func TestOneReplicaCannotMakeAReaderSkipABlockAtOnce(t *testing.T) {
	r, later := newTestReader(), certifiedReplica().blockAfter(4, 0)
	for poll := 0; len(r.delivered) == 0; poll++ {
		require.Less(t, poll, 2*gapPolls, "the others may be silent because they have no blocks")
		r.OnBlock(0, &later)
		require.True(t, len(r.delivered) == 0 || poll >= gapPolls)
		r.tick()
	}
}

func TestSmallPiecesDoNotExtendTheReaderTimeout(t *testing.T) {
	r, m := newTestReader(), certifiedReplica().blockAfter(2, 0)
	r.Block, m.Requests = 100, m.Requests[:1]
	for range pollsPerProbe {
		r.OnBlock(0, &m)
		require.NotEmpty(t, r.requests)
		m.From++
		r.tick()
	}
	require.Empty(t, r.requests)
}

func TestReaderAsksForTheNextBlockAfterOneOfSeveralPieces(t *testing.T) {
	r, m := newTestReader(), certifiedReplica().blockAfter(2, 0)
	r.OnBlock(0, &Block{Certificate: m.Certificate, Requests: m.Requests[:1]})
	r.host.Sends = nil
	r.OnBlock(0, &Block{Certificate: m.Certificate, From: 1, Requests: m.Requests[1:]})
	require.Equal(t, []*FetchBlock{{After: 4}}, takeSent[*FetchBlock](r.host))
}

func TestStreamCrossesAGapWhenTheReaderAsksAgain(t *testing.T) {
	x, votes := uncertifiedReplica(CertificatesKept+1, CertificatesKept)
	for _, m := range votes {
		x.handle(1, m)
	}
	require.Len(t, x.handle(readerID, &FetchBlock{}), 1)
	require.Len(t, x.handle(readerID, &FetchBlock{}), CertificatesKept)
}

// A block is pruned between any two answers, so the replica that is asked first always has the earliest offer.
func TestReaderSkipsAtItsOwnReplicaIfPruningOutrunsIt(t *testing.T) {
	r, x := newTestReader(), certifiedReplica()
	r.startSearch(1)
	for pruned := uint64(4); len(r.delivered) < 2; pruned += 2 {
		m := x.blockAfter(pruned+2*uint64(len(r.delivered)), 0)
		r.OnBlock(r.source, &m)
	}
	require.Equal(t, r.Beside, r.source)
}

func TestAgentAsksAProbedReplicaForEveryBlock(t *testing.T) {
	r, x := newTestReader(), certifiedReplica()
	host, _ := newHost(protocols.FirstAgent)
	r.Start(host.Env(""), 2)
	r.probe(0)
	for _, offset := range []uint32{probeOffset, 0} {
		host.Sends = nil
		m := x.blockAfter(2, offset)
		r.OnBlock(1, &m)
	}
	require.Equal(t, []*FetchBlock{{After: 4}}, takeSent[*FetchBlock](host))
}

func TestFetchThatIsNotARenewalRestartsTheStream(t *testing.T) {
	for _, after := range []uint64{0, blocksPerRenewal + 1} {
		x := streamingReplica(blocksPerRenewal + 2)
		x.handle(readerID, &FetchBlock{})
		require.Contains(t, blockEnds(x.handle(readerID, &FetchBlock{After: after})), after+1)
	}
}

func TestCertificateIsSentAloneOnlyIfItsBlockWillNotFollow(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{Block: 1})
	_, votes := uncertifiedReplica(1, CertificatesKept)
	x.handle(1, votes[0])
	x.handle(2, certifyBy(2, *votes[0]))
	require.Empty(t, x.handle(readerID, &FetchBlock{}), "not executed yet")
	x = streamingReplica(1)
	x.blocks.completeBlocks = nil
	want := &Block{Certificate: x.Certificates()[0]}
	require.Equal(t, []protocols.WireMessage{want}, x.handle(readerID, &FetchBlock{}), "pruned")
}

func TestProbeReplyOfTheCurrentSourceDoesNotRestartItsStream(t *testing.T) {
	r, x := newTestReader(), certifiedReplica()
	r.probe(0)
	r.OnBlock(1, new(x.blockAfter(2, 0)))
	require.EqualValues(t, 1, r.source)
	r.host.Sends = nil
	r.OnBlock(1, new(x.blockAfter(4, probeOffset)))
	require.Empty(t, r.host.Sends)
}

func TestProbeIntervalDoublesUpToALimitWhileTheReaderLags(t *testing.T) {
	r := newTestReader()
	for _, want := range []int{4, 8, 16, 32, 64, 128, 128} {
		r.host.Sends, r.probes.foundLag = nil, true
		for range want {
			require.Empty(t, r.host.Sends)
			r.host.Now = r.host.Now.Add(r.Every)
			r.probeIfSlow()
		}
		require.Len(t, r.host.Sends, 1, "after %d polls", want)
	}
}
