// SPDX-License-Identifier: Apache-2.0

package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

func TestLayerTablesListOnlyTheRunsThatHaveShares(t *testing.T) {
	groups := sampleInput(t).Groups
	require.Empty(t, layerTables(groups), "results of real processes and of earlier releases")

	for _, r := range groups[0].Records {
		r.Result.Layers = []result.Layer{
			{Name: "protocol", BytesShare: result.FixedRatio(1, 4)}, {Name: "transport", BytesShare: result.FixedRatio(3, 4)},
		}
	}
	tables := layerTables(groups)
	require.Len(t, tables, 1, "airtime is reported only for a shared channel")
	require.Equal(t, [][]string{{groups[0].Label(), "25.00", "-", "-", "-", "75.00"}}, tables[0].Rows)
}
