// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseMetrics(t *testing.T) {
	m := parseMetrics(`# HELP edgebft_view view
# TYPE edgebft_view gauge
edgebft_view{protocol="pbft",replica="2"} 7
edgebft_ready{protocol="pbft",replica="2",check="caught-up"} 1
edgebft_took_seconds_bucket{protocol="pbft",replica="2",le="0.1"} 10
edgebft_took_seconds_bucket{protocol="pbft",replica="2",le="0.2"} 30
edgebft_took_seconds_bucket{protocol="pbft",replica="2",le="+Inf"} 40
edgebft_trip_seconds_bucket{protocol="pbft",replica="2",peer="1",le="+Inf"} 40
edgebft_broken{protocol="pbft"
edgebft_odd 1
process_threads 5
`)
	require.Equal(t, map[string]float64{"view": 7, `ready{check="caught-up"}`: 1}, m.Values)
	require.Len(t, m.Buckets, 1)
	since := &Metrics{Buckets: map[string][]Bucket{"took_seconds": {{0.1, 10}, {0.2, 20}, {1, 20}}}}
	for _, tc := range []struct {
		q     float64
		since *Metrics
		want  float64
	}{{0.125, nil, 0.05}, {0.5, nil, 0.15}, {0.99, nil, 0.2}, {0.25, since, 0.15}} {
		got, ok := m.Quantile("took_seconds", tc.q, tc.since)
		require.True(t, ok)
		require.InDelta(t, tc.want, got, 1e-9, "%v", tc.q)
	}
	_, ok := m.Quantile("took_seconds", 0.5, m)
	require.False(t, ok, "nothing since")
	_, ok = m.Quantile("unknown", 0.5, nil)
	require.False(t, ok)
}
