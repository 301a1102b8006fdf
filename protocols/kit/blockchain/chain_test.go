// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

const (
	acceptKind Kind = iota
	abandonKind
)

var ring = auth.NewModelled(1, 1)

func authOf(id protocols.NodeID) protocols.Auth { return auth.New(ring.Keys(id), smr.OrdererPath, nil) }

func refOf(b *Block) Ref { return b.Ref(authOf(0)) }

func proposalBy(id protocols.NodeID, b *Block) *Proposal {
	return &Proposal{*b, NewVote(authOf(id), acceptKind, refOf(b)).Signature}
}

func certificateBy(kind Kind, ref Ref, signers ...protocols.NodeID) *certificate {
	var votes kit.Votes
	for _, id := range signers {
		votes.Add(id, ref.ID, NewVote(authOf(id), kind, ref).Signature)
	}
	return &certificate{uint8(kind), ref, votes.Certificate(ref.ID, len(signers))}
}

func signedRequests(count int) []protocols.Request {
	client := auth.New(ring.Keys(protocols.FirstClient), "", nil)
	r := protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Signed: true}
	r.Auth = client.Sign(protocols.TagRequest, r.Digest(client))
	return slices.Repeat([]protocols.Request{r}, count)
}

// fixture is replica 3 of four on a scripted host. The test takes the place of its rules.
type fixture struct {
	*Chain
	host        *scripted.Host
	replicaNode protocols.Node
	rule        Rule
	boot        func(protocols.Boot)
}

func testSpec(rule Rule) Spec {
	return Spec{Name: "test", Votes: []VoteSpec{{Name: "ACCEPT"}, {Name: "ABANDON", Timeout: true}}, Rules: []Rule{rule}}
}

func newFixture(t *testing.T, edits ...func(*Spec)) *fixture {
	f := &fixture{rule: func(*Chain) {}}
	s := testSpec(func(c *Chain) { f.Chain = c; f.rule(c) })
	for _, edit := range edits {
		edit(&s)
	}
	e := s.Entry()
	options, err := protocols.ResolveOptions(e.Options, map[string]int64{"batch_max": 2, "checkpoint": 4})
	require.NoError(t, err)
	f.host = scripted.NewHost(ring.Keys(3), e.Messages(), 4)
	f.boot = func(boot protocols.Boot) {
		f.replicaNode = e.NewReplica(&protocols.Config{
			Self: 3, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
			NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
		})[0]
		f.replicaNode.Start(f.host.Env(""), boot)
	}
	f.boot(protocols.Boot{})
	return f
}

func (f *fixture) deliver(from protocols.NodeID, m protocols.WireMessage) {
	f.host.Deliver(f.replicaNode, from, smr.OrdererPath, m)
}

func (f *fixture) certify(kind Kind, ref Ref) { f.deliver(0, certificateBy(kind, ref, 0, 1, 2)) }

func (f *fixture) jumpTo(view uint64) {
	f.certify(abandonKind, Ref{View: view - 1})
	f.Enter(view)
}

func (f *fixture) lastEvent() protocols.Event { return f.host.Events[len(f.host.Events)-1] }

func TestInvalidProposalsAreNotOffered(t *testing.T) {
	good := &Block{View: 1, Requests: signedRequests(1)}
	forged := &Block{View: 1, Requests: signedRequests(1)}
	forged.Requests[0].Auth[0] ^= 1
	for name, c := range map[string]struct {
		from             protocols.NodeID
		m                *Proposal
		offered, expired bool
	}{
		"valid":           {0, proposalBy(0, good), true, false},
		"not the leader":  {1, proposalBy(1, good), false, false},
		"wrong signature": {0, proposalBy(1, good), false, true},
		"forged request":  {0, proposalBy(0, forged), false, true},
		"oversized batch": {0, proposalBy(0, &Block{View: 1, Requests: signedRequests(3)}), false, true},
		"late parent":     {0, proposalBy(0, &Block{View: 1, Parent: refOf(good)}), false, true},
		"other genesis":   {0, proposalBy(0, &Block{View: 1, Parent: Ref{ID: protocols.Digest{1}}}), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Vote(abandonKind, Ref{View: 1}) // the replica is no longer idle
			f.deliver(c.from, c.m)
			_, offered := f.Proposal()
			if name == "wrong signature" {
				f.deliver(0, proposalBy(0, good))
				require.Zero(t, f.Count(acceptKind, refOf(good)), "neither this proposal nor a second one counts")
			}
			require.Equal(t, c.offered, offered)
			require.Equal(t, c.expired, f.Expired(2))
		})
	}
}

func TestProposalWaitsForItsParentAndItsCertificate(t *testing.T) {
	parent := &Block{View: 1}
	for _, certificateFirst := range []bool{false, true} {
		f := newFixture(t)
		f.jumpTo(2)
		f.deliver(1, proposalBy(1, &Block{View: 2, Parent: refOf(parent)}))
		f.deliver(1, proposalBy(1, &Block{View: 2})) // only the first proposal counts
		missing := []protocols.WireMessage{proposalBy(0, parent), certificateBy(acceptKind, refOf(parent), 0, 1, 2)}
		if certificateFirst {
			slices.Reverse(missing)
		}
		for _, m := range missing {
			_, offered := f.Proposal()
			require.False(t, offered)
			f.deliver(0, m)
		}
		block, _ := f.Proposal()
		require.EqualValues(t, 2, f.Height(block))
	}
}

func TestInvalidVotesAndCertificatesAreNotCounted(t *testing.T) {
	block := refOf(&Block{View: 1})
	relabelled := certificateBy(abandonKind, block, 0, 1, 2)
	relabelled.Kind = uint8(acceptKind)
	f := newFixture(t)
	for name, m := range map[string]protocols.WireMessage{
		"another replica's vote":  NewVote(authOf(2), acceptKind, block),
		"vote without a block":    NewVote(authOf(1), acceptKind, Ref{View: 1}),
		"timeout with a block":    NewVote(authOf(1), abandonKind, block),
		"too few signers":         certificateBy(acceptKind, block, 0, 1),
		"signer is not a replica": certificateBy(acceptKind, block, 0, 1, 4),
		"votes of another kind":   relabelled,
		"undeclared kind":         certificateBy(2, block, 0, 1, 2),
	} {
		f.deliver(1, m)
		require.Zero(t, f.Count(acceptKind, block)+f.Count(abandonKind, block)+f.Count(acceptKind, Ref{View: 1}), name)
		require.NoError(t, f.misuseErr, name)
	}
	f.deliver(0, NewVote(authOf(0), acceptKind, block))
	f.deliver(0, NewVote(authOf(0), acceptKind, block))
	f.deliver(0, proposalBy(0, &Block{View: 1}))
	require.Equal(t, []ballot{{0, block.ID}}, f.tally(acceptKind, 1).ballots)
}

func TestFloodsDoNotGrowTheTables(t *testing.T) {
	f := newFixture(t)
	f.jumpTo(500)
	for view := range uint64(1000) {
		f.deliver(0, NewVote(authOf(0), abandonKind, Ref{View: view}))
		f.deliver(0, proposalBy(0, &Block{View: view, Requests: signedRequests(1)}))
		f.deliver(0, &Block{View: view})
	}
	require.Len(t, f.storedViews, 2*viewWindow+1)
	require.Empty(t, f.nodes, "this far above the committed view, only empty proposals are stored")
}

func TestVotesSurviveRestartAndCompaction(t *testing.T) {
	for _, view := range []uint64{2, 40} {
		f, b := newFixture(t), &Block{View: 1, Requests: signedRequests(1)}
		f.deliver(0, proposalBy(0, b))
		f.Vote(acceptKind, refOf(b))
		for f.View() < view {
			f.jumpTo(f.View() + 1)
			f.Vote(abandonKind, Ref{View: f.View()})
		}
		require.Less(t, len(f.host.Records), 40)
		f.boot(f.host.Crash())
		require.Equal(t, view, f.View())
		require.True(t, f.Require(abandonKind, Ref{View: 1}))
		require.Equal(t, 1, f.Count(acceptKind, refOf(b)))
		require.EqualValues(t, 1, f.Height(refOf(b)), "the block is durable too")
		f.Vote(acceptKind, refOf(&Block{View: 1}))
		require.Empty(t, scripted.Sent[*Vote](f.host))
	}
}

func TestNoVoteAfterDiskLossOrBelowTheCommittedView(t *testing.T) {
	f, block := newFixture(t), refOf(&Block{View: 2})
	f.certify(acceptKind, block)
	f.Commit(block)
	f.Vote(abandonKind, Ref{View: 1})
	require.Empty(t, scripted.Sent[*Vote](f.host))

	f.host.Crash()
	f.boot(protocols.Boot{Kind: protocols.Wiped})
	f.Vote(abandonKind, Ref{View: 1})
	require.Empty(t, scripted.Sent[*Vote](f.host))
}

func TestRecoveryEndsAboveTheViewsOfLostVotes(t *testing.T) {
	const horizon = 2
	f := newFixture(t)
	f.host.Crash()
	f.boot(protocols.Boot{Kind: protocols.Wiped})
	for _, id := range protocols.Replicas(3) {
		f.deliver(id, &slots.Status{Position: horizon, Answer: true})
	}
	for view := uint64(1); view <= horizon+2; view++ {
		require.True(t, f.replica.Recovering())
		b := &Block{View: view, Parent: f.Committed()}
		f.certify(acceptKind, refOf(b))
		f.Commit(refOf(b))
		f.deliver(0, b)
	}
	require.False(t, f.replica.Recovering())
}

func TestQuorumIntersectsEveryCertificate(t *testing.T) {
	s := testSpec(nil)
	require.Equal(t, 7, s.quorum(11, 2))
	s.Votes[abandonKind].Threshold = func(_, f int) int { return 2*f + 1 }
	require.Equal(t, 9, s.quorum(11, 2))
}

func TestCommitBeforeItsBlocks(t *testing.T) {
	f, first := newFixture(t), &Block{View: 1, Requests: signedRequests(1)}
	second := &Block{View: 2, Parent: refOf(first)}
	f.certify(acceptKind, refOf(second))
	f.Commit(refOf(second))
	f.host.Advance(f.replicaNode, time.Second)
	var asked protocols.Group
	for _, s := range f.host.Sends {
		if s.Message.Tag() == tagFetchAncestors {
			asked = append(asked, s.To...)
		}
	}
	require.Subset(t, asked, protocols.Group{0, 1, 2}, "a silent replica cannot stall the fetch")
	for _, b := range []*Block{{View: 2}, second, {View: 1}, first} {
		require.Zero(t, f.replica.Decided())
		f.deliver(1, b)
	}
	require.EqualValues(t, 2, f.replica.Decided())
	require.Empty(t, f.nodes)

	f.deliver(2, &fetchAncestors{Ref: refOf(second)})
	require.Equal(t, []*Block{second, first}, scripted.Sent[*Block](f.host))
	for range 100 {
		f.deliver(2, &fetchAncestors{Ref: refOf(second)})
	}
	require.LessOrEqual(t, len(scripted.Sent[*Block](f.host)), 6, "the budget allows three copies")
}

func TestCommitAcceptsAncestorsAndIgnoresGenesis(t *testing.T) {
	f, parent := newFixture(t), refOf(&Block{View: 1})
	child := &Block{View: 2, Parent: parent}
	f.Vote(acceptKind, Ref{})
	f.Commit(Ref{})
	f.certify(acceptKind, refOf(child))
	f.deliver(0, child)
	f.Commit(parent)
	require.NoError(t, f.misuseErr)
	require.Equal(t, parent, f.Committed())
}

func TestFetchAnswersAreLimited(t *testing.T) {
	for name, c := range map[string]struct{ opBytes, unknown, repeated, want int }{
		"within the limits": {want: 2},
		"bytes":             {opBytes: maxFetchBytes, want: 1},
		"queries":           {unknown: 64},
		"copies":            {repeated: 3, want: 3},
	} {
		f, first := newFixture(t), &Block{View: 1}
		second := &Block{View: 2, Parent: refOf(first), Requests: []protocols.Request{{Op: make([]byte, c.opBytes)}}}
		f.addBlock(refOf(first), first)
		f.addBlock(refOf(second), second)
		for range c.unknown {
			f.deliver(2, &fetchAncestors{})
		}
		for range c.repeated {
			f.deliver(2, &fetchAncestors{Ref: refOf(second), Above: 1})
		}
		f.deliver(2, &fetchAncestors{Ref: refOf(second)})
		require.Len(t, scripted.Sent[*Block](f.host), c.want, name)
	}
}

func TestOneVoterDoesNotWakeAnIdleReplica(t *testing.T) {
	f := newFixture(t)
	for _, id := range protocols.Replicas(2) {
		require.False(t, f.isBusy())
		f.deliver(id, NewVote(authOf(id), abandonKind, Ref{View: 1}))
	}
	require.True(t, f.isBusy())
}

func TestStatusTriggersEmptyBlocksAndRetransmissions(t *testing.T) {
	f := newFixture(t)
	f.Vote(abandonKind, Ref{View: 1})
	f.jumpTo(4)
	f.host.Sends, f.rule = nil, func(c *Chain) { c.Propose(Ref{}) }
	f.deliver(0, &slots.Status{Position: 4})
	require.Empty(t, scripted.Sent[*Vote](f.host), "the peer has left view 1")
	require.Empty(t, scripted.Sent[*Proposal](f.host), "the cluster is idle")
	f.deliver(1, &slots.Status{Position: 1, Urges: true})
	require.Len(t, scripted.Sent[*Vote](f.host), 1)
	require.Len(t, scripted.Sent[*certificate](f.host), 1)
	require.Len(t, scripted.Sent[*Proposal](f.host), 1)
}

func TestLogIsCompactedWithoutVotes(t *testing.T) {
	f := newFixture(t)
	for view := range uint64(300) {
		f.jumpTo(view + 2)
	}
	require.Less(t, len(f.host.Records), 100)
}

func TestFullTableRejectsFurtherViews(t *testing.T) {
	f := newFixture(t)
	for view := range uint64(maxStoredViews) {
		f.openViewMessages(view + 1)
	}
	f.certify(abandonKind, Ref{View: maxStoredViews + 1})
	require.Len(t, f.storedViews, maxStoredViews)
}

func TestRequiredCertificatesAreFetched(t *testing.T) {
	f, holder := newFixture(t), newFixture(t)
	holder.certify(abandonKind, Ref{View: 1})
	held := false
	f.rule = func(c *Chain) { held = c.Require(abandonKind, Ref{View: 1}) }
	f.jumpTo(3)
	f.host.Advance(f.replicaNode, 50*time.Millisecond)
	holder.deliver(0, scripted.Sent[*fetchCertificates](f.host)[0])
	require.False(t, held)
	f.deliver(0, scripted.Sent[*certificate](holder.host)[0])
	require.True(t, held)
}

func TestChainedTimeoutShowsCertifiedBlocksToTheNextLeader(t *testing.T) {
	f, block := newFixture(t, func(s *Spec) { s.Chained = true }), refOf(&Block{View: 1})
	f.certify(acceptKind, block)
	f.Enter(2)
	f.deliver(1, proposalBy(1, &Block{View: 2}))
	f.host.Sends = nil
	f.Vote(abandonKind, Ref{View: 2})
	require.Equal(t, protocols.Group{2}, f.host.Sends[0].To)
	require.Equal(t, certificateBy(acceptKind, block, 0, 1, 2), f.host.Sends[0].Message)
}

func TestEnterForwardsTheCertificateOnlyToALeaderThatIsBehind(t *testing.T) {
	const leader = 2 // of view 3
	for highestView, forwarded := range map[uint64]int{2: 1, 3: 0} {
		f := newFixture(t)
		for _, view := range []uint64{highestView, 1} { // the late vote must not lower the leader's recorded view
			f.deliver(leader, NewVote(authOf(leader), abandonKind, Ref{View: view}))
		}
		f.jumpTo(3)
		require.Len(t, scripted.Sent[*certificate](f.host), forwarded, "the leader has voted in view %d", highestView)
	}
}

func TestEveryViewIsReported(t *testing.T) {
	f := newFixture(t)
	f.rule = func(c *Chain) { c.Enter(7) }
	f.certify(acceptKind, refOf(&Block{View: 6}))
	want := protocols.Event{
		Kind: protocols.EventProtocol, Path: smr.OrdererPath, Note: protocols.NoteRotated, View: 7, Peer: 2,
	}
	require.Equal(t, want, f.lastEvent())
}

func TestMisuseStopsTheReplica(t *testing.T) {
	block := refOf(&Block{View: 1})
	for message, rule := range map[string]Rule{
		"Enter(2) in view 1 needs a certificate for view 1": func(c *Chain) { c.Enter(2) },
		"Vote(ABANDON) is for view 2":                       func(c *Chain) { c.Vote(abandonKind, Ref{View: 2}) },
		"Vote(ABANDON) has the wrong subject":               func(c *Chain) { c.Vote(abandonKind, block) },
		"pass Ref{View: v}":                                 func(c *Chain) { c.Vote(abandonKind, Ref{}) },
		"uses vote kind 2":                                  func(c *Chain) { c.Voted(2, 1) },
		"Propose in view 1 got a parent of view 1":          func(c *Chain) { c.Propose(block) },
		"Commit needs a certified block":                    func(c *Chain) { c.Commit(block) },
	} {
		f := newFixture(t)
		f.rule = func(c *Chain) { c.Expired(1); rule(c) }
		f.deliver(0, proposalBy(0, &Block{View: 1}))
		require.Equal(t, protocols.EventUnfit, f.lastEvent().Kind)
		require.Contains(t, f.lastEvent().Note, message)
		require.False(t, f.viewTimer.Running())
	}
	f := newFixture(t, func(s *Spec) { s.Votes[0].Threshold = func(n, _ int) int { return n + 1 } })
	require.Contains(t, f.lastEvent().Note, "ACCEPT has Threshold 5")
	f = newFixture(t, func(s *Spec) { s.Votes[0].Max = func(int, int) int { return 2 } })
	require.Contains(t, f.lastEvent().Note, "Threshold 3 and Max 2")
	f = newFixture(t)
	f.certify(abandonKind, Ref{View: 1})
	f.Commit(Ref{View: 1})
	require.Contains(t, f.lastEvent().Note, "Commit needs a certified block")
}

func TestInvalidSpecIsRejected(t *testing.T) {
	for message, edit := range map[string]func(*Spec){
		"0 kinds of vote":       func(s *Spec) { s.Votes = nil },
		"is a timeout vote":     func(s *Spec) { s.Votes = s.Votes[1:] },
		"Spec.Rules is empty":   func(s *Spec) { s.Rules = nil },
		"Votes[1] has no Name":  func(s *Spec) { s.Votes[1].Name = "" },
		"ACCEPT excludes kinds": func(s *Spec) { s.Votes[0].Excludes = []Kind{2} },
		"no States function":    func(s *Spec) { s.Votes[0].Evidence = new(protocols.Evidence) },
	} {
		s := testSpec(func(*Chain) {})
		edit(&s)
		require.ErrorContains(t, s.validate(), message)
		e := s.Entry()
		require.PanicsWithError(t, s.validate().Error(), func() { e.Messages() }, "registration reports this")
	}
}
