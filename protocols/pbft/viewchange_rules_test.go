// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestInvalidViewChangeIsNotAcknowledged(t *testing.T) {
	for name, spoil := range map[string]func(soloReplica, *ViewChange){
		"valid":                      func(soloReplica, *ViewChange) {},
		"of another replica":         func(_ soloReplica, m *ViewChange) { m.Replica = 0 },
		"view 0":                     func(_ soloReplica, m *ViewChange) { m.View, m.PrePrepared = 0, nil },
		"earlier view":               func(r soloReplica, _ *ViewChange) { r.orderer.Leave(2) },
		"earlier incarnation":        func(r soloReplica, _ *ViewChange) { r.receive(&QueryStable{Life: 1}, 2) },
		"differs from the first one": func(r soloReplica, _ *ViewChange) { r.receive(emptyViewChange(1, 2), 2) },
		"h between two intervals":    func(_ soloReplica, m *ViewChange) { m.Stable, m.Checkpoints[0].Seq = 5, 5 },
		"C between two intervals":    func(_ soloReplica, m *ViewChange) { m.Checkpoints[1].Seq = 7 },
		"C repeats a slot":           func(_ soloReplica, m *ViewChange) { m.Checkpoints[1].Seq = 4 },
		"Q below the window":         func(_ soloReplica, m *ViewChange) { m.PrePrepared[0].Seq = 4 },
		"Q above the window":         func(_ soloReplica, m *ViewChange) { m.PrePrepared[1].Seq = 13 },
		"Q of the new view":          func(_ soloReplica, m *ViewChange) { m.PrePrepared[0].View = 1 },
		"Q descends":                 func(_ soloReplica, m *ViewChange) { slices.Reverse(m.PrePrepared) },
		"below three stored views": func(r soloReplica, _ *ViewChange) {
			for view := range uint64(3) {
				r.receive(emptyViewChange(2+view, 2), 2)
			}
		},
	} {
		r := newSoloReplica(t, 3)
		m := &ViewChange{
			View: 1, Replica: 2, Stable: 4,
			Checkpoints: []CheckpointEntry{{Seq: 4}, {Seq: 8}}, PrePrepared: []Entry{{Seq: 6}, {Seq: 12}},
		}
		spoil(r, m)
		r.receive(m, 2)
		require.Equal(t, name == "valid", hasSent[*ViewChangeAck](r), name)
	}
}

func TestViewChangeThresholds(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.receive(emptyViewChange(1, 0), 0)
	require.False(t, hasSent[*ViewChange](r), "f replicas cannot force a view change")
	r.orderer.Leave(1)
	r.cluster.fireTimer(timerNewView, 3)
	require.EqualValues(t, 1, r.orderer.View(), "the timer for NEW-VIEW needs 2f+1 replicas")
	r.receive(emptyViewChange(1, 2), 2)
	r.cluster.fireTimer(timerNewView, 3)
	require.EqualValues(t, 2, r.orderer.View())
}

func TestInvalidViewChangeAckIsNotStored(t *testing.T) {
	for name, m := range map[string]*ViewChangeAck{
		"valid":                {View: 5, Replica: 3},
		"for another primary":  {View: 4, Replica: 3},
		"earlier view":         {View: 1, Replica: 3},
		"over n views ahead":   {View: 9, Replica: 3},
		"sender's own message": {View: 5, Replica: 2},
		"negative replica":     {View: 5, Replica: -1},
		"unknown replica":      {View: 5, Replica: 4},
	} {
		r := newSoloReplica(t, 1)
		r.orderer.Leave(2)
		r.receive(m, 2)
		require.Equal(t, name == "valid", len(r.orderer.viewChange.acks) > 0, name)
	}
}

func TestNewViewNeedsMatchingAcks(t *testing.T) {
	r, two, three := newSoloReplica(t, 1), emptyViewChange(1, 2), emptyViewChange(1, 3)
	r.receive(two, 2)
	r.receive(three, 3)
	r.receive(&ViewChangeAck{1, 2, r.orderer.digestOf(two)}, 3)
	r.receive(&ViewChangeAck{1, 3, testDigest(1)}, 0)
	require.False(t, hasSent[*NewView](r))
	r.receive(&ViewChangeAck{1, 3, r.orderer.digestOf(three)}, 2)
	require.True(t, hasSent[*NewView](r))
}

func TestInvalidNewViewIsNotStored(t *testing.T) {
	var from protocols.NodeID
	for name, spoil := range map[string]func(soloReplica, *NewView){
		"valid":                 func(soloReplica, *NewView) {},
		"earlier view":          func(r soloReplica, _ *NewView) { r.orderer.Leave(2) },
		"view has begun":        func(r soloReplica, _ *NewView) { r.enterView(&NewView{View: 1}) },
		"view 0 at a learner":   func(r soloReplica, m *NewView) { r.start(protocols.Wiped); m.View, from = 0, 0 },
		"not from the primary":  func(soloReplica, *NewView) { from = 2 },
		"reflected":             func(_ soloReplica, m *NewView) { m.View, from = 3, 3 },
		"second for the view":   func(r soloReplica, m *NewView) { first := *m; r.receive(&first, 1) },
		"negative replica":      func(_ soloReplica, m *NewView) { m.ViewChanges[0].Replica = -1 },
		"unknown replica":       func(_ soloReplica, m *NewView) { m.ViewChanges[0].Replica = 4 },
		"repeated replica":      func(_ soloReplica, m *NewView) { m.ViewChanges[0].Replica = 1 },
		"one short of a quorum": func(_ soloReplica, m *NewView) { m.ViewChanges = m.ViewChanges[:2] },
		"exceeds the window":    func(_ soloReplica, m *NewView) { m.Chosen = make([]Chosen, 9) },
	} {
		r, m := newSoloReplica(t, 3), &NewView{View: 1, ViewChanges: []ViewChangeRef{{Replica: 0}, {Replica: 1}, {Replica: 2}}}
		from = 1
		spoil(r, m)
		r.receive(m, from)
		require.Equal(t, name == "valid", slices.Contains(r.orderer.viewChange.unverifiedNewViews, m), name)
	}
}

// newViewWith returns a NEW-VIEW for view 1 that lists m, which is replica 2's VIEW-CHANGE, and the VIEW-CHANGEs of
// replicas 1 and 3. It gives the replica under test the latter two messages, but not m.
func (r soloReplica) newViewWith(m *ViewChange) *NewView {
	r.orderer.Leave(1)
	r.receive(emptyViewChange(1, 1), 1)
	nv := &NewView{View: 1}
	for _, v := range []*ViewChange{emptyViewChange(1, 1), m, r.orderer.viewChange.ownMessage} {
		nv.ViewChanges = append(nv.ViewChanges, ViewChangeRef{v.Replica, v.Life, r.orderer.digestOf(v)})
	}
	return nv
}

func TestNewViewMustStartAtDecidedCheckpoint(t *testing.T) {
	for _, stable := range []uint64{0, 4} {
		r, m := newSoloReplica(t, 3), emptyViewChange(1, 2)
		nv := r.newViewWith(m)
		nv.Stable = stable
		r.receive(m, 2)
		r.receive(nv, 1)
		require.Equal(t, stable == 0, r.orderer.Active())
	}
}

func TestMissingViewChangeNeedsWeakQuorumOfWitnesses(t *testing.T) {
	for _, witness := range []string{"copy", "status"} {
		r, m := newSoloReplica(t, 3), emptyViewChange(1, 2)
		nv := r.newViewWith(m)
		var proof protocols.WireMessage = &ViewChangeCopy{*m}
		if witness == "status" {
			proof = &Status{View: 1, Active: true, NewView: r.orderer.digestOf(nv)}
		}
		r.receive(nv, 1)
		r.receive(proof, 1, 1)
		require.False(t, r.orderer.Active(), witness)
		r.receive(proof, 0)
		require.True(t, r.orderer.Active(), witness)
	}
}

func TestInvalidViewChangeCopyIsNotStored(t *testing.T) {
	for name, spoil := range map[string]func(soloReplica, *NewView, *ViewChange){
		"valid":               func(soloReplica, *NewView, *ViewChange) {},
		"no NEW-VIEW":         func(_ soloReplica, nv *NewView, _ *ViewChange) { nv.View = 5 },
		"unlisted replica":    func(_ soloReplica, _ *NewView, m *ViewChange) { m.Replica = 0 },
		"another digest":      func(_ soloReplica, _ *NewView, m *ViewChange) { m.Prepared = []Entry{{Seq: 1}} },
		"earlier incarnation": func(r soloReplica, _ *NewView, _ *ViewChange) { r.receive(&QueryStable{Life: 1}, 2) },
		"later view": func(r soloReplica, nv *NewView, m *ViewChange) {
			nv.View, m.View = 5, 5
			nv.ViewChanges[1].Digest = r.orderer.digestOf(m)
		},
		"malformed": func(r soloReplica, nv *NewView, m *ViewChange) {
			m.Checkpoints = nil
			nv.ViewChanges[1].Digest = r.orderer.digestOf(m)
		},
	} {
		r, m := newSoloReplica(t, 3), emptyViewChange(1, 2)
		nv := r.newViewWith(m)
		spoil(r, nv, m)
		r.receive(nv, 1)
		r.receive(&ViewChangeCopy{*m}, 0)
		require.Equal(t, name == "valid", len(r.orderer.viewChange.fetchedCopies) > 0, name)
	}
}

func TestDecideNeedsCommonCheckpoint(t *testing.T) {
	set := []*ViewChange{testViewChange(0, 0, nil, nil), testViewChange(1, 0, nil, nil), testViewChange(2, 4, nil, nil)}
	require.False(t, chooseCheckpoint(set, 3, 2, new(newViewContent)), "only 2f logs reach back to slot 0")
	set[2] = testViewChange(2, 0, nil, nil)
	require.True(t, chooseCheckpoint(set, 3, 2, new(newViewContent)))
	set[1].Checkpoints[0].Digest, set[2].Checkpoints[0].Digest = testDigest(1), testDigest(2)
	_, ok := decide(set, 3, 2, 8)
	require.False(t, ok, "no f+1 digests match")
}

// The primary calls decide for every acknowledgement, so it must be cheap until a quorum exists.
func TestDecideReadsNoMessageBelowQuorum(t *testing.T) {
	_, ok := decide([]*ViewChange{nil, nil}, 3, 2, 8)
	require.False(t, ok)
}

func TestCandidatesDifferByViewAndDigest(t *testing.T) {
	tried := []Entry{{1, testDigest(1), 1}}
	require.True(t, hasEntry(tried, Entry{1, testDigest(1), 1}))
	require.False(t, hasEntry(tried, Entry{1, testDigest(1), 2}))
	require.False(t, hasEntry(tried, Entry{1, testDigest(2), 1}))
}

type unencodableViewChange struct{ *ViewChange }

func (unencodableViewChange) MarshalMsg([]byte) ([]byte, error) {
	return []byte{1}, errors.New("cannot encode")
}

func TestPartialEncodingHasNoDigest(t *testing.T) {
	r, m := newSoloReplica(t, 3), emptyViewChange(1, 2)
	require.NotZero(t, r.orderer.digestOf(m))
	require.Zero(t, r.orderer.digestOf(unencodableViewChange{m}))
}

func TestPrimaryThatJoinsLateGetsTheFullTimeout(t *testing.T) {
	r := newSoloReplica(t, 3)
	for _, id := range []protocols.NodeID{0, 2, 1} {
		r.receive(emptyViewChange(1, id), id)
	}
	for _, view := range []uint64{1, 2} {
		r.cluster.fireTimer(timerNewView, 3)
		require.Equal(t, view, r.orderer.View())
	}
}
