// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(answerDigest))
	require.Empty(t, fields.Unbound((*Chain).Digest, "0.Init", "0.MACs", "0.Items.Answer",
		"0.Items.Request.Instance", "0.Items.Request.Init", "0.Items.Request.Auth",
		"0.Items.Request.Request.Auth", "0.Items.Request.Request.Signed"))
}
