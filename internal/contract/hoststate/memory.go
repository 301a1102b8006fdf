// SPDX-License-Identifier: Apache-2.0

// Package hoststate implements protocols.BackgroundState for real hosts without a write-ahead log: followers, and
// replicas without a disk.
package hoststate

import (
	"io"

	"github.com/edgebft/edgebft/protocols"
)

const chunkSize = 1 << 20

// InMemory returns an empty state in memory. The state grows in chunks, so that no write copies the earlier contents.
func InMemory() protocols.BackgroundState { return InBackground(new(chunkedState)) }

type chunkedState struct {
	chunks [][]byte // each has chunkSize bytes
	size   int64
}

func (s *chunkedState) Size() int64 { return s.size }
func (s *chunkedState) Release()    {}

func (s *chunkedState) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if s.size%chunkSize == 0 {
			s.chunks = append(s.chunks, make([]byte, chunkSize))
		}
		n := copy(s.chunks[len(s.chunks)-1][s.size%chunkSize:], rest)
		rest, s.size = rest[n:], s.size+int64(n)
	}
	return len(b), nil
}

func (s *chunkedState) ReadAt(b []byte, offset int64) (read int, _ error) {
	for read < len(b) {
		if offset >= s.size {
			return read, io.EOF
		}
		rest := s.chunks[offset/chunkSize][offset%chunkSize:]
		n := copy(b[read:], rest[:min(int64(len(rest)), s.size-offset)])
		read, offset = read+n, offset+int64(n)
	}
	return read, nil
}
