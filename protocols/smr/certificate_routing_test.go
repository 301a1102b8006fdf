// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// routingReplica is a replica of cluster version 7 with blocks of one request, and a retransmission interval of 0.5 s.
// The distributors of the first three blocks are replicas 2, 0 and 3.
type routingReplica struct{ *testReplica }

func newRoutingReplica(self protocols.NodeID) routingReplica {
	x := newTestReplica(self, ReplicaOptions{Block: 1})
	x.cfg.ClusterVersion = certroute.ClusterVersion
	x.restart()
	return routingReplica{x}
}

// vote executes a request, and returns this replica's CERTIFY and its receivers.
func (x routingReplica) vote() (Certify, protocols.Group) {
	x.host.Sends = nil
	x.commit(request(0, int(x.exec.Executed())+1))
	return *x.signedVote(x.exec.Executed()), receiversOf[*Certify](x.host)
}

// wantedAfter advances the time, and returns the blocks that the replica asks for meanwhile.
func (x routingReplica) wantedAfter(d time.Duration) []uint64 {
	x.host.Sends = nil
	x.host.Advance(x, d)
	return wantedBlocks(x.host)
}

func wantedBlocks(h *scripted.Host) (ends []uint64) {
	for _, m := range scripted.Sent[*certroute.WantVotes](h) {
		ends = append(ends, m.Blocks...)
	}
	return ends
}

func receiversOf[M protocols.WireMessage](h *scripted.Host) (to protocols.Group) {
	for _, s := range h.Sends {
		if _, ok := s.Message.(M); ok {
			to = append(to, s.To...)
		}
	}
	return to.Without(h.Env("").Self())
}

func certificateBy(m Certify, signers ...protocols.NodeID) *certroute.Certificate {
	c := &certroute.Certificate{Epoch: m.Epoch, Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}
	for _, id := range signers {
		c.Votes = append(c.Votes, certroute.Vote{Signer: id, Signature: certifyBy(id, m).Signature})
	}
	return c
}

func TestVotesGoToAllReplicasBeforeClusterVersion7(t *testing.T) {
	x := routingReplica{newTestReplica(1, ReplicaOptions{Block: 1})}
	_, receivers := x.vote()
	require.Equal(t, protocols.Group{0, 2, 3}, receivers)
	x.handle(readerID, &FetchBlock{})
	x.host.Advance(x, time.Minute)
	require.Empty(t, scripted.Sent[*certroute.WantVotes](x.host))
}

func TestVotesGoToTheDistributorAndTheLeaseHolders(t *testing.T) {
	x := newRoutingReplica(1)
	x.handle(clientID, &certroute.WantVotes{Lease: true})
	x.handle(0, &certroute.WantVotes{})
	_, receivers := x.vote()
	require.Equal(t, protocols.Group{2}, receivers)
	x.handle(2, &certroute.WantVotes{Lease: true})
	_, receivers = x.vote()
	require.Equal(t, protocols.Group{0, 2}, receivers)
	x.host.Advance(x, certroute.LeaseDuration)
	_, receivers = x.vote()
	require.Equal(t, protocols.Group{3}, receivers)
}

func TestOnlyTheDistributorBroadcastsTheCertificate(t *testing.T) {
	for self, want := range map[protocols.NodeID]protocols.Group{2: {0, 1, 3}, 1: {}} {
		x := newRoutingReplica(self)
		vote, _ := x.vote()
		x.host.Deliver(x, 3, "", certifyBy(3, vote))
		require.ElementsMatch(t, want, receiversOf[*certroute.Certificate](x.host))

		x = newRoutingReplica(self)
		x.host.Deliver(x, 3, "", certificateBy(vote, 0, 3))
		require.ElementsMatch(t, want, receiversOf[*certroute.Certificate](x.host), "another replica was faster")
	}
}

func TestCertificateNeedsAQuorumOfValidVotes(t *testing.T) {
	vote, _ := newRoutingReplica(1).vote()
	otherRoot, backup := certificateBy(vote, 0, 2), vote
	otherRoot.Root, backup.Block = digest(9), protocols.Digest{}
	for name, m := range map[string]*certroute.Certificate{
		"valid":             certificateBy(vote, 0, 2),
		"too few":           certificateBy(vote, 2),
		"repeated signer":   certificateBy(vote, 2, 2),
		"not a member":      certificateBy(vote, 2, 4),
		"a client":          certificateBy(vote, 2, clientID),
		"other content":     otherRoot,
		"votes of a backup": certificateBy(backup, 0, 2),
		"beyond the window": certificateBy(Certify{Applied: 100, Block: digest(1)}, 0, 2),
	} {
		x := newRoutingReplica(1)
		x.handle(2, certifyBy(2, Certify{Applied: 1, Block: digest(8)})) // a Byzantine signer's other vote
		x.handle(2, m)
		require.Equal(t, name == "valid", len(x.Certificates()) > 0, name)
	}
}

func TestReplicaAsksOnceForTheVotesOfAnOverdueCertificate(t *testing.T) {
	x := newRoutingReplica(1)
	x.vote()
	certified, _ := x.vote()
	x.handle(0, certificateBy(certified, 0, 3))
	require.Empty(t, x.wantedAfter(time.Second))
	x.vote()
	require.Equal(t, []uint64{1}, x.wantedAfter(time.Second))
	require.Equal(t, []uint64{3}, x.wantedAfter(time.Second))
	require.Empty(t, x.wantedAfter(time.Hour))

	x.handle(readerID, &FetchBlock{After: 1, From: probeOffset})
	x.host.Deliver(x, readerID, "", &FetchBlock{After: 1, From: probeOffset})
	require.Empty(t, wantedBlocks(x.host), "the reader's first request has just asked")
	x.host.Advance(x, x.distributorWait())
	x.host.Deliver(x, readerID, "", &FetchBlock{After: 1, From: probeOffset})
	require.Equal(t, []uint64{3}, wantedBlocks(x.host))
}

func TestServingReplicaHoldsALeaseAndAsksSooner(t *testing.T) {
	x := newRoutingReplica(1)
	pending, _ := x.vote()
	require.Contains(t, x.handle(readerID, &FetchBlock{}), &certroute.WantVotes{Lease: true, Blocks: []uint64{1}})
	require.Empty(t, x.handle(readerID, &FetchBlock{}))
	x.handle(0, certifyBy(0, pending))

	x.vote()
	require.Equal(t, []uint64{2}, x.wantedAfter(x.resendInterval()))

	x.host.Advance(x, certroute.RenewalInterval)
	x.vote()
	require.Equal(t, []*certroute.WantVotes{{Lease: true}}, scripted.Sent[*certroute.WantVotes](x.host))
}

func TestStreamWaitsForABlockWhoseDistributorIsFaulty(t *testing.T) {
	x := newRoutingReplica(1)
	x.vote()
	later, _ := x.vote()
	x.handle(0, certificateBy(later, 0, 3))
	x.host.Advance(x, time.Hour)
	require.Equal(t, []protocols.WireMessage{&certroute.WantVotes{Lease: true, Blocks: []uint64{1}}},
		x.handle(readerID, &FetchBlock{}))
	x.host.Advance(x, 2*x.resendInterval())
	x.host.Deliver(x, readerID, "", &FetchBlock{})
	require.Len(t, scripted.Sent[*Block](x.host), 1)
}

func TestWantVotesIsAnsweredWithinABudget(t *testing.T) {
	x := newRoutingReplica(1)
	vote, _ := x.vote()
	x.handle(2, certificateBy(vote, 0, 2))
	want := &certroute.WantVotes{Blocks: []uint64{0, 1, 2}}
	require.Empty(t, x.handle(readerID, want))
	require.Equal(t, []protocols.WireMessage{&vote}, x.handle(3, want))
	for range 10 {
		x.handle(3, want)
	}
	require.Empty(t, x.handle(3, want))

	restarted := newRoutingReplica(1)
	restarted.restoreBlocks(x.blocksUpTo(1, true))
	require.Equal(t, []protocols.WireMessage{&vote}, restarted.handle(3, want), "a block from the log")
}

func TestWantVotesGetsTheCertificateOfABlockWhoseFinalityIsOverdue(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1)
	n.routing.enabled = true
	n.execute(2)
	vote := *n.tentativeRequests[len(n.tentativeRequests)-1].blockEndVote
	certificate := certificateBy(vote, 1, 2)
	n.onCertificate(1, certificate, true)
	n.onCertificate(1, certificateBy(Certify{Applied: 3, Block: digest(3)}, 1, 2), true)
	answers := func() []*certroute.Certificate {
		n.host.Sends = nil
		n.deliver(2, &certroute.WantVotes{Blocks: []uint64{1, 2, 3}})
		return scripted.Sent[*certroute.Certificate](n.host)
	}

	n.advance(n.distributorWait() - time.Nanosecond)
	require.Empty(t, answers(), "the replica's own vote may still follow")
	n.advance(time.Nanosecond)
	require.Equal(t, []*certroute.Certificate{certificate}, answers())
	require.Equal(t, protocols.Group{2}, receiversOf[*certroute.Certificate](n.host))
	require.Empty(t, n.signedPositions(), "a certificate does not make the block final")
	for range 10 {
		answers()
	}
	require.Empty(t, answers(), "the budget is used up")
}

func TestEndOfAnEpochExchangesTheMissingVotesWithAllReplicas(t *testing.T) {
	x := newRoutingReplica(1)
	x.vote()
	x.host.Advance(x, time.Hour) // the only WANT-VOTES is lost
	x.host.Sends, x.reconfig = nil, &Changes{Ended: func(End) {}}
	x.endEpoch()
	require.Equal(t, protocols.Group{0, 2, 3}, receiversOf[*Certify](x.host))
	require.Equal(t, []uint64{1}, wantedBlocks(x.host))
}

func TestSnapshotKeepsABlockThatWaitsForItsDistributor(t *testing.T) {
	x := newRoutingReplica(1)
	x.opt.SnapshotEvery = 1
	vote, _ := x.vote()
	later, _ := x.vote()
	x.handle(0, certificateBy(later, 0, 3))
	require.True(t, x.stabilize())
	x.restart()
	require.Equal(t, []protocols.WireMessage{&vote}, x.handle(3, &certroute.WantVotes{Blocks: []uint64{1}}))
}

func TestAnswerToOneReplicaDoesNotReplaceARenewedVote(t *testing.T) {
	old := newRoutingReplica(1)
	vote, _ := old.vote()
	old.handle(2, certificateBy(vote, 0, 2))
	x := newRoutingReplica(1)
	x.restoreBlocks(old.blocksUpTo(1, true))
	x.reconfig = &Changes{Epoch: 1, Applied: 1}
	x.handle(3, &certroute.WantVotes{Blocks: []uint64{1}})
	x.host.Deliver(x, 2, "", certifyBy(2, Certify{Epoch: 1, Applied: 1}))
	require.Equal(t, protocols.Group{0, 2, 3}, receiversOf[*Certify](x.host))
}
