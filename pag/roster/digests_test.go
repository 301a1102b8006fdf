// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Minutes).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Petition).digest, "0.Signature"))
	require.Empty(t, fields.Unbound(combinedRoot))
}
