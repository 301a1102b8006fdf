// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/protocols/tendermint"
)

// signatureCheckingApp is a stateless application that requests a signature check before each operation.
type signatureCheckingApp struct{ protocols.Application }

func (signatureCheckingApp) Apply([]byte, protocols.Verify) []byte { return nil }
func (signatureCheckingApp) Version() uint64                       { return 0 }
func (signatureCheckingApp) Snapshot(io.Writer) error              { return nil }
func (signatureCheckingApp) Root() protocols.Digest                { return protocols.Digest{} }

func (signatureCheckingApp) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck {
	return append(dst, protocols.SigCheck{})
}

// exchangeMessages delivers posts and the messages of the ordering protocol until none is left.
func exchangeMessages(nodes []*hostedReplica) {
	for busy := true; busy; {
		busy = false
		for _, x := range nodes {
			self, sends, posts := x.cfg.Self, x.host.Sends, x.host.Posts
			x.host.Sends, x.host.Posts, busy = nil, nil, busy || len(sends)+len(posts) > 0
			for _, p := range posts {
				x.Receive(&protocols.Envelope{From: self, To: self, Path: p.Path, Local: true}, p.Message, protocols.Verdicts{})
			}
			for _, s := range sends {
				for _, to := range s.To {
					if to.IsReplica() && s.Path != Path {
						nodes[to].host.Deliver(nodes[to], self, s.Path, s.Message)
					}
				}
			}
		}
	}
}

// A replica that has signed the end of an epoch must not help a peer recover from a disk loss in that epoch. This also
// holds after a restart. Log replay waits for signature checks, so the replica may then answer STATUS before it has
// reached the end of the epoch again.
func TestRestartedSignerGivesNoRecoveryHorizon(t *testing.T) {
	c := newFixture(4, 1)
	var nodes []*hostedReplica
	for id := range protocols.NodeID(4) {
		nodes = append(nodes, newHostedReplica(t, c, tendermint.Protocol(), id, protocols.Fresh))
	}
	x := nodes[1]
	givesHorizon := func() bool {
		x.host.Sends = nil
		x.host.Deliver(x, 0, smr.OrdererPath, &slots.Status{Learns: true})
		answers := scripted.Sent[*slots.Status](x.host)
		require.Len(t, answers, 1)
		return !answers[0].Learns
	}
	x.restart()
	require.True(t, givesHorizon(), "before the end")

	client := auth.New(c.ring.Keys(operatorID), "", nil)
	r := &protocols.Request{Client: operatorID, Timestamp: 1, Signed: true, Op: c.approvedChange(t, c.founding, planWithMembers(), 0, 1, 2).Op()}
	r.Auth = client.Sign(protocols.TagRequest, r.Digest(client))
	for _, n := range nodes {
		n.host.Deliver(n, operatorID, "", r)
	}
	exchangeMessages(nodes)
	require.NotNil(t, x.ownHandover)
	require.False(t, givesHorizon(), "after the end")

	x.restart()
	require.Nil(t, x.epochEnd)
	require.False(t, givesHorizon(), "during the replay")

	exchangeMessages(nodes)
	x.deliver(2, &Links{Links: []Link{c.signLink(c.founding, x.nextRecord, 0, 2, 3)}})
	x.host.Sends = nil
	x.host.Deliver(x, 0, epochLabel(1)+"/"+smr.OrdererPath, &slots.Status{Learns: true})
	require.False(t, scripted.Sent[*slots.Status](x.host)[0].Learns, "in the next epoch")
}

func TestSignedEndSurvivesASlowReplay(t *testing.T) {
	c := newFixture(4, 1)
	link := c.firstLink(t)
	x := newHostedReplica(t, c, stubProtocol(), 1, protocols.Wiped)
	x.innerEnv.Log(new(protocols.Request))
	x.finishEpoch(link)
	for range 2 {
		x.restart()
		x.deliver(2, &Links{Links: []Link{link}})
		require.Empty(t, x.Links(), "a signer waits for its replay")
		x.host.Advance(x, replayTimeoutTicks*maxTickInterval)
	}
}

func TestNewEpochAndItsStateAreDurable(t *testing.T) {
	c := newFixture(4, 1)
	link := c.firstLink(t)
	x := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh)
	vote := protocols.Record{Path: smr.OrdererPath, Message: new(Ask)}
	x.innerEnv.Sub(vote.Path).Log(vote.Message)
	x.restart()
	require.Contains(t, x.stub().boot.Records, vote)

	x.finishEpoch(link)
	x.deliver(2, &Links{Links: []Link{link}})
	require.NotContains(t, x.host.Records, vote, "the old epoch is pruned")

	x.host.Records = append(x.host.Records, vote)
	x.restart()
	require.NotContains(t, x.host.Records, vote, "a restart completes interrupted pruning")
	require.Len(t, x.Links(), 1)
	require.Nil(t, x.stub().changes.Missing)
}

func TestDiskLossIsRememberedUntilRecovery(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Wiped)
	x.restart()
	require.Equal(t, protocols.Wiped, x.stub().boot.Kind)
	x.stub().changes.Recovered()
	x.host.Advance(x, minTickInterval)
	x.restart()
	require.Equal(t, protocols.Recovered, x.stub().boot.Kind)
}
