// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestFetchedBodyMustMatchItsEntry(t *testing.T) {
	r, source, body := startReplica(t), startReplica(t).execute(1), requestOf(c0, 1, 1).Request
	onlySent[*abstract.Fetch](t, r.deliver(0, hereWithProof(2, source.abortHistory())))
	for name, forged := range map[string]protocols.Request{
		"other operation": {Client: c0, Timestamp: 1, Op: []byte("other")},
		"identifier form": identifierOf(body),
	} {
		r.deliver(0, &abstract.Fetched{Requests: []protocols.Request{forged}})
		require.Zero(t, r.Length(), name)
	}
	r.deliver(2, &abstract.Fetched{Requests: []protocols.Request{body}})
	require.EqualValues(t, 2, r.Number())
	require.Equal(t, source.Executor().Application().Root(), r.Executor().Application().Root())
}

// fetchState returns the chunks that the replica sends when replica 0 requests the state at a position.
func (r *scriptedReplica) fetchState(position uint64) []*smr.StateChunk {
	return scripted.Sent[*smr.StateChunk](r.deliver(0, &smr.FetchState{Slot: position}))
}

// stateSource returns the peer that the replica has just asked for a state.
func (r *scriptedReplica) stateSource() protocols.NodeID {
	i := slices.IndexFunc(r.host.Sends, func(s scripted.Send) bool { return s.Message.Tag() == smr.TagFetchState })
	require.GreaterOrEqual(r.t, i, 0, "no FETCH-STATE was sent")
	return r.host.Sends[i].To[0]
}

// withoutFirstInterval returns a history without its first checkpoint interval.
func withoutFirstInterval(h abstract.History) abstract.History {
	return abstract.History{Stable: h.Stable[1:], Entries: h.Entries[2:]}
}

func TestTransferredStateIsVerifiedAndDurable(t *testing.T) {
	r, source := startReplica(t), startReplica(t).stabilize()
	valid := source.fetchState(2)[0]
	corrupt := *valid
	corrupt.Data = slices.Clone(valid.Data)
	corrupt.Data[len(corrupt.Data)-1] ^= 1

	r.deliver(0, hereWithProof(2, withoutFirstInterval(source.abortHistory())))
	r.deliver(r.stateSource(), &corrupt)
	require.Zero(t, r.Length())
	next := r.stateSource()
	r.deliver(next, &smr.StateChunk{}) // an invalid chunk must not cancel the transfer
	r.deliver(next, valid)
	r.restart()
	require.EqualValues(t, 2, r.Number())
	require.Equal(t, source.Executor().Application().Root(), r.Executor().Application().Root())
}

func TestInitialStateOfNewMemberIsDurable(t *testing.T) {
	state := startReplica(t).fetchState(0)[0]
	join := func(r *scriptedReplica) {
		r.changes = &smr.Changes{
			Judge:   func([]byte) (answer, next []byte) { return nil, nil },
			Missing: &smr.Missing{State: state.Digest, Holders: []int{0}},
		}
	}
	r := startReplica(t, join)
	r.deliver(r.stateSource(), state)
	join(r)
	r.restart()
	require.Nil(t, r.changes.Missing)
	require.Empty(t, scripted.Sent[*smr.FetchState](r.host))
}

func TestStatesBelowTransferredStateAreNotServed(t *testing.T) {
	r, source := startReplica(t), startReplica(t).stabilize().stabilize()
	r.deliver(0, hereWithProof(2, withoutFirstInterval(source.abortHistory())))
	r.deliver(r.stateSource(), source.fetchState(4)[0])
	require.NotEmpty(t, r.fetchState(4))
	for range 32 { // these requests are neither answered nor charged to the peer's budget
		r.host.Now++
		require.Empty(t, r.fetchState(2))
	}
	require.NotEmpty(t, r.fetchState(4))
}

func TestRequestForReleasedStateKeepsCachedSnapshot(t *testing.T) {
	r := startReplica(t).stabilize()
	require.NotEmpty(t, r.fetchState(2))
	r.deliver(2, hereWithProof(2, startReplica(t).stabilize().stabilize().abortHistory()))
	r.deliver(2, &abstract.Fetched{Requests: []protocols.Request{requestOf(c0, 1, 3).Request, requestOf(c0, 1, 4).Request}})
	require.EqualValues(t, 4, r.Stable())
	require.Empty(t, r.fetchState(0))
	require.NotEmpty(t, r.fetchState(2))
	r.stabilize()
	require.Empty(t, r.fetchState(2), "the peer has passed that state")
}

func TestStateRequestsAreBudgeted(t *testing.T) {
	t.Run("copies of one state", func(t *testing.T) {
		r := startReplica(t)
		for range 3 {
			require.NotEmpty(t, r.fetchState(0))
		}
		require.Empty(t, r.fetchState(0))
	})
	t.Run("snapshots of alternating states", func(t *testing.T) {
		r := startReplica(t).execute(2)
		for i := range uint64(8) { // each request forces a snapshot, but names a chunk beyond its end
			r.deliver(0, &smr.FetchState{Slot: i % 2 * 2, Chunk: 1})
		}
		require.Empty(t, r.fetchState(2))
		require.NotEmpty(t, r.fetchState(0), "the cached snapshot")
	})
}
