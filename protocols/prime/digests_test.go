// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(Name.ackDigest))
	require.Empty(t, fields.Unbound((*Summary).signedDigest, "0.Signature", "0.By"))
}
