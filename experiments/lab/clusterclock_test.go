// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/app/clockview"
)

func TestStatusNamesTheCauseOfAStoppedClock(t *testing.T) {
	idle := &clockview.Status{OverdueMS: 30_000}
	signed := &clockview.Status{OverdueMS: 30_000, Requested: true, Signed: true}
	describe := func(clocks ...*clockview.Status) string {
		list := make([]deploy.Status, len(clocks))
		for i, c := range clocks {
			list[i].State, list[i].Said.LedgerTime = "up", c
		}
		return describeStoppedClock(list, clusterHealth{memberCount: 4, f: 1, quorum: 3, availableCount: len(clocks)})
	}
	require.Empty(t, describe())
	require.Empty(t, describe(idle, nil, nil, nil))
	require.Empty(t, describe(idle, idle, idle, new(clockview.Status)))
	require.Contains(t, describe(idle, idle, idle, idle), "stood still for 30s: no portal collects")
	require.Contains(t, describe(signed, signed), "too few validators are ready")
	require.Contains(t, describe(signed, signed, idle, idle), "too few validators answer")
	require.Contains(t, describe(signed, signed, signed, idle), "have not ordered it")
}
