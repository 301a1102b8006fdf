// SPDX-License-Identifier: Apache-2.0

package steady_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/choose"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/workloads/arrival"
)

const (
	openLoop = `{protocol: chain, topology: metro, workload: {kind: open, rate: 40/s},
  window: {warmup: 200ms, measure: 1s, precision: 20%}}`
	fixedWindow = "window.precision=0%"
)

func simulateOpen(t *testing.T, set ...string) *result.Result {
	s, err := resolve(openLoop, set...)
	require.NoError(t, err)
	out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
	require.NoError(t, err)
	stats.Judge(out, stats.DefaultGates) // as a sweep does
	state, why := out.Result.Judge()
	require.Equal(t, result.OK, state, "%v: %s", set, why)
	return out.Result
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestWindowsCoverCyclesOfArrivalsOrWarn(t *testing.T) {
	for _, arrivals := range []string{
		"mmpp:quiet=4s,burst=400ms", "workday:day=3500ms", "diurnal:day=5s", "beta:over=4s,every=4s",
		"aligned:period=5s,jitter=1s",
	} {
		r := simulateOpen(t, "workload.arrivals="+arrivals)
		require.True(t, r.Steady.Steady, arrivals)
		require.InEpsilon(t, 40, r.OfferedTPS.Float(), 0.15, arrivals)
		require.Empty(t, r.Warnings, arrivals)
		require.Len(t, cycles.WarningsOf(simulateOpen(t, "workload.arrivals="+arrivals, fixedWindow)), 1, arrivals)
	}
	require.False(t, simulateOpen(t, "workload.arrivals=mmpp", fixedWindow).Steady.Steady)
}

func TestBurstyWindowHasRequestedMeanForEverySeed(t *testing.T) {
	s, err := resolve(openLoop, "workload.arrivals=mmpp")
	require.NoError(t, err)
	for s.Seed = 0; s.Seed < 1000; s.Seed++ {
		w, err := cycles.Of(s).Cover(s.Window, 2)
		require.NoError(t, err, s.Seed)
		n, _, _ := arrival.Expected(arrival.Seeded(s.Workload.Process, uint64(s.Seed)), w.Start(), w.End())
		require.InEpsilon(t, 40, float64(n)/w.Measure.Std().Seconds(), 0.02)
		require.GreaterOrEqual(t, w.Measure.Std(), 6*time.Minute)
	}
}

func TestWindowsCoverTopologyChangesOrWarn(t *testing.T) {
	topology := "topology=" + writeFile(t, "rtt.csv", "at_s,from,to,rtt_ms\n0,a,b,4\n8,a,b,60\n")
	r := simulateOpen(t, topology)
	require.Greater(t, r.LatencyMS.P99.Float(), 60.0)
	require.False(t, r.Steady.Steady)
	require.Contains(t, fmt.Sprint(r.Warnings), "change until 8s")
	require.True(t, simulateOpen(t, topology, "window.warmup=8s").Steady.Steady)
	require.Contains(t, fmt.Sprint(simulateOpen(t, topology, fixedWindow).Warnings), "at 8s")
}

func TestWindowsCoverRateTracesOrWarn(t *testing.T) {
	const steps = "1500 2000 1000 500 50" // 2.5 s
	topology := "topology=" + writeFile(t, "cell.yaml", `{schema: 1, name: cell, doc: clients behind a varying uplink,
  links: {lan: {up: 1Gbit/s, down: 1Gbit/s}}, uplinks: {lte: {up: trace, up_steps: `+steps+`, down: 10Mbit/s}},
  places: [{name: rack, link: lan}, {name: field, link: lan, uplink: lte}], replicas: [rack], clients: [field],
  default: {rtt: {median: 5ms}}, within: {rtt: {median: 1ms}}}`)
	for arrivals, halves := range map[string]time.Duration{
		"poisson": 5 * time.Second, "diurnal:day=1s": 10 * time.Second,
	} {
		r := simulateOpen(t, topology, "workload.arrivals="+arrivals)
		require.Zero(t, time.Duration(r.DurationS)%halves)
		require.Empty(t, r.Warnings)
	}
	require.Contains(t, fmt.Sprint(simulateOpen(t, topology, fixedWindow).Warnings), "a multiple of 2500ms")
}

func TestWindowErrorsSuggestValidArrivals(t *testing.T) {
	for arrivals, remedy := range map[string]string{"workday": "workday:day=10m", "beta": "beta:every=10s"} {
		s, err := resolve(openLoop, "workload.arrivals="+arrivals)
		require.NoError(t, err, "stored results must still open")
		_, err = run.Sim(t.Context(), run.Catalog(), s, run.Options{})
		require.ErrorContains(t, err, remedy)
		require.Equal(t, exit.Usage, exit.Code(err))
		s, err = resolve(openLoop, "workload.arrivals="+remedy)
		require.NoError(t, err)
		require.NoError(t, steady.Check(s))
	}
}

func TestAdviceForRecordingIsAccepted(t *testing.T) {
	recording := func(hours int, set ...string) *scenario.Scenario {
		trace := writeFile(t, "load.csv", fmt.Sprintf("t_ms\n0\n%d\n", int64(hours)*3_600_000))
		s, err := resolve("{protocol: chain, workload: {kind: open}}", append(set, "workload.trace="+trace)...)
		require.NoError(t, err)
		return s
	}
	require.Contains(t, recording(2500).Unmeasured(), "workload.trace_speed by a factor of 3")
	require.Empty(t, recording(2500, "workload.trace_speed=3").Unmeasured())
	require.Len(t, cycles.Warnings(recording(2500)), 1)
	require.Contains(t, recording(1, "window.measure=1s").Unmeasured(), "measure: 3601s")
	require.Empty(t, recording(1, "window.measure=3601s").Unmeasured())
}

func TestChooseCoversCyclesOrReplacesArrivals(t *testing.T) {
	c := run.Catalog()
	for app, replaced := range map[string]bool{
		"market": false, "registrations": false, "energy": false, "channels": true, "charging": true, "w5x": true,
	} {
		need, err := choose.Load("", "workload="+app, "rate=400/s")
		require.NoError(t, err)
		candidates, _, err := choose.Candidates(need, c.Registry)
		require.NoError(t, err)
		text, note, err := choose.CoveringSuite(c, need, candidates[:1])
		require.NoError(t, err)
		require.Equal(t, replaced, note != "", app)
		parsed, err := suite.Parse(app, text, "")
		require.NoError(t, err)
		cells, err := parsed.Expand(c)
		require.NoError(t, err)
		for _, cell := range cells {
			require.Empty(t, cycles.Warnings(cell.Scenario), app)
			require.NoError(t, steady.Check(cell.Scenario), app)
		}
	}
}
