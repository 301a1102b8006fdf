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

func TestSearchedPeakIsLowerBoundIfOneSeedMissedPlateau(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha, workload: {kind: closed}}, matrix: {clients: [8, 16, 32], seed: [1, 2]}}"
	for _, truncated := range []bool{false, true} {
		groups := syntheticGroups(t, text, func(c *suite.Cell, r *result.Result) {
			r.GoodputTPS = result.Fixed(min(r.Clients, 16)) * 1e6
			r.Steady.Undecided = truncated && c.Scenario.Seed == 2 && r.Clients == 32
		})
		for _, g := range groups {
			g.Axes = []scenario.Axis{{Path: "clients", Value: "auto:" + g.Value("clients")}}
		}
		require.Equal(t, truncated, peakOf(groups).isLowerBound)
	}
}

func TestLoadThatFillsPortalQueueIsPeak(t *testing.T) {
	for clients, rising := range map[string]bool{"4095": true, "4096": false} {
		text := "{suite: s, base: {protocol: alpha, gateways: {count: 1}, workload: {kind: closed}}, matrix: {clients: [64, " + clients + "]}}"
		groups := syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) { r.GoodputTPS = result.Fixed(r.Clients) * 1e6 })
		for _, g := range groups {
			g.Scenario.Gateways.Mode = "portal" // the test's protocols cannot serve portals
		}
		require.Equal(t, rising, peakOf(groups).isLowerBound, clients)
	}
}

func TestLoadOfTwoGatewayWindowsIsPeak(t *testing.T) {
	for clients, rising := range map[string]bool{"255": true, "256": false} {
		text := "{suite: s, base: {protocol: alpha, gateways: {count: 1, mode: pipelined, batch: 16}, workload: {kind: closed}}, " +
			"matrix: {clients: [64, " + clients + "]}}"
		groups := syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) { r.GoodputTPS = result.Fixed(r.Clients) * 1e6 })
		require.Equal(t, rising, peakOf(groups).isLowerBound, clients)
	}
}

func TestLongerProbeReplacesShorterOne(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha, window: {precision: 5%}}, matrix: {window.measure: [3s, 12s]}}"
	var records []*store.Record
	for _, g := range syntheticGroups(t, text, func(c *suite.Cell, r *result.Result) { r.DurationS = result.Seconds(c.Scenario.Window.Measure) }) {
		g.Records[0].Manifest.Axes = []scenario.Axis{{Path: "clients", Value: "auto:16"}}
		records = append(records, g.Records[0])
	}
	groups, err := Groups(records)
	require.NoError(t, err)
	require.Len(t, groups, 1)
	require.Len(t, groups[0].Records, 1)
	require.EqualValues(t, 12*result.Second, groups[0].Records[0].Result.DurationS)
	require.Empty(t, Omitted(records, groups))
}

func TestMatchPairsProbesByLoad(t *testing.T) {
	probes := func(variants string) []*Group {
		groups := syntheticGroups(t, "{suite: s, base: {protocol: alpha, window: {precision: 5%}}, matrix: {variant: {"+variants+"}}}",
			func(*suite.Cell, *result.Result) {})
		for _, g := range groups {
			g.Axes = []scenario.Axis{{Path: "clients", Value: "auto:" + g.Value("clients")}}
		}
		return groups
	}
	m := Match(probes("a: {clients: 8}, b: {clients: 32, window.measure: 20s}, c: {clients: 64}"),
		probes("a: {clients: 8}, b: {clients: 32, window.measure: 21s}"))
	require.Len(t, m.Pairs, 2)
	require.Empty(t, m.OnlyA)
}
