// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestEntryOfImpreciseRunIsMarked(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte("{suite: s, base: {protocol: alpha}, matrix: {n: [4, 7]}}"), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	var records []*store.Record
	for _, c := range cells {
		r := result.New(c.Scenario)
		r.Committed, r.LatencyMS = 100, result.Latency{P50: 200e6, P99: 400e6, Count: 100}
		r.Steady = result.Steady{Undecided: r.N == 7, Imprecise: r.N == 7, LatencyInterval: 100_000}
		m := store.NewManifest(c.Scenario, s.Name, c.Axes, &store.Environment{})
		records = append(records, &store.Record{Manifest: m, Result: r})
	}
	groups, err := stats.Groups(records)
	require.NoError(t, err)
	for _, c := range []struct{ n, metric, want string }{
		{"4", "latency_p50", "200"},
		{"7", "latency_p50", "200 [180, 220]"},
		{"7", "latency_p99", "400 (imprecise)"},
	} {
		e := entry{column: &column{Metric: c.metric}, where: suite.Match{"n": c.n}}
		text, err := e.formatWithInterval(s, groups)
		require.NoError(t, err)
		require.Equal(t, c.want, text)
	}
}
