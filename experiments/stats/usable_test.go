// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestImpreciseRunIsShownWithInterval(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha}, matrix: {clients: [1]}}"
	for name, c := range map[string]struct {
		imprecise bool
		load      string
		shown     bool
	}{
		"imprecise":         {true, "1", true},
		"trend":             {false, "1", false},
		"probe of a search": {true, "auto:1", false},
	} {
		r := syntheticGroups(t, text, func(*suite.Cell, *result.Result) {})[0].Records[0]
		r.Manifest.State = string(result.UndecidedState)
		r.Manifest.Axes = []scenario.Axis{{Path: "clients", Value: c.load}}
		r.Result.Steady = result.Steady{
			Undecided: true, Imprecise: c.imprecise, Interval: 70_000, LatencyInterval: 200_000,
		}
		groups, err := Groups([]*store.Record{r})
		require.NoError(t, err)
		require.Equal(t, c.shown, len(groups) == 1, name)
		if !c.shown {
			continue
		}
		require.Equal(t, "100.0 [93.00, 107.0]", groups[0].Cell(mustMetric("goodput")))
		require.Equal(t, "10.00 [8.00, 12.00]", groups[0].Cell(mustMetric("latency_p50")))
		require.Equal(t, "20.00", groups[0].Cell(mustMetric("latency_p99")))
		require.Equal(t, "imprecise", groups[0].Notes())
		require.Contains(t, Footnotes(groups)[0], "95 %")
		require.Equal(t, "checks held", safetyText(groups))
	}
}
