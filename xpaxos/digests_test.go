// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(prepareDigest))
	require.Empty(t, fields.Unbound(commitDigest))
	require.Empty(t, fields.Unbound(checkpointDigest))
	require.Empty(t, fields.Unbound(merkleParent))
	require.Empty(t, fields.Unbound(replyMACDigest))
	require.Empty(t, fields.Unbound(batchDigest, "1.Signed"))
	// merkleLeaf need not hash these fields of the request, because it takes the request's digest as a separate
	// parameter.
	require.Empty(t, fields.Unbound(merkleLeaf, "1.Op", "1.Ident", "1.Signed", "1.Auth"))
	// The digest need not cover the Replica field, because that field selects the verification key.
	require.Empty(t, fields.Unbound((*Signed).digest, "0.Replica", "0.Signature"))
	require.Empty(t, fields.Unbound((*Suspect).digest, "0.Replica", "0.Signature"))
	require.Empty(t, fields.Unbound((*Confirm).digest, "0.Replica", "0.Signature"))
	require.Empty(t, fields.Unbound((*ViewChange).digest, "0.Signature", "0.Batches"))
	require.Empty(t, fields.Unbound((*VCFinal).digest, "0.Replica", "0.Signature", "0.Set.Batches"))
	require.Empty(t, fields.Unbound(func(h protocols.Hasher, digests [2]protocols.Digest) protocols.Digest {
		_, d := withoutAccused(h, []*ViewChange{{}, {}}, digests[:], nil)
		return d
	}))
}
