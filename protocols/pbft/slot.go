// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// slot is the log entry of one sequence number above the last stable checkpoint.
type slot struct {
	seq uint64

	// The fields of this first group describe the slot in Orderer.voteView, and are cleared when that view changes.

	// accepted is true once the slot has a proposal in that view.
	accepted bool
	digest   protocols.Digest
	hasBody  bool
	batch    []protocols.Request
	prepares smr.Votes
	commits  smr.Votes
	voted    bool // this replica sent PREPARE or, as the primary, the proposal
	// votedForOtherDigest is true if this replica voted for a digest other than the decided one. It may then not vote
	// again in this view.
	votedForOtherDigest bool
	prepared            bool
	committed           bool
	// latencyValid is true if the proposal arrived before any vote. Only then does the time from acceptance to delivery
	// cover both voting phases.
	latencyValid       bool
	fetchingBatch      bool
	fetchRounds        uint8 // number of FETCH rounds, capped at maxFetchPeers
	acceptedAt         protocols.Time
	heldProposal       *PrePrepare // a proposal that is held back until its requests are ready
	invalidAuthIndexes smr.Bitset  // indexes of the held requests whose authenticator is invalid here
	// lastUnreadyIndex is the index of the held request that was last found not ready. The next check starts there.
	lastUnreadyIndex int

	// State that survives view changes: this slot's entries in the sets P (prepared) and Q (pre-prepared).
	hasPreparedEntry bool
	preparedEntry    Entry
	// prePreparedEntries is ordered by view, newest last. addToQ bounds its length.
	prePreparedEntries []Entry
	// bodies holds the pre-prepared batches, the fetched batches and the decided batch.
	bodies []batchBody

	isDecided     bool
	decidedDigest protocols.Digest
	decidedView   uint64
}

// batchBody is the content of a batch, stored under its digest.
type batchBody struct {
	digest protocols.Digest
	batch  []protocols.Request
	logged bool
}

// clearVotes discards the proposal and the votes of the previous view.
func (s *slot) clearVotes() {
	s.accepted, s.hasBody, s.fetchingBatch = false, false, false
	s.voted, s.votedForOtherDigest, s.prepared, s.committed = false, false, false, false
	s.digest, s.batch, s.heldProposal = protocols.Digest{}, nil, nil
	s.prepares.Clear()
	s.commits.Clear()
	s.invalidAuthIndexes.Clear()
}

// reset clears the slot for reuse under another sequence number.
func (s *slot) reset(seq uint64) {
	s.clearVotes()
	s.seq, s.acceptedAt, s.latencyValid, s.fetchRounds = seq, 0, false, 0
	s.hasPreparedEntry, s.preparedEntry = false, Entry{}
	s.isDecided, s.decidedDigest, s.decidedView = false, protocols.Digest{}, 0
	s.prePreparedEntries = s.prePreparedEntries[:0]
	clear(s.bodies)
	s.bodies = s.bodies[:0]
}

// addToQ records that d was pre-prepared in view. Q keeps the digests with the highest views: always minQPerSlot of
// them, and up to maxDigests while their batches fit in maxBytes. Evicting an older digest can delay a later view
// change, but never violates safety.
func (s *slot) addToQ(d protocols.Digest, view uint64, maxDigests, maxBytes int) {
	for i := range s.prePreparedEntries {
		if s.prePreparedEntries[i].Digest == d {
			s.prePreparedEntries = append(s.prePreparedEntries[:i], s.prePreparedEntries[i+1:]...)
			break
		}
	}
	s.prePreparedEntries = append(s.prePreparedEntries, Entry{Seq: s.seq, Digest: d, View: view})
	for len(s.prePreparedEntries) > maxDigests || len(s.prePreparedEntries) > minQPerSlot && s.bodyBytes() > maxBytes {
		s.dropBody(s.prePreparedEntries[0].Digest)
		s.prePreparedEntries = append(s.prePreparedEntries[:0], s.prePreparedEntries[1:]...)
	}
	kept := s.bodies[:0]
	for _, b := range s.bodies {
		if s.needsBody(b.digest) {
			kept = append(kept, b)
		}
	}
	clear(s.bodies[len(kept):])
	s.bodies = kept
}

// bodyBytes returns the total size of the batches stored in the slot.
func (s *slot) bodyBytes() int {
	size := 0
	for i := range s.bodies {
		size += batchBytes(s.bodies[i].batch)
	}
	return size
}

// dropBody deletes the batch with digest d, unless it is in P, is the current proposal or was decided.
func (s *slot) dropBody(d protocols.Digest) {
	if s.hasPreparedEntry && s.preparedEntry.Digest == d || s.accepted && s.digest == d ||
		s.isDecided && s.decidedDigest == d {
		return
	}
	s.bodies = slices.DeleteFunc(s.bodies, func(b batchBody) bool { return b.digest == d })
}

// needsBody reports whether d is in P or Q, is the current proposal or was decided.
func (s *slot) needsBody(d protocols.Digest) bool {
	if s.hasPreparedEntry && s.preparedEntry.Digest == d || s.accepted && s.digest == d ||
		s.isDecided && s.decidedDigest == d {
		return true
	}
	for i := range s.prePreparedEntries {
		if s.prePreparedEntries[i].Digest == d {
			return true
		}
	}
	return false
}

func (s *slot) keepBody(d protocols.Digest, batch []protocols.Request) {
	if _, ok := s.body(d); ok || d.IsZero() {
		return
	}
	s.bodies = append(s.bodies, batchBody{digest: d, batch: batch})
}

// keepDecidedBody stores a batch that the other replicas have decided or may still decide.
func (s *slot) keepDecidedBody(d protocols.Digest, batch []protocols.Request) {
	if _, ok := s.body(d); !ok {
		s.bodies = append(s.bodies, batchBody{digest: d, batch: batch})
	}
}

// markLogged marks the batch with digest d as logged, and reports whether it was unlogged before.
func (s *slot) markLogged(d protocols.Digest) bool {
	for i := range s.bodies {
		if b := &s.bodies[i]; b.digest == d && !b.logged {
			b.logged = true
			return true
		}
	}
	return false
}

func (s *slot) body(d protocols.Digest) ([]protocols.Request, bool) {
	if d.IsZero() {
		return nil, true
	}
	for i := range s.bodies {
		if s.bodies[i].digest == d {
			return s.bodies[i].batch, true
		}
	}
	return nil, false
}

// slotLog is the in-memory message log: a ring of the slots h < n <= h+L. Slots are allocated on first use and reused.
type slotLog struct {
	window uint64
	ring   []*slot
}

func newSlotLog(window int) slotLog { return slotLog{uint64(window), make([]*slot, window)} }

// at returns the slot of seq, creating it if necessary. The caller must have checked that seq is in the window.
func (l *slotLog) at(seq uint64) *slot {
	i := seq % l.window
	s := l.ring[i]
	if s == nil {
		s = &slot{seq: seq}
		l.ring[i] = s
	} else if s.seq != seq {
		s.reset(seq)
	}
	return s
}

// peek returns the slot of seq, or nil if it is not in use.
func (l *slotLog) peek(seq uint64) *slot {
	if s := l.ring[seq%l.window]; s != nil && s.seq == seq {
		return s
	}
	return nil
}

// each calls f for every used slot in (low, low+window], ascending.
func (l *slotLog) each(low uint64, f func(s *slot)) {
	for seq := low + 1; seq > low && seq <= low+l.window; seq++ { // seq may wrap around
		if s := l.peek(seq); s != nil {
			f(s)
		}
	}
}
