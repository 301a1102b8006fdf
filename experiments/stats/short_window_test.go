// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestShortWindowsStayOutOfScorecards(t *testing.T) {
	const text = `{suite: s, base: {protocol: alpha}, matrix: {n: [4, 7, 10]},
		runs: [{name: crash, set: {n: 10, faults: [{kind: crash, nodes: [0]}]}}]}`
	groups := syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) {
		if r.N == 10 {
			r.Warnings = []string{"the window is too short for one request of each client"}
			Judge(&result.Outcome{Result: r, Load: new(result.Load)}, DefaultGates)
			require.False(t, r.Steady.Steady)
		}
	})
	require.Equal(t, 7, Scorecards(nil, "", groups)[0].Scores[0].MostReplicas)
	require.Contains(t, Omitted(nil, groups), "n=10: the window is too short")
	_, affected := WithoutShortWindows(groups)
	require.Len(t, affected, 1, "the run with a fault stays")
	require.Equal(t, "short window, warning", affected[0].Notes())
}

func TestSmallScalabilityKeepsItsDigits(t *testing.T) {
	s := Score{Replicas: 4, MostReplicas: 100, Scalability: 0.00234, LowerBound: true}
	require.Equal(t, "≤ 0.0023 (n 4 to 100)", s.scalabilityText())
}
