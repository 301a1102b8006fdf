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

func (s *servedSnapshots) dropPrevious() {
	s.previousCheckpoint.snapshot.Release()
	s.previousCheckpoint = checkpoint{}
}

// serve replaces the snapshot that this replica offers to peers.
func (t *Transfer) serve(slot uint64, digest protocols.Digest, snapshot *State) {
	former := t.served.snapshot
	switch {
	case !t.served.keepPrevious || t.served.snapshot == nil ||
		t.env.Now().Sub(t.served.lastFetchAt) > snapshotRetentionPeriods*t.timeout:
		t.served.dropPrevious()
	case t.served.lastFetchSlot == t.served.slot && t.served.slot != slot:
		t.served.dropPrevious()
		t.served.previousCheckpoint, former = checkpoint{slot: t.served.slot, digest: t.served.digest, snapshot: t.served.snapshot}, nil
	case t.served.lastFetchSlot != t.served.previousCheckpoint.slot:
		t.served.dropPrevious()
	}
	former.Release()
	t.served.slot, t.served.digest, t.served.snapshot = slot, digest, snapshot
}

// Send sends up to chunksPerFetch chunks of an in-memory snapshot, starting at chunk first.
func (t *Transfer) Send(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot []byte) {
	_ = t.SendState(to, first, slot, digest, newMemoryState(snapshot)) // reading from memory cannot fail
}

// SendState sends up to chunksPerFetch chunks of a state, starting at chunk first. It returns an error if the state
// cannot be read.
func (t *Transfer) SendState(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot *State) error {
	total := int((snapshot.Size() + chunkSize - 1) / chunkSize)
	end := min(total, int(first)+chunksPerFetch)
	if end > int(first)+1 && t.failpoints.Hit(&pointServeLess) {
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
