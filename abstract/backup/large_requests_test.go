// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

func TestRequestIsSplitOnlyIfItDoesNotFit(t *testing.T) {
	op := make([]byte, protocols.MaxOperation)
	header := len(encode(&Ask{Op: op})) - len(op)
	require.Equal(t, 1, len(splitRequest(Ask{Op: op[header:]})))
	require.Equal(t, 2, len(splitRequest(Ask{Op: op[header-1:]})))
}

func TestOversizedRequestDropsProofOnlyForLargeOperation(t *testing.T) {
	proof := []abstract.Abort{{History: abstract.History{Entries: make([]abstract.Entry, 15_000)}}}
	for size, aborts := range map[int]int{protocols.MaxOperation / 2: 1, protocols.MaxOperation/2 + 1: 0} {
		m, ok := decode(splitRequest(Ask{Op: make([]byte, size), Init: proof})[0])
		require.True(t, ok)
		require.Equal(t, aborts, len(m.Init), "%d bytes", size)
	}
}

func TestReassembleLimitsSizeAndDistanceOfParts(t *testing.T) {
	for name, c := range map[string]struct {
		size, distance int
		valid          bool
	}{
		"at both limits": {protocols.MaxOperation, maxSplitRequestGap, true},
		"too large":      {protocols.MaxOperation + 1, 1, false},
		"too far apart":  {protocols.MaxOperation, maxSplitRequestGap + 1, false},
	} {
		op := bytes.Repeat([]byte("abc"), c.size/3+1)[:c.size]
		parts := splitRequest(Ask{Instance: 2, Timestamp: 1, Op: op})
		o := applyAll(newOrderLog(), parts[0])
		for range c.distance - 1 {
			o.ApplyFrom(protocols.FirstClient+1, nil, nil)
		}
		applyAll(o, parts[1])
		m, known := o.reassemble(o.Version())
		require.True(t, known, name)
		require.Equal(t, c.valid, bytes.Equal(op, m.Op), name)
	}
}
