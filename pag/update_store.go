// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// storedUpdate is an update that the node has received or produced.
type storedUpdate struct {
	*Update
	lastReceivedRound uint64 // last round in which the full update was received
	// batchPosition is the update's one-based index in the forwardBatch that it was last added to. It is 0 if the
	// update is in no batch.
	batchPosition int
}

// updateStore holds the received updates that can still appear in an exchange. Both fields contain the same updates.
type updateStore struct {
	byDigest  map[protocols.Digest]*storedUpdate
	byArrival []*storedUpdate // in order of first arrival
}

// add stores an update under its digest d, unless it is already stored. It returns the stored entry.
func (s *updateStore) add(d protocols.Digest, u *Update) (stored *storedUpdate, isNew bool) {
	if stored = s.byDigest[d]; stored != nil {
		return stored, false
	}
	stored = &storedUpdate{Update: u}
	s.byDigest[d] = stored
	s.byArrival = append(s.byArrival, stored)
	return stored, true
}

// recent returns the unexpired updates that were received recently. The argument memory is the maximum time since
// reception, in rounds.
func (s *updateStore) recent(round, memory, expiry uint64) []*storedUpdate {
	list := make([]*storedUpdate, 0, len(s.byArrival))
	for _, u := range s.byArrival {
		if u.lastReceivedRound+memory >= round && u.Created+expiry >= round {
			list = append(list, u)
		}
	}
	return list
}

// prune removes expired updates. It keeps them for one extra round, in which they can still arrive in a late batch.
func (s *updateStore) prune(h protocols.Hasher, round, expiry uint64) {
	s.byArrival = slices.DeleteFunc(s.byArrival, func(u *storedUpdate) bool {
		expired := u.Created+expiry+1 < round
		if expired {
			delete(s.byDigest, u.digest(h))
		}
		return expired
	})
}
