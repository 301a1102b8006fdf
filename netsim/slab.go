// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// slab allocates records with integer handles and stable addresses. Its memory use is proportional to the peak number
// of live records.
type slab[T any] struct {
	chunks      [][]T
	freeHandles []uint32
	handleCount uint32 // distinct handles created so far
	liveCount   int
}

// slabChunkBits gives chunks of 64 records. Small chunks keep the thousands of short runs of an exploration cheap.
const slabChunkBits = 6

func (s *slab[T]) get(i uint32) *T { return &s.chunks[i>>slabChunkBits][i&(1<<slabChunkBits-1)] }

// take allocates a record without clearing it. The caller must overwrite it.
func (s *slab[T]) take() (uint32, *T) {
	s.liveCount++
	if n := len(s.freeHandles); n > 0 {
		i := s.freeHandles[n-1]
		s.freeHandles = s.freeHandles[:n-1]
		return i, s.get(i)
	}
	if int(s.handleCount>>slabChunkBits) == len(s.chunks) {
		s.chunks = append(s.chunks, make([]T, 1<<slabChunkBits))
	}
	i := s.handleCount
	s.handleCount++
	return i, s.get(i)
}

func (s *slab[T]) put(i uint32) {
	s.liveCount--
	s.freeHandles = append(s.freeHandles, i)
}

// eventSlabs holds the data that events and inbox items refer to by handle. No record is live once all work has
// drained.
type eventSlabs struct {
	payloads      slab[payload]
	localMessages slab[localMessage]
	sendJobs      slab[sendJob]
	streams       slab[broadcastStream]
	checks        slab[signatureCheck]
	verdicts      slab[protocols.Verdicts]
}
