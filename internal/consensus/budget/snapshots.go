// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// Snapshot is a state that a replica offers to a peer. S is *smr.State, which this package cannot import.
type Snapshot[S state] struct {
	Slot   uint64
	Digest protocols.Digest
	State  S
	// SendProof, if set, is called before the first chunk is sent, for a peer that cannot verify Digest otherwise.
	SendProof func()
}

// proofBytes is the approximate size of the proof that precedes a snapshot.
const proofBytes = 512

// state is implemented by smr.State.
type state interface {
	Size() int64
	Busy() bool
}

// chunkSender is implemented by smr.Transfer.
type chunkSender[S any] interface {
	SendState(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, state S) error
}

// Serve answers a FETCH-STATE message of any protocol. If the peer's budget allows it, Serve sends the chunks starting
// at index first. If the state cannot be read, Serve emits an event and returns the error.
//
// The calling protocol selects the snapshot, because protocols differ in which checkpoints a peer can verify.
func (s Snapshot[S]) Serve(b *Budget, sender chunkSender[S], to protocols.NodeID, first uint32) (allowed bool, err error) {
	busy := s.State.Busy()
	if !busy && !b.AllowState(to, s.Slot, first, s.State.Size()) {
		return false, nil
	}
	if first == 0 && s.SendProof != nil && (!busy || b.AllowReader(to, Item{A: s.Slot, B: math.MaxUint64}, proofBytes)) {
		s.SendProof()
	}
	if busy { // skip all chunks, so that SendState only tells the peer to wait; that notice needs no budget
		first = math.MaxInt32 - StateChunks
	}
	if err = sender.SendState(to, first, s.Slot, s.Digest, s.State); err != nil {
		note := fmt.Sprintf("the state at slot %d cannot be read: %v", s.Slot, err)
		b.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: s.Slot, Note: note})
	}
	return true, err
}
