// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Value).id, "0.Requests.Auth", "0.Requests.Signed"))
	require.Empty(t, fields.Unbound((*Vote).subject, "0.Signature"))
	require.Empty(t, fields.Unbound(mergeSubject))
}
