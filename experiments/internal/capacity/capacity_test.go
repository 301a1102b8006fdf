// SPDX-License-Identifier: Apache-2.0

package capacity_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// The fake system serves up to 1,000 requests per second with a latency of 3 s, so a rate of r/s needs 3r clients.
func TestPoolLimitsCapacityOnlyIfScenarioFixesIt(t *testing.T) {
	for text, want := range map[string]float64{"{protocol: pbft}": 1000, "{protocol: pbft, clients: 900}": 300} {
		s, err := scenario.Parse("test", []byte(text))
		require.NoError(t, err)
		search, err := capacity.New(run.Catalog(), s, "latency_p99", 5*time.Second)
		require.NoError(t, err)
		found, err := search.Run(func(s *scenario.Scenario) (*result.Result, error) {
			r, rate := result.New(s), int(s.Workload.Rate.PerSecond())
			r.LatencyMS, r.Steady.Saturated = result.Latency{P99: 3e9, Count: 1}, rate > 1000
			if r.Validity.Valid = s.Clients >= 3*rate; !r.Validity.Valid {
				r.Validity.GeneratorLagP99MS = 1e8
			}
			return r, nil
		}, func(*capacity.Probe) {})
		require.NoError(t, err)
		require.InEpsilon(t, want, found.CapacityTPS, 0.05, text)
	}
}
