// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(BatchDigest))
	require.Empty(t, fields.Unbound(edgeDigest, "1.Auth"))
	ofIdentifier := func(h protocols.Hasher, k protocols.RequestKey, d protocols.Digest) protocols.Digest {
		return BatchDigest(h, []protocols.Request{{Client: k.Client, Timestamp: k.Timestamp, Ident: d[:]}})
	}
	require.Empty(t, fields.Unbound(ofIdentifier))
}
