// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

func TestPauseIsTheLongestOutage(t *testing.T) {
	for name, x := range map[string]struct {
		limit   string
		longest result.Millis
		list    []result.Outage
		fits    bool
	}{
		"missing from the list of a release": {"2s", 3491e6, nil, false},
		"cut short in the list of a release": {"2s", 3483e6, []result.Outage{{FromS: 116e8, ToS: 135e8}}, false},
		"second":                             {"2s", 3e9, []result.Outage{{FromS: 10e9, ToS: 11e9}, {FromS: 12e9, ToS: 15e9}}, false},
		"below a second":                     {"500ms", 900e6, nil, false},
		"not measured":                       {"2s", 0, nil, false},
		"within the limit":                   {"2s", 900e6, nil, true},
	} {
		r := &result.Result{
			ThroughputTPS: 100e6, LatencyMS: result.Latency{P99: 1e6, Count: 1}, LongestOutageMS: x.longest, Outages: x.list,
		}
		var groups []*stats.Group
		for _, run := range []string{"", "peak", "crash"} {
			groups = append(groups, &stats.Group{
				Run: run, Axes: []scenario.Axis{{Path: "variant", Value: "chain"}}, Scenario: new(scenario.Scenario),
				Records: []*store.Record{{Manifest: new(store.Manifest), Result: r}},
			})
		}
		advice, err := Advise(loadNeed(t, "farm", "pause="+x.limit), []Candidate{{Name: "chain"}}, groups)
		require.NoError(t, err)
		require.Equal(t, x.fits, advice.Best != nil, name)
		if x.longest > 0 {
			require.Equal(t, x.longest.Float(), advice.All[0].Pause, name)
		}
	}
}
