// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// New ledger rules need a new cluster version. Otherwise replicas of two releases would announce the same version but
// execute differently.
func TestNewRulesNeedNewClusterVersion(t *testing.T) {
	require.Equal(t, []int64{3, 4}, []int64{maxLedgerRules(epoch.Seated), maxLedgerRules(epoch.Extended)})
	require.EqualValues(t, market.MaxRules(), maxLedgerRules(epoch.MaxVersion()))
}
