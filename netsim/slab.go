// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// slab allocates records with integer handles and stable addresses. Its memory use is proportional to the peak number
// of live records.
type slab[T any] struct {
	chunks    [][]T
	free      []uint32
	allocated uint32 // distinct handles created so far
	live      int
}

// chunkBits gives chunks of 64 records. Small chunks keep the thousands of short runs of an exploration cheap.
const chunkBits = 6

func (s *slab[T]) get(i uint32) *T { return &s.chunks[i>>chunkBits][i&(1<<chunkBits-1)] }

// take allocates a record without clearing it. The caller must overwrite it.
func (s *slab[T]) take() (uint32, *T) {
	s.live++
	if n := len(s.free); n > 0 {
		i := s.free[n-1]
		s.free = s.free[:n-1]
		return i, s.get(i)
	}
	if int(s.allocated>>chunkBits) == len(s.chunks) {
		s.chunks = append(s.chunks, make([]T, 1<<chunkBits))
	}
	i := s.allocated
	s.allocated++
	return i, s.get(i)
}

func (s *slab[T]) put(i uint32) {
	s.live--
	s.free = append(s.free, i)
}

// eventSlabs holds the data that events and inbox items refer to by handle. No record is live once all work has
// drained.
type eventSlabs struct {
	payloads slab[payload]
	locals   slab[localMessage]
	jobs     slab[sendJob]
	streams  slab[broadcastStream]
	checks   slab[signatureCheck]
	verdicts slab[protocols.Verdicts]
}
