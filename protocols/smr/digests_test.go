// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(blockNode))
	require.Empty(t, fields.Unbound((*Certify).Digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Certificate).Digest, "0.Signers", "0.Signatures"))
}
