// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*Block).id, "0.Requests"))
	require.Empty(t, fields.Unbound(Ref.subject))
	require.Empty(t, fields.Unbound(timeoutSubject))
}
