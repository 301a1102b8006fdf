// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// script drives the last replica of a cluster with f=1.
type script struct {
	t    *testing.T
	host *scripted.Host
	node protocols.Node
}

var scriptKeys = auth.NewModelled(1, 1)

func newScript(t *testing.T, e protocols.Entry) *script {
	n := e.Replicas(1)
	c := &protocols.Config{Self: protocols.NodeID(n - 1), N: n, F: 1, Replicas: protocols.Replicas(n)}
	c.NewApplication = func() protocols.Application { return micro.New(micro.Config{}) }
	var err error
	c.Options, err = protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	s := &script{t, scripted.NewHost(scriptKeys.Keys(c.Self), e.Messages(), n), e.NewReplica(c)[0]}
	s.node.Start(s.host.Env(""), protocols.Boot{})
	return s
}

func (s *script) propose(view uint64, parent blockchain.Ref) blockchain.Ref {
	leader, b := protocols.NodeID(view-1), blockchain.Block{View: view, Parent: parent}
	a := auth.New(scriptKeys.Keys(leader), smr.OrdererPath, nil)
	vote := blockchain.NewVote(a, notarize, b.Ref(a))
	s.host.Deliver(s.node, leader, smr.OrdererPath, &blockchain.Proposal{Block: b, Signature: vote.Signature})
	return vote.Ref
}

func (s *script) deliverVotes(kind blockchain.Kind, ref blockchain.Ref, voters ...protocols.NodeID) {
	for _, id := range voters {
		a := auth.New(scriptKeys.Keys(id), smr.OrdererPath, nil)
		s.host.Deliver(s.node, id, smr.OrdererPath, blockchain.NewVote(a, kind, ref))
	}
}

// expectVotes checks the votes that the replica has sent since the last call.
func (s *script) expectVotes(want ...blockchain.Kind) {
	s.t.Helper()
	var got []blockchain.Kind
	for _, v := range scripted.Sent[*blockchain.Vote](s.host) {
		got = append(got, blockchain.Kind(v.Tag()-notarize.Tag()))
	}
	require.Equal(s.t, want, got)
	s.host.Sends = nil
}

func (s *script) hasCommitted() bool {
	return slices.ContainsFunc(s.host.Events, func(e protocols.Event) bool { return e.Kind == protocols.EventCommitted })
}

var (
	firstView  = blockchain.Ref{View: 1}
	otherBlock = blockchain.Ref{View: 1, ID: protocols.Digest{1}}
)

func TestSimplexSendsNoFinalizeAfterNullify(t *testing.T) {
	s := newScript(t, Simplex())
	block := s.propose(1, blockchain.Ref{})
	s.host.Advance(s.node, 1499*time.Millisecond)
	s.expectVotes(notarize)
	s.host.Advance(s.node, time.Millisecond)
	s.expectVotes(nullify)
	s.deliverVotes(notarize, block, 1, 2)
	s.expectVotes()
	s.deliverVotes(finalize, block, 0, 1)
	require.False(t, s.hasCommitted())
	s.deliverVotes(finalize, block, 2)
	require.True(t, s.hasCommitted())
}

func TestSkippedViewsNeedNullifications(t *testing.T) {
	for _, e := range []protocols.Entry{Simplex(), Minimmit()} {
		s := newScript(t, e)
		s.deliverVotes(nullify, blockchain.Ref{View: 2}, 0, 1, 2)
		s.propose(3, blockchain.Ref{})
		s.deliverVotes(nullify, firstView, 0, 1)
		s.expectVotes()
		s.deliverVotes(nullify, firstView, 2)
		s.expectVotes(notarize)
	}
}

func TestMinimmitNullifiesAfterItsVoteOnlyOnContradiction(t *testing.T) {
	s := newScript(t, Minimmit())
	s.propose(1, blockchain.Ref{})
	s.host.Advance(s.node, time.Minute)
	s.deliverVotes(nullify, firstView, 1, 2)
	s.deliverVotes(notarize, otherBlock, 2) // counts once
	s.expectVotes(notarize)
	s.deliverVotes(notarize, otherBlock, 3)
	s.expectVotes(nullify)
}

func TestMinimmitVotesForANotarizedBlockUnlessItHasNullified(t *testing.T) {
	s := newScript(t, Minimmit())
	s.deliverVotes(notarize, otherBlock, 1, 2, 3)
	s.expectVotes(notarize)

	s = newScript(t, Minimmit())
	s.deliverVotes(notarize, otherBlock, 1, 2)
	s.host.Advance(s.node, time.Second)
	s.propose(1, blockchain.Ref{})
	s.deliverVotes(notarize, otherBlock, 3)
	s.expectVotes(nullify)
}

func TestMinimmitCommitsOnFiveOfSixVotesInAViewThatItHasLeft(t *testing.T) {
	s := newScript(t, Minimmit())
	block := s.propose(1, blockchain.Ref{})
	s.deliverVotes(notarize, block, 1, 2)
	require.False(t, s.hasCommitted())
	s.deliverVotes(notarize, block, 3)
	require.True(t, s.hasCommitted())
}

// Three of six replicas can end views but not commit.
func TestMinimmitStopsInAMinorityAndResumes(t *testing.T) {
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: Minimmit(), Clients: 2, PerClient: 3, Config: log.With(cluster.Crash(0, time.Hour, 3, 4, 5)),
	})
	w.Run(t, time.Hour-time.Second)
	require.EqualValues(t, 6+16, slices.Max(log.Of(protocols.EventProtocol).Views()))
	require.Empty(t, log.Of(protocols.EventCommitted))
	w.Finish(t, 10*time.Second)
}
