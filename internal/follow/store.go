// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"sort"
)

// storedPiece is an encoded piece with the requests at the positions from start+1 to end.
type storedPiece struct {
	start, end uint64
	encoded    []byte
}

// pieceStore retains recent pieces for peers, in ascending order. It may have gaps.
type pieceStore struct {
	pieces   []storedPiece
	bytes    int
	maxBytes int // Config.Retain, or the size of the latest block if that is larger
}

// add appends the pieces of a block. It then evicts the oldest pieces until the store fits the given number of bytes,
// but always keeps the new block.
func (s *pieceStore) add(block []storedPiece, retain int) {
	size := 0
	for _, p := range block {
		size += len(p.encoded)
	}
	s.pieces, s.bytes, s.maxBytes = append(s.pieces, block...), s.bytes+size, max(retain, size)
	for s.bytes > s.maxBytes {
		s.bytes -= len(s.pieces[0].encoded)
		s.pieces[0], s.pieces = storedPiece{}, s.pieces[1:]
	}
}

// bytesPerRequest returns the mean size of the retained requests, or 0 if there are none.
func (s *pieceStore) bytesPerRequest() uint64 {
	if len(s.pieces) == 0 {
		return 0
	}
	return uint64(s.bytes) / max(s.pieces[len(s.pieces)-1].end-s.pieces[0].start, 1)
}

// read returns consecutive pieces for the positions in (after, until], and the position at which the last piece ends.
// The pieces fit the byte limit, except that the first piece is returned even if it exceeds the limit.
func (s *pieceStore) read(after, until uint64, limit int) (pieces []Encoded, end uint64) {
	first := sort.Search(len(s.pieces), func(i int) bool { return s.pieces[i].end > after })
	end = after
	for _, p := range s.pieces[first:] {
		if limit -= len(p.encoded); p.start > end || end >= until || limit < 0 && len(pieces) > 0 {
			break
		}
		pieces, end = append(pieces, Encoded{p.encoded}), p.end
	}
	return pieces, end
}
