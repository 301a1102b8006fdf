// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// testCopier is a Copier whose first holder is replica 0.
type testCopier struct {
	Copier
	host *scripted.Host
}

func newTestCopier() *testCopier {
	h, cfg := newHost(backupClientID)
	c := &testCopier{Copier{Config: cfg}, h}
	c.Start(h.Env(""), protocols.Boot{})
	return c
}

// deliverCertify delivers a matching CERTIFY for the given position from each of the replicas.
func (c *testCopier) deliverCertify(applied uint64, from ...protocols.NodeID) {
	for _, id := range from {
		c.host.Deliver(c, id, "", certifyBy(id, Certify{Applied: applied, State: digest(1)}))
	}
}

// reportIdle simulates an idle cluster: the Copier polls the replicas twice, and they report position 10 each time.
func (c *testCopier) reportIdle() {
	c.deliverCertify(10, 0, 1, 2)
	c.host.Advance(c, pollInterval)
	c.deliverCertify(10, 0, 1, 2)
}

// recipientsAfter advances the clock by the given duration, and returns the replicas that have been sent m.
func (c *testCopier) recipientsAfter(wait time.Duration, m FetchState) (to protocols.Group) {
	c.host.Advance(c, wait)
	for _, s := range c.host.Sends {
		if *s.Message.(*FetchState) == m {
			to = append(to, s.To...)
		}
	}
	return to
}

func TestCopierFetchesOnlyACertifiedState(t *testing.T) {
	valid := Certify{Applied: 10, State: digest(1)}
	for name, row := range map[string]struct {
		envelope protocols.Envelope
		second   Certify
		verdicts protocols.Verdicts
	}{
		"valid":         {envelope: protocols.Envelope{From: 1}, second: valid},
		"same signer":   {envelope: protocols.Envelope{From: 0}, second: valid},
		"no sender":     {envelope: protocols.Envelope{From: protocols.Nobody}, second: valid},
		"not a member":  {envelope: protocols.Envelope{From: 4}, second: valid},
		"other path":    {envelope: protocols.Envelope{From: 1, Path: "other"}, second: valid},
		"bad signature": {envelope: protocols.Envelope{From: 1}, second: valid, verdicts: protocols.Verdicts{}.Fail(0)},
		"other state":   {envelope: protocols.Envelope{From: 1}, second: Certify{Applied: 10, State: digest(2)}},
	} {
		c := newTestCopier()
		c.reportIdle()
		c.deliverCertify(10, 0)
		c.Receive(&row.envelope, certifyBy(1, row.second), row.verdicts)
		require.Equal(t, name == "valid", len(c.recipientsAfter(backupFetchInterval, FetchState{Slot: 10})) > 0, name)
	}
}

func TestCopierRejectsAnOlderStateThanRequested(t *testing.T) {
	c := newTestCopier()
	c.reportIdle()
	c.deliverCertify(9, 0, 1)
	require.Empty(t, c.recipientsAfter(backupFetchInterval, FetchState{Slot: 9}))
}

func TestCopierRequestsTentativeStatesOnlyWithoutAWeakQuorum(t *testing.T) {
	for answers, exact := range []bool{true, true, false} {
		c := newTestCopier()
		c.deliverCertify(10, protocols.Replicas(4)[:answers]...)
		require.Equal(t, exact, len(c.recipientsAfter(pollTimeout, FetchState{Chunk: opSignTentative})) > 0, "%d answers", answers)
	}
}

func TestCopierRetriesWithAWeakQuorumOfSurvivors(t *testing.T) {
	for name, row := range map[string]struct{ survivors, holder protocols.Group }{
		"f":   {protocols.Group{2}, nil},
		"f+1": {protocols.Group{2, 3}, protocols.Group{2}},
	} {
		c := newTestCopier()
		for _, wait := range []time.Duration{pollTimeout, pollTimeout + pollInterval, 0} {
			c.deliverCertify(10, row.survivors...)
			c.host.Advance(c, wait)
		}
		require.Equal(t, row.holder, c.recipientsAfter(0, FetchState{Slot: 10, Chunk: opSignAndSnapshot}), name)
	}
}

func TestCopierExtendsTimeoutOnlyForChunksFromItsSource(t *testing.T) {
	for _, from := range []protocols.NodeID{0, 2} {
		c := newTestCopier()
		c.reportIdle()
		c.deliverCertify(10, 0, 1)
		c.host.Deliver(c, from, "", &StateChunk{Slot: 10, Digest: digest(1), Chunks: 2, Data: make([]byte, chunkSize)})
		c.host.Advance(c, snapshotSourceTimeout)
		require.Equal(t, from == 0, c.Holder == 0, "from %d", from)
	}
}

func TestCopierLeavesABusySourceButNotASlowOne(t *testing.T) {
	const messagesPerTimeout = 4
	for _, busy := range []bool{true, false} {
		c := newTestCopier()
		c.reportIdle()
		c.deliverCertify(10, 0, 1)
		for i := range uint32(2 * messagesPerTimeout) {
			require.Zero(t, c.Holder, "busy: %v, message %d", busy, i)
			m := &StateChunk{Slot: 10, Digest: digest(1), Chunks: 100}
			if !busy {
				m.Chunk, m.Data = i, make([]byte, chunkSize)
			}
			c.host.Deliver(c, 0, "", m)
			c.host.Advance(c, snapshotSourceTimeout/messagesPerTimeout)
		}
		require.Equal(t, busy, c.Holder != 0)
	}
}

func TestBackupClientGetsOnlyItsOwnSnapshot(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{})
	x.commit(request(0, 1))
	require.Empty(t, x.handle(backupClientID, &FetchState{Slot: 1}), "not kept")
	require.Empty(t, x.handle(clientID, &FetchState{Slot: 1, Chunk: opSignAndSnapshot}), "not a keeper")
	require.Equal(t, x.stateDigest(), x.handle(backupClientID, &FetchState{Slot: 1, Chunk: opSignAndSnapshot})[0].(*Certify).State)
	require.Empty(t, x.handle(backupClientID, &FetchState{Slot: 2}), "other position")
	x.requireRateLimited(t, backupClientID, &FetchState{Slot: 1})
}

func TestCopierReportsOnlyConflictsBetweenCorrectReplicas(t *testing.T) {
	for name, row := range map[string]struct {
		states    []byte
		tentative bool
		conflicts int
	}{
		"all differ":           {states: []byte{1, 2, 3, 4}, conflicts: 2},
		"one is down":          {states: []byte{1, 2, 3}, conflicts: 2},
		"tentative":            {states: []byte{1, 2, 3, 4}, tentative: true, conflicts: 1},
		"one may be Byzantine": {states: []byte{1, 2}},
		"f+1 agree":            {states: []byte{1, 2, 3, 3}},
	} {
		c, conflicts := newTestCopier(), 0
		c.OnConflict = func(uint64) { conflicts++ }
		for range 2 {
			c.allowTentative = row.tentative
			c.reportIdle()
			for i, state := range row.states {
				id := protocols.NodeID(i)
				c.host.Deliver(c, id, "", certifyBy(id, Certify{Applied: 10, State: protocols.Digest{state}}))
			}
			c.host.Advance(c, pollTimeout/2)
		}
		require.Equal(t, row.conflicts, conflicts, name)
	}
}

func TestCopierIgnoresSignaturesWhileFetching(t *testing.T) {
	c := newTestCopier()
	c.reportIdle()
	c.deliverCertify(10, 0, 1)
	c.host.Sends = nil
	c.deliverCertify(10, 2, 3)
	require.Empty(t, c.host.Sends)
	require.Equal(t, protocols.Group{0}, c.recipientsAfter(backupFetchInterval, FetchState{Slot: 10}))
}

func TestCopierWaitsForAHolderThatWouldCompleteTheQuorum(t *testing.T) {
	for holder, signers := range []protocols.Group{{1, 2}, {1}} {
		c := newTestCopier()
		c.reportIdle()
		c.deliverCertify(10, signers...)
		c.host.Advance(c, pollTimeout/2)
		require.EqualValues(t, holder, c.Holder, "signers %v", signers)
	}
}

func TestBackupSignaturesAreRateLimited(t *testing.T) {
	x, m := newTestReplica(0, ReplicaOptions{}), &FetchState{Chunk: opSignState}
	x.commit(request(0, 1))
	for range 2 {
		for range maxBackupSignatures {
			require.Len(t, x.handle(backupClientID, m), 1)
		}
		require.Empty(t, x.handle(backupClientID, m))
		x.host.Advance(x, 2*x.opt.TransferTimeout)
	}
}

func TestFutureStateIsSignedOnceExecuted(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{})
	x.commit(request(0, 1))
	require.Empty(t, x.handle(backupClientID, &FetchState{Slot: 2, Chunk: opSignState}))
	x.commit(request(0, 2))
	require.Equal(t, x.stateDigest(), takeSent[*Certify](x.host)[0].State)
}

func TestCopierReportsAndSkipsAnOversizedState(t *testing.T) {
	for _, data := range [][]byte{nil, make([]byte, chunkSize)} { // the holder is writing the snapshot, or has finished
		c := newTestCopier()
		c.reportIdle()
		c.deliverCertify(10, 0, 1)
		c.onState(0, &StateChunk{Slot: 10, Digest: digest(1), Chunks: maxChunks, Data: data})
		require.Empty(t, c.host.Events)
		c.onState(0, &StateChunk{Slot: 10, Digest: digest(1), Chunks: maxChunks + 1, Data: data})
		require.Len(t, c.host.Events, 1)
		require.Equal(t, budget.NoteStateTooLarge, c.host.Events[0].Note)
		require.Equal(t, uint64(budget.MaxStateBytes+chunkSize), c.host.Events[0].Index)
		require.Equal(t, protocols.Group{0}, c.recipientsAfter(0, FetchState{Chunk: opReleaseSnapshot}))
		require.EqualValues(t, 1, c.Holder)
	}
}
