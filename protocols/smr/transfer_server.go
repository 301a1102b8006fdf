// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// servedSnapshots holds the stable states that a replica offers to its peers.
//
// Invariant: this struct owns its snapshots, and previousCheckpoint is empty unless keepPrevious is set.
type servedSnapshots struct {
	slot     uint64
	digest   protocols.Digest
	snapshot *State

	// keepPrevious retains a replaced snapshot while a peer is fetching it. Otherwise no transfer could finish if
	// snapshots were taken faster than they are sent.
	keepPrevious       bool
	previousCheckpoint checkpoint
	lastFetchSlot      uint64 // slot of the state that was last served
	lastFetchAt        protocols.Time
}

func (s *servedSnapshots) dropPreviousSnapshot() {
	s.previousCheckpoint.snapshot.Release()
	s.previousCheckpoint = checkpoint{}
}

// setServedSnapshot replaces the snapshot that this replica offers to peers.
func (t *Transfer) setServedSnapshot(slot uint64, digest protocols.Digest, snapshot *State) {
	former := t.servedSnapshots.snapshot
	switch {
	case !t.servedSnapshots.keepPrevious || t.servedSnapshots.snapshot == nil ||
		t.env.Now().Sub(t.servedSnapshots.lastFetchAt) > timeoutsToKeepSnapshot*t.timeout:
		t.servedSnapshots.dropPreviousSnapshot()
	case t.servedSnapshots.lastFetchSlot == t.servedSnapshots.slot && t.servedSnapshots.slot != slot:
		t.servedSnapshots.dropPreviousSnapshot()
		t.servedSnapshots.previousCheckpoint = checkpoint{
			slot: t.servedSnapshots.slot, digest: t.servedSnapshots.digest, snapshot: t.servedSnapshots.snapshot,
		}
		former = nil
	case t.servedSnapshots.lastFetchSlot != t.servedSnapshots.previousCheckpoint.slot:
		t.servedSnapshots.dropPreviousSnapshot()
	}
	former.Release()
	t.servedSnapshots.slot, t.servedSnapshots.digest, t.servedSnapshots.snapshot = slot, digest, snapshot
}

// Send sends up to chunksPerFetch chunks of an in-memory snapshot, starting at chunk first.
func (t *Transfer) Send(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot []byte) {
	_ = t.SendState(to, first, slot, digest, newMemoryState(snapshot)) // reading from memory cannot fail
}

// SendState sends up to chunksPerFetch chunks of a state, starting at chunk first. It returns an error if the state
// cannot be read. While the state is busy, it sends one empty chunk instead, which asks the peer to wait.
func (t *Transfer) SendState(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot *State) error {
	total := int((snapshot.Size() + chunkSize - 1) / chunkSize)
	if snapshot.Busy() {
		t.env.Send(to, &StateChunk{Slot: slot, Digest: digest, Chunks: uint32(total)})
		return nil
	}
	first = min(first, uint32(total)) // the peer's value may overflow a 32-bit int
	end := min(total, int(first)+chunksPerFetch)
	if end > int(first)+1 && t.failpoints.Hit(&pointSendOnlyFirstChunk) {
		end = int(first) + 1
	}
	for c := int(first); c < end; c++ {
		data, err := snapshot.readRange(int64(c)*chunkSize, chunkSize)
		if err != nil {
			return err
		}
		t.env.Send(to, &StateChunk{Slot: slot, Digest: digest, Chunk: uint32(c), Chunks: uint32(total), Data: data})
	}
	return nil
}
