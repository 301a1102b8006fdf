// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestResultsCountAllStoryEvents(t *testing.T) {
	for _, keys := range testenv.Sample([]string{
		"protocol: chain, gateways: {mode: portal}",
		"protocol: xpaxos, faults: [{kind: crash, nodes: [0], at: 1s}]",
		"protocol: quorum",
		"protocol: rbft",
	}, 1) {
		r := simulate(t, "{topology: site-2.4ghz, clients: 32, client_hosts: 4, window: {warmup: 0s, measure: 8s}, "+
			"workload: {app: market, options: {start: steady, stories: true}}, "+keys+"}", Options{}).Result
		require.Empty(t, r.Safety.Violations, keys)
		require.Zero(t, r.Rejected, keys)
		require.Len(t, r.StoryEvents, 10, keys)
		for _, e := range r.StoryEvents {
			require.Positive(t, e.Count, "%s: %s", keys, e.Name)
		}
	}
}

func TestStoriesRejectInvalidKeys(t *testing.T) {
	for options, want := range map[string]string{
		"storys: true":            `did you mean "stories"?`,
		"stories: true, fail: 10": "remove fail or stories",
	} {
		s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, workload: {app: savs, options: {"+options+"}}}"))
		require.NoError(t, err)
		require.ErrorContains(t, s.Resolve(Catalog()), want)
	}
}
