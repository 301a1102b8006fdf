// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// Whoever adds rules adds a version for them. Otherwise replicas of two releases would say that they are ready, and execute differently.
func TestRulesComeWithAVersion(t *testing.T) {
	require.Equal(t, []int64{3, 4}, []int64{rulesOf(epoch.Seated), rulesOf(epoch.Extended)})
	require.EqualValues(t, market.MaxRules(), rulesOf(epoch.MaxVersion()))
}
