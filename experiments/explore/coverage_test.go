// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestDefaultMixDrawsEveryPairOfFeatures(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range timelyProtocols {
		sp, err := NewSpace(simCatalog(), protocol)
		require.NoError(t, err)
		var counts coverageTally
		for seed := range int64(3000) {
			s := sp.Draw(seed).Scenario
			if counts.add(featuresOf(s), [rarePathCount]bool{}); s.Checks.Timely {
				require.Equal(t, s, sp.Draw(seed).Scenario, "the seed fixes the schedule")
				require.NoError(t, s.Resolve(sp.catalog), "%s, seed %d", protocol, seed)
				require.Empty(t, sp.excuseForStall(s), "%s, seed %d", protocol, seed)
			}
		}
		pairs := counts.coverage(sp.entry).Pairs
		require.Len(t, pairs, 55)
		for pair, n := range pairs {
			require.Positive(t, n, "%s, %s", protocol, pair)
		}
	}
}

func TestCoverageCountsPairsCombinationsAndPaths(t *testing.T) {
	var counts coverageTally
	counts.add(features{}, [rarePathCount]bool{})
	counts.add(features{featureEdge: true}, [rarePathCount]bool{pathStateTransfer: true})
	counts.add(features{featureReaders: true, featureEdge: true, featureGateways: true}, [rarePathCount]bool{pathStateTransfer: true})
	c := counts.coverage(new(pbft.Protocol()))
	require.Equal(t, map[string]int{"none": 1, "edge": 1, "readers+edge+gateways": 1}, c.Combinations)
	require.Subset(t, c.Pairs, map[string]int{"edge": 2, "readers+gateways": 1, "readers+f=2": 0})
	require.Subset(t, c.Paths, map[string]int{"state transfer": 2, "view change": 0})
	require.NotContains(t, c.Paths, "rollback", "PBFT's execution is final")
	require.Regexp(t, `F edge +1 +0 +0 +0 +0 +2\n`, c.String())
}

func TestCampaignReportsCoverage(t *testing.T) {
	sum := runCampaign(t, simCatalog(), "pbft", 12, "combined")
	require.Empty(t, sum.Findings)
	require.Positive(t, sum.Coverage.Pairs["gateways"])
	require.Positive(t, sum.Coverage.Paths["view change"])
}
