// SPDX-License-Identifier: Apache-2.0

package steady_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

func TestContinuedRunEqualsRunWithFinalWindow(t *testing.T) {
	const text = `{protocol: chain, clients: 8, topology: site-2.4ghz, workload: {app: savs},
  window: {measure: 100ms, precision: 20%}}`
	for name, c := range map[string]struct {
		set       []string
		continued bool
	}{
		"portal":            {[]string{"portals=1"}, true},
		"gateway":           {[]string{"gateways.count=1", "workload.app=auctions"}, true},
		"contending":        {[]string{"protocol=quorum", "clients=2", "workload.app=kv"}, true},
		"without cool-down": {[]string{"protocol=pbft", "workload.app=micro", "window.cooldown=0s"}, true},
		"think time":        {[]string{"workload.app=micro", "workload.think=10ms"}, false},
		"cold start":        {[]string{"workload.app=registrations", "workload.options.start=cold"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := resolve(text, c.set...)
			require.NoError(t, err)
			simulations := 0
			ctx := simwatch.With(t.Context(), func(r *simwatch.Run) {
				if r.Done {
					simulations++
				}
			})
			got := simulate(ctx, t, s)
			found := got.Result.Steady
			require.Greater(t, found.Attempts, 1)
			require.Equal(t, c.continued, simulations == 1)
			requireEqualsFixedRun(t, s, got)
		})
	}
}

func TestNextWindowStartsInsideRejectedWindow(t *testing.T) {
	for _, protocol := range []string{"quorum", "chain"} {
		s, err := resolve(`{clients: 4, topology: site-2.4ghz, workload: {app: kv},
  window: {warmup: 1s, measure: 2s, precision: 1%}}`, "protocol="+protocol)
		require.NoError(t, err)
		got := simulate(t.Context(), t, s)
		found := got.Result.Steady
		require.Greater(t, found.Attempts, 1, protocol)
		// Each window is at least twice as long as the last, so their halves add up to less than the final window.
		require.Less(t, found.WarmupS, got.Result.DurationS, protocol)
		require.Zero(t, time.Duration(found.WarmupS)%time.Second, protocol)
		requireEqualsFixedRun(t, s, got)
	}
}

// simulate runs a scenario, and clears the parts of the result that depend on the wall clock.
func simulate(ctx context.Context, t *testing.T, s *scenario.Scenario) *result.Outcome {
	out, err := run.Sim(ctx, run.Catalog(), s, run.Options{})
	require.NoError(t, err)
	out.Result.Sim.WallS, out.Result.Sim.EventsPerS = 0, 0
	return out
}

func requireEqualsFixedRun(t *testing.T, s *scenario.Scenario, got *result.Outcome) {
	found := got.Result.Steady
	fixed, err := s.WithWindow(run.Catalog(), scenario.Window{
		Warmup: strict.Duration(found.WarmupS), Measure: strict.Duration(got.Result.DurationS),
		Cooldown: strict.Duration(found.CooldownS),
	})
	require.NoError(t, err)
	want := simulate(t.Context(), t, fixed)
	r := got.Result
	r.Cell, r.ConfigHash, r.Steady = want.Result.Cell, want.Result.ConfigHash, want.Result.Steady
	require.Equal(t, want.Result, r)
	require.Equal(t, want.Load.Rows, got.Load.Rows)
	require.Equal(t, want.Timeline, got.Timeline)
}
