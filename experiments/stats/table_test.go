// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestMarketplaceTableShowsGoodputAndServingInstances(t *testing.T) {
	groups := syntheticGroups(t, "{suite: s, base: {protocol: alpha, workload: {app: market}}}", func(_ *suite.Cell, r *result.Result) {
		r.Rejected, r.GoodputTPS = 12, 88e6
		r.Outcomes = []result.WorkloadOutcome{{Name: "auctions_settled", PerS: 7e6}}
		r.Instances = []result.Instance{{Kind: "quorum", Committed: 2}, {Kind: "chain"}, {Kind: "backup", Committed: 98}}
	})
	s := Sections(groups)[0]
	got := map[string]string{}
	for i, name := range s.Header {
		got[name] = s.Rows[0][i]
	}
	require.Subset(t, got, map[string]string{
		"goodput ops/s": "88.00", "rejected": "12 %", "auctions settled/s": "7.00", "served by": "backup 98 %, quorum 2 %",
	})
	require.NotContains(t, got, "throughput ops/s")
}

func TestNotesMarkDoubtfulRows(t *testing.T) {
	for _, c := range []struct {
		set            func(*result.Result)
		note, footnote string
	}{
		{func(r *result.Result) { r.LatencyMS.Censored = 1 }, "", ""},
		{func(r *result.Result) { r.LatencyMS.Censored = 2 }, "p99 is the timeout", "lower bound"},
		{func(r *result.Result) { r.LatencyMS.Censored = 51 }, "p50 is the timeout", "lower bound"},
		{func(r *result.Result) { r.Validity.GeneratorLimited = true }, "generator-limited", "load generator"},
		{func(r *result.Result) { r.Outcomes = []result.WorkloadOutcome{{Name: "verdicts"}} }, "no outcome", "window.warmup"},
		{func(r *result.Result) { r.Real = &result.Real{OthersPermille: 100} }, "", ""},
		{func(r *result.Result) { r.Real = &result.Real{OthersPermille: 870} }, "busy machine", "up to 87 %"},
		{func(r *result.Result) { r.Warnings = []string{"raise options.delta"} }, "warning", "2 of 2 rows (alpha, beta): raise options.delta"},
	} {
		groups := syntheticGroups(t, "{suite: s, base: {f: 1}, matrix: {protocol: [alpha, beta], seed: [1, 2]}}", func(_ *suite.Cell, r *result.Result) { c.set(r) })
		require.Equal(t, c.note, groups[0].Notes())
		footnotes := Footnotes(groups)
		require.Len(t, footnotes, min(len(c.footnote), 1), c.note)
		require.Contains(t, strings.Join(footnotes, ""), c.footnote)
	}
}

func TestLongTableIsDividedByWorkload(t *testing.T) {
	clients := strings.ReplaceAll(fmt.Sprint([]int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}), " ", ", ")
	sections := Sections(syntheticGroups(t,
		"{suite: s, base: {f: 1}, matrix: {protocol: [alpha, beta], workload.app: [micro, market], clients: "+clients+"}}",
		func(*suite.Cell, *result.Result) {}))
	require.Len(t, sections, 2)
	require.Equal(t, "market on lan, f = 1, 1 run per row", sections[0].Title)
	require.Equal(t, []string{"protocol", "n", "clients", "goodput ops/s"}, sections[0].Header[:4])
	require.Equal(t, []string{"protocol", "n", "clients", "throughput ops/s"}, sections[1].Header[:4])
	require.Len(t, sections[1].Rows, 22)
}

func TestSideBySidePairsEqualCoordinates(t *testing.T) {
	in := func(mode, clients string, factor result.Fixed) []*Group {
		return syntheticGroups(t, "{suite: s, base: {protocol: alpha, mode: "+mode+"}, matrix: {clients: "+clients+"}}", func(_ *suite.Cell, r *result.Result) {
			r.ThroughputTPS = result.Fixed(r.Clients) * factor
			if mode == "local" {
				r.Real = &result.Real{Cores: 2, OthersPermille: 500}
			}
		})
	}
	tables, note := SideBySide(in("local", "[2, 3, 4]", 25e6), in("sim", "[1, 2, 3]", 100e6))
	require.Equal(t, [][]string{
		{"2", "200.0", "50.00", "0.25", "10.00", "10.00", "1.00", "real: busy machine"},
		{"3", "300.0", "75.00", "0.25", "10.00", "10.00", "1.00", "real: busy machine"},
	}, tables[0].Rows)
	require.Contains(t, note, "share the 2 cores")
	require.Contains(t, note, "up to 50 % of the machine")
}
