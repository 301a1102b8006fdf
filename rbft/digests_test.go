// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Signed).digest, "0.MACs", "0.Request.Signed"))
}
