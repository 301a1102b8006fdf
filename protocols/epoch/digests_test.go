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

func TestReadyDigestBindsEveryBitOfTheVersion(t *testing.T) {
	h := newFixture(4, 1).auth(0)
	for bit := range 32 {
		require.NotEqual(t, new(Ready).digest(h), (&Ready{Newest: 1 << bit}).digest(h), "bit %d", bit)
	}
}
