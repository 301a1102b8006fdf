// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// orderNext delivers the next request of the total order, for Backup 3.
func (r *scriptedReplica) orderNext(client protocols.NodeID, timestamp uint64, op []byte, init []abstract.Abort) *scripted.Host {
	r.host.Sends = nil
	request := &protocols.Request{Client: client, Timestamp: timestamp, Op: op}
	require.True(r.t, r.Ordered(r.Place()+1, request, 3, init, func() uint64 { return 1 }))
	return r.host
}

// ownAbort stops the first instance, and returns the ABORT that the replica sends to its peers.
func (r *scriptedReplica) ownAbort() *abstract.Abort {
	r.Stop(abstract.Panicked)
	r.host.Advance(r.Replica, time.Microsecond)
	return scripted.Sent[*abstract.Abort](r.host)[0]
}

func startBackup(t *testing.T, self protocols.NodeID) *scriptedReplica {
	r := startReplica(t, func(r *scriptedReplica) { r.host, r.config = hostFor(t, &r.entry, self) })
	r.orderNext(proxy.Of(0), abstract.CommandBegin, nil, proofFor(3, r.ownAbort().History))
	require.EqualValues(t, 3, r.Number())
	return r
}

func votesFor(instance, position uint64) (votes []abstract.Ready) {
	for _, id := range protocols.Replicas(4) {
		votes = append(votes, abstract.SignedReady(authOf(id), instance, position))
	}
	return votes
}

func TestAdaptiveEndNeedsTheVotesOfAllReplicas(t *testing.T) {
	r, good := startBackup(t, 1), votesFor(3, 1)
	renamed, moved := votesFor(6, 1)[3], good[3]
	renamed.Instance, moved.Position = 3, 2
	for name, votes := range map[string][]abstract.Ready{
		"three":            good[:3],
		"one signer twice": append(good[:3:3], good[2]),
		"another Backup":   append(good[:3:3], votesFor(6, 1)[3]),
		"changed instance": append(good[:3:3], renamed),
		"changed position": append(good[:3:3], moved),
	} {
		r.orderNext(proxy.Of(0), abstract.CommandEnd, abstract.EndPayload(votes), nil)
		require.False(t, r.Stopped(), name)
	}
	require.Zero(t, r.Length(), "commands are not executed")
	r.orderNext(proxy.Of(0), abstract.CommandEnd, abstract.EndPayload(good), nil)
	require.True(t, r.Stopped())
}

func TestAdaptiveCoordinatorIgnoresStaleAndForgedVotes(t *testing.T) {
	r := startBackup(t, 0)
	for i := range uint64(3) {
		r.host.Now = r.host.Now.Add(time.Second)
		r.orderNext(c0, i+1, nil, nil)
	}
	submits := func(from protocols.NodeID, m abstract.Ready) bool {
		return len(scripted.Sent[*protocols.Request](r.deliver(from, &m))) > 0
	}
	current := votesFor(3, 3)
	for id := range protocols.NodeID(3) {
		require.False(t, submits(id, current[id]))
	}
	require.False(t, submits(3, votesFor(3, 0)[3]))
	require.False(t, submits(3, current[2]))
	r.host.Now = r.host.Now.Add(9 * time.Second)
	for id := protocols.NodeID(3); id >= 0; id-- {
		require.Equal(t, id == 0, submits(id, current[id]), "the earlier votes have expired")
	}
}

func TestAdaptiveSyncPointNeedsWeakQuorum(t *testing.T) {
	peer := startBackup(t, 0)
	peer.orderNext(c0, 1, []byte("operation"), nil)
	point := onlySent[*abstract.SyncPoint](t, peer.orderNext(proxy.Of(1), abstract.CommandSync, nil, nil))
	bodies := &abstract.Fetched{Requests: []protocols.Request{requestOf(c0, 3, 1).Request}}
	r := startBackup(t, 1)
	r.Lose(3)
	other := *point
	other.Ordered++
	r.deliver(0, point)
	r.deliver(0, point)
	r.deliver(2, &other)
	r.deliver(0, bodies)
	require.True(t, r.Stopped())

	r.deliver(3, point)
	r.deliver(0, bodies)
	r.restart()
	require.False(t, r.Stopped())
	require.Equal(t, peer.History(), r.History())
	require.Equal(t, peer.Place(), r.Place())

	r.orderNext(c0, 2, nil, nil)
	r.Lose(3)
	r.deliver(0, point)
	r.deliver(3, point)
	require.EqualValues(t, 2, r.Length(), "an old sync point rolls nothing back")
}

func TestAdaptiveRepeatedRequestIsAnsweredAtTheCurrentPosition(t *testing.T) {
	r := startBackup(t, 1)
	r.orderNext(c0, 1, nil, nil)
	r.orderNext(c0+1, 1, nil, nil)
	require.EqualValues(t, 2, onlySent[*abstract.Resp](t, r.orderNext(c0, 1, nil, nil)).Position)
}

func TestAdaptiveDuplicateRequestsAdvanceTheLoggedPosition(t *testing.T) {
	r := startBackup(t, 1)
	for range 3000 {
		r.orderNext(c0, 1, nil, nil)
	}
	r.restart()
	require.Greater(t, r.Place(), uint64(3000-1024))
}

func TestProbeReportsOnlyHeldRequests(t *testing.T) {
	r := startReplica(t).execute(1)
	for client, held := range map[protocols.NodeID]bool{c0: true, c0 + 1: false} {
		m := onlySent[*probe.Busy](t, r.deliver(client, &probe.Probe{Timestamp: 1, Waited: int64(time.Second)}))
		require.Equal(t, held, m.Held)
		require.Equal(t, !held, m.Stalled)
	}
}

func TestAdaptiveBackupKeepsHistoryUntilAQuorumHasIt(t *testing.T) {
	r := startBackup(t, 1)
	serves := func(client protocols.NodeID) bool {
		for i := range uint64(40) {
			r.orderNext(client, i+1, nil, nil)
			r.deliver(2, &abstract.Checkpoint{Instance: 3, Mark: abstract.Mark{Position: r.Length()}})
		}
		first := &protocols.Request{Client: c0, Timestamp: 1}
		return len(r.deliver(0, &abstract.Fetch{Entries: []abstract.Entry{{Digest: first.Digest(authOf(0))}}}).Sends) > 0
	}
	require.True(t, serves(c0))
	r.deliver(3, &abstract.Checkpoint{Instance: 3, Mark: abstract.Mark{Position: 40}})
	require.False(t, serves(c0+1))
}

func TestAdaptiveJunkChunksDoNotSuppressSync(t *testing.T) {
	r, history := startReplica(t), startReplica(t).stabilize().ownAbort().History
	history.Stable, history.Entries = history.Stable[1:], nil
	begin := &protocols.Request{Client: proxy.Of(0), Timestamp: abstract.CommandBegin}
	require.False(t, r.Ordered(1, begin, 3, proofFor(3, history), nil))
	for i := 0; len(scripted.Sent[*protocols.Request](r.host)) == 0; i++ {
		require.Less(t, i, 120)
		r.deliver(2, &smr.StateChunk{Digest: history.Last().State})
		r.host.Advance(r.Replica, time.Second/2)
	}
}
