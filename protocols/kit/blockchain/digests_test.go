// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Block).Ref, "0.Requests.Auth", "0.Requests.Signed"))
	require.Empty(t, fields.Unbound(Ref.signedDigest))
}
