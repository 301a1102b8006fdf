// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// fullBundle has the prefix and the length of the largest bundle.
var fullBundle = append([]byte(bundle.Domain), make([]byte, bundle.MaxBytes-len(bundle.Domain))...)

// commitCertified orders an operation repeatedly, with a peer's vote for each block.
func (x *testReplica) commitCertified(op []byte, count int) {
	for range count {
		x.commit(&protocols.Request{Client: clientID, Timestamp: x.stub.slot + 1, Op: op})
		for _, m := range takeSent[*Certify](x.host) {
			x.handle(1, certifyBy(1, *m))
		}
	}
}

func TestOnlyBundlesMakeASnapshotDueEarly(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{SnapshotEvery: 16384})
	x.commitCertified(make([]byte, len(fullBundle)), 8)
	for range 3 {
		require.False(t, x.stabilize())
		x.commitCertified(fullBundle, 2)
	}
	require.True(t, x.stabilize(), "another interval would reach the limit of eight bundles")
}

func TestRetainedAndLoggedBlocksAreLimitedInBytes(t *testing.T) {
	for name, c := range map[string]struct {
		op                      []byte
		block, retained, logged int
	}{
		"bundles":          {fullBundle, 1, 32, 4},
		"long blocks":      {fullBundle, 5, CertificatesKept, minLoggedBlocks},
		"other operations": {make([]byte, len(fullBundle)), 1, 50, 50},
	} {
		x := newTestReplica(0, ReplicaOptions{Block: uint64(c.block), Certificates: 1024, SnapshotEvery: 1})
		x.commitCertified(c.op, 50)
		require.Equal(t, c.retained, len(x.blocks.completeBlocks), name)
		require.True(t, x.stabilize())
		x.restart()
		require.Equal(t, c.logged, len(x.blocks.completeBlocks), name)
		require.Equal(t, c.block, len(x.blocks.requestsEndingAt(50)), name)
		x.commitCertified(c.op, 30)
		if bundle.Is(c.op) {
			require.Equal(t, c.retained, len(x.blocks.completeBlocks), "%s: restored blocks count", name)
		}
	}
}

func TestUndoRecordsForReadersAreLimitedInBytes(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{Block: 1})
	x.commitCertified(nil, stateCertInterval)
	const last = stateCertInterval + maxRetainedBundleBytes/bundle.MaxBytes
	for x.stub.slot <= last {
		x.commit(&protocols.Request{Client: clientID, Timestamp: x.stub.slot + 1, Op: fullBundle})
	}
	require.EqualValues(t, stateCertInterval, x.releasableIndex(last))
	require.EqualValues(t, last+1, x.releasableIndex(last+1))
}
