// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(Subject))
	require.Empty(t, fields.Unbound(BatchDigest, "1.Auth", "1.Signed"))
}
