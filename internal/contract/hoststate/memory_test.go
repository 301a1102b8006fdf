// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInMemoryReadsAcrossChunks(t *testing.T) {
	for _, size := range []int{0, chunkSize, 2*chunkSize + 1} {
		s, want := InMemory(), bytes.Repeat([]byte("seven b"), size/7+1)[:size]
		for part := range slices.Chunk(want, chunkSize/3) {
			_, err := s.Write(part)
			require.NoError(t, err)
		}
		got, err := io.ReadAll(io.NewSectionReader(s, 0, s.Size()+1))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), "%d bytes", size)
	}
}
