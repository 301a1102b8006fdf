// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestNewOrdererRejectsTooFewReplicas(t *testing.T) {
	cfg := newSolo(t, 0).o.cfg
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
		r := newSolo(t, 3)
		r.o.Receive(&e, &QueryStable{Life: 1}, protocols.Verdicts{})
		require.Equal(t, name == "valid", hasSent[*ReplyStable](r), name)
	}
}

func TestProposalMustFollowNewView(t *testing.T) {
	for name, m := range map[string]*PrePrepare{
		"valid":                        propose(1, 5),
		"earlier view":                 propose(0, 5),
		"covered by view's checkpoint": propose(1, 4),
	} {
		r := newSolo(t, 3)
		r.enter(&NewView{View: 1, Stable: 4, StableDigest: testDigest(4)})
		r.receive(m, protocols.NodeID(m.View))
		require.Equal(t, name == "valid", hasSent[*Prepare](r), name)
	}
}

func TestPrimaryIgnoresReflectedProposal(t *testing.T) {
	for id := range protocols.NodeID(2) {
		r := newSolo(t, id)
		r.receive(propose(0, 1), 0)
		require.Equal(t, id != 0, hasSent[*Prepare](r))
	}
}

func TestPrepareOfEarlierViewDoesNotCount(t *testing.T) {
	r := newSolo(t, 3)
	r.enter(&NewView{View: 1})
	r.receive(propose(1, 1), 1)
	r.receive(&Prepare{View: 0, Seq: 1}, 2)
	require.False(t, hasSent[*Commit](r))
	r.receive(&Prepare{View: 1, Seq: 1}, 2)
	require.True(t, hasSent[*Commit](r))
}

func TestInvalidAuthenticatorNeedsWeakQuorumOfPrepares(t *testing.T) {
	r, m := newSolo(t, 3), propose(0, 1, request(1, 1, 4, 3))
	r.s.send(0, m, 3)
	r.s.deliverRound()
	r.receive(&Prepare{0, 1, m.Digest}, 1)
	require.False(t, hasSent[*Prepare](r))
	r.receive(&Prepare{0, 1, m.Digest}, 2)
	require.True(t, hasSent[*Prepare](r))
}

func TestEarlyVotesCountOnceViewBegins(t *testing.T) {
	for name, view := range map[string]uint64{"in the old view": 0, "waiting for NEW-VIEW": 1} {
		r, m := newSolo(t, 3), propose(1, 1, request(1, 1, 4))
		r.o.Leave(view)
		r.receive(m, 1)
		r.receive(&Prepare{1, 1, m.Digest}, 2)
		r.receive(&Commit{1, 1, m.Digest}, 1, 2)
		require.Empty(t, r.slots, name)
		r.enter(&NewView{View: 1})
		require.Equal(t, []protocols.Digest{m.Digest}, r.slots, name)
	}
}

func TestInvalidEarlyProposalIsNotBuffered(t *testing.T) {
	for name, m := range map[string]*PrePrepare{
		"valid":                propose(1, 16),
		"not from the primary": propose(2, 1),
		"at the low watermark": propose(1, 0),
		"beyond two windows":   propose(1, 17),
		"oversized batch":      propose(1, 1, request(1, 1, 4), request(2, 1, 4)),
	} {
		r := newSolo(t, 3)
		r.receive(m, 1)
		require.Equal(t, name == "valid", len(r.o.future.messages) > 0, name)
	}
}
