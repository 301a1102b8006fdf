// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Record).Digest))
	require.Empty(t, fields.Unbound((*Ready).digest, "0.Signature", "0.Member"))
	require.Empty(t, fields.Unbound((*Handover).digest, "0.Signature"))
}
