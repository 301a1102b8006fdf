// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(valueID, "2.Auth", "2.Signed"))
	require.Empty(t, fields.Unbound((*Vote).signedDigest, "0.Signature"))
}
