// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(extendDigest))
	require.Empty(t, fields.Unbound((*Req).Digest, "0.Init", "0.Auth", "0.Request.Auth", "0.Request.Signed"))
	require.Empty(t, fields.Unbound((*Abort).Digest, "0.Signature", "0.Sum"))
	require.Empty(t, fields.Unbound(func(h protocols.Hasher, sum protocols.Digest) protocols.Digest {
		return (&Abort{Sum: sum}).Digest(h)
	}))
}
