// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestNewOrdererRejectsTooFewReplicas(t *testing.T) {
	cfg := newSoloReplica(t, 0).orderer.cfg
	require.NotPanics(t, func() { NewOrderer(cfg) })
	cfg.N--
	require.Panics(t, func() { NewOrderer(cfg) })
}

func TestOrdererAnswersOnlyReplicas(t *testing.T) {
	for name, e := range map[string]protocols.Envelope{
		"valid":           {From: 1},
		"local post":      {From: 1, Local: true},
		"no sender":       {From: protocols.Nobody},
		"unknown replica": {From: 4},
		"client":          {From: protocols.FirstClient},
	} {
		r := newSoloReplica(t, 3)
		r.orderer.Receive(&e, &QueryStable{Life: 1}, protocols.Verdicts{})
		require.Equal(t, name == "valid", hasSent[*ReplyStable](r), name)
	}
}

func TestProposalMustFollowNewView(t *testing.T) {
	for name, m := range map[string]*PrePrepare{
		"valid":                        newPrePrepare(1, 5),
		"earlier view":                 newPrePrepare(0, 5),
		"covered by view's checkpoint": newPrePrepare(1, 4),
	} {
		r := newSoloReplica(t, 3)
		r.enterView(&NewView{View: 1, Stable: 4, StableDigest: testDigest(4)})
		r.receive(m, protocols.NodeID(m.View))
		require.Equal(t, name == "valid", hasSent[*Prepare](r), name)
	}
}

func TestPrimaryIgnoresReflectedProposal(t *testing.T) {
	for id := range protocols.NodeID(2) {
		r := newSoloReplica(t, id)
		r.receive(newPrePrepare(0, 1), 0)
		require.Equal(t, id != 0, hasSent[*Prepare](r))
	}
}

func TestPrepareOfEarlierViewDoesNotCount(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.enterView(&NewView{View: 1})
	r.receive(newPrePrepare(1, 1), 1)
	r.receive(&Prepare{View: 0, Seq: 1}, 2)
	require.False(t, hasSent[*Commit](r))
	r.receive(&Prepare{View: 1, Seq: 1}, 2)
	require.True(t, hasSent[*Commit](r))
}

func TestInvalidAuthenticatorNeedsWeakQuorumOfPrepares(t *testing.T) {
	r, m := newSoloReplica(t, 3), newPrePrepare(0, 1, request(1, 1, 4, 3))
	r.cluster.send(0, m, 3)
	r.cluster.deliverRound()
	r.receive(&Prepare{0, 1, m.Digest}, 1)
	require.False(t, hasSent[*Prepare](r))
	r.receive(&Prepare{0, 1, m.Digest}, 2)
	require.True(t, hasSent[*Prepare](r))
}

func TestEarlyVotesCountOnceViewBegins(t *testing.T) {
	for name, view := range map[string]uint64{"in the old view": 0, "waiting for NEW-VIEW": 1} {
		r, m := newSoloReplica(t, 3), newPrePrepare(1, 1, request(1, 1, 4))
		r.orderer.Leave(view)
		r.receive(m, 1)
		r.receive(&Prepare{1, 1, m.Digest}, 2)
		r.receive(&Commit{1, 1, m.Digest}, 1, 2)
		require.Empty(t, r.decidedDigests, name)
		r.enterView(&NewView{View: 1})
		require.Equal(t, []protocols.Digest{m.Digest}, r.decidedDigests, name)
	}
}

func TestInvalidEarlyProposalIsNotBuffered(t *testing.T) {
	for name, m := range map[string]*PrePrepare{
		"valid":                newPrePrepare(1, 16),
		"not from the primary": newPrePrepare(2, 1),
		"at the low watermark": newPrePrepare(1, 0),
		"beyond two windows":   newPrePrepare(1, 17),
		"oversized batch":      newPrePrepare(1, 1, request(1, 1, 4), request(2, 1, 4)),
	} {
		r := newSoloReplica(t, 3)
		r.receive(m, 1)
		require.Equal(t, name == "valid", len(r.orderer.futureViews.messages) > 0, name)
	}
}
