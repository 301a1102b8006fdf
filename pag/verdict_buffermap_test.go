// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/pag/sethash"
)

func TestEvidenceSkipsTheLargestBuffermapIndex(t *testing.T) {
	s := &Serve{Batches: []Batch{{Items: []Item{{Owned: math.MaxUint32}}}}}
	buffermap, err := sethash.NewBuffermap("mac", nil)
	require.NoError(t, err)
	_, err = (&verifier{Config: &Config{Buffermap: buffermap}}).newEvidenceBuffermap(new(KeyResponse), s, nil)
	require.NoError(t, err)
}
