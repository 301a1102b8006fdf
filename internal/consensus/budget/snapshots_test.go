// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// stubSource is both a state and its sender.
type stubSource struct {
	busy                        bool
	proofs, waitNotices, chunks int
}

func (s *stubSource) Size() int64 { return mib }
func (s *stubSource) Busy() bool  { return s.busy }

func (s *stubSource) SendState(_ protocols.NodeID, first uint32, _ uint64, _ protocols.Digest, _ *stubSource) error {
	if first < mib/StateChunk {
		s.chunks++
	} else {
		s.waitNotices++
	}
	return nil
}

func TestBusySnapshotSendsItsProofWithinTheBudget(t *testing.T) {
	_, b := setup()
	source := &stubSource{busy: true}
	offer := Snapshot[*stubSource]{Slot: 1, State: source, SendProof: func() { source.proofs++ }}
	fetch := func() {
		allowed, err := offer.Serve(b, source, 1, 0)
		require.NoError(t, err)
		require.True(t, allowed)
	}
	for range 100 {
		fetch()
	}
	require.Equal(t, stubSource{busy: true, proofs: maxBurstCopies, waitNotices: 100}, *source)

	*source = stubSource{}
	fetch()
	require.Equal(t, stubSource{proofs: 1, chunks: 1}, *source, "the finished snapshot is served with its proof")
}
