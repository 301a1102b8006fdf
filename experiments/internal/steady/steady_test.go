// SPDX-License-Identifier: Apache-2.0

package steady_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func resolve(text string, set ...string) (*scenario.Scenario, error) {
	s, err := scenario.Parse("test", []byte(text), set...)
	if err == nil {
		err = s.Resolve(run.Catalog())
	}
	return s, err
}

const adaptiveScenario = "{protocol: pbft, clients: 1, window: {measure: 2s, precision: 5%}}"

// measure calls steady.Run with one fake client, whose latency is a function of the time, both in seconds.
func measure(t *testing.T, latency func(at float64) float64, set ...string) *result.Result {
	s, err := resolve(adaptiveScenario, set...)
	require.NoError(t, err)
	out, err := steady.Run(run.Catalog(), s, func(s *scenario.Scenario) (*result.Outcome, error) {
		rec, err := result.NewRecorder(result.RecorderConfig{Start: s.Window.Start(), End: s.Window.End(), Timeout: time.Minute})
		require.NoError(t, err)
		for at := protocols.Time(0); at < protocols.Time(s.Window.Total()); {
			done := at + protocols.Time(latency(float64(at)/1e9)*1e9)
			rec.Add(protocols.Sample{Intended: at, Sent: at, Finished: done, Outcome: protocols.Done})
			at = done
		}
		out := &result.Outcome{Result: result.New(s), Load: rec.Finish()}
		out.Result.SetLoad(out.Load)
		pass := result.Pass
		out.Result.Safety = result.Safety{Agreement: pass, Integrity: pass, Validity: pass, Linearizable: pass, Root: pass, Liveness: pass}
		return out, nil
	})
	require.NoError(t, err)
	require.Equal(t, s.ID(), out.Result.Cell)
	return out.Result
}

func TestRunFindsSteadyGoodput(t *testing.T) {
	for name, c := range map[string]struct {
		latency    func(at float64) float64
		goodput    float64
		lengthened bool
	}{
		"constant":                {func(float64) float64 { return 0.01 }, 100, false},
		"slower than the minimum": {func(float64) float64 { return 5 }, 0.2, true},
		"slow start":              {func(at float64) float64 { return 0.01 + 0.05*math.Exp(-at/2) }, 100, true},
		"fast start":              {func(at float64) float64 { return 0.01 - 0.009*math.Exp(-at/2) }, 100, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := measure(t, c.latency)
			require.Equal(t, exit.OK, r.ExitCode(), r.Steady.Reason)
			require.InEpsilon(t, c.goodput, r.GoodputTPS.Float(), 0.05)
			require.Equal(t, c.lengthened, r.Steady.Attempts > 1)
		})
	}
}

const byLatency = "window.metric=latency_p50"

func TestRunJudgesByMetric(t *testing.T) {
	// Ever longer pauses lower the goodput, but affect too few requests to move the median.
	requests := 0
	pauses := func(at float64) float64 {
		if requests++; requests%50 == 0 {
			return at / 20
		}
		return 0.01
	}
	// Two of three requests become ever slower, and the third makes up for them.
	shifting := func(at float64) float64 {
		slow := 0.01 + 0.004*math.Log(1+at)
		if requests++; requests%3 == 0 {
			return 0.09 - 2*slow
		}
		return slow
	}
	for name, c := range map[string]struct {
		latency func(at float64) float64
		metric  string
		want    int
	}{
		"pauses by goodput":        {pauses, "goodput", exit.Undecided},
		"pauses by latency":        {pauses, "latency_p50", exit.OK},
		"moving median by goodput": {shifting, "goodput", exit.OK},
		"moving median by latency": {shifting, "latency_p50", exit.Undecided},
	} {
		r := measure(t, c.latency, "window.metric="+c.metric)
		require.Equal(t, c.want, r.ExitCode(), "%s: %s", name, r.Steady.Reason)
	}
}

func TestOnlyLatencyMetricChangesCellID(t *testing.T) {
	id := func(set ...string) string {
		s, err := resolve(adaptiveScenario, set...)
		require.NoError(t, err)
		stored, err := s.MarshalJSON()
		require.NoError(t, err)
		again, err := resolve(string(stored), scenario.AsRecorded)
		require.NoError(t, err)
		require.Equal(t, s.ID(), again.ID())
		return s.ID()
	}
	require.Equal(t, id(), id("window.metric=goodput"))
	require.NotEqual(t, id(), id(byLatency))
	_, err := resolve(adaptiveScenario, "window.metric=latency")
	require.ErrorContains(t, err, "latency_p50")
}

func TestTransientLengthensOnlyWarmup(t *testing.T) {
	s, err := resolve(adaptiveScenario)
	require.NoError(t, err)
	r := measure(t, func(at float64) float64 {
		if at < s.Window.Warmup.Std().Seconds()+0.5 {
			return 0.05
		}
		return 0.01
	})
	require.InEpsilon(t, 100, r.GoodputTPS.Float(), 0.01)
	require.EqualValues(t, s.Window.Measure, r.DurationS)
}

func TestEndlessDriftIsUndecided(t *testing.T) {
	r := measure(t, func(at float64) float64 { return 0.005 * (1 + at) })
	require.True(t, r.Steady.Undecided)
	require.False(t, r.Steady.Steady)
	require.False(t, r.Steady.Imprecise)
	require.Equal(t, exit.Undecided, r.ExitCode())
}

func TestNoisyRunIsImpreciseWithIntervalAroundTrueValue(t *testing.T) {
	for _, metric := range []string{"goodput", "latency_p50"} {
		random := rand.New(rand.NewPCG(1, 2))
		r := measure(t, func(float64) float64 { return random.ExpFloat64() / 20 },
			"window.precision=1%", "window.metric="+metric)
		require.True(t, r.Steady.Imprecise, r.Steady.Reason)
		require.Equal(t, exit.Undecided, r.ExitCode())
		require.InEpsilon(t, r.GoodputTPS.Float(), 20, r.Steady.Interval.Float())
		require.InEpsilon(t, r.LatencyMS.P50.Float(), 50*math.Ln2, r.Steady.LatencyInterval.Float())
	}
}

// Stopping at the first narrow confidence interval lowers the coverage probability. This test measures the coverage
// with exponential latencies, for which the true goodput is known.
func TestPrecisionHoldsForPoissonProcess(t *testing.T) {
	testenv.Campaign(t)
	random, within := rand.New(rand.NewPCG(1, 2)), 0
	for range 100 {
		r := measure(t, func(float64) float64 { return random.ExpFloat64() / 400 })
		if !r.Steady.Undecided && math.Abs(r.GoodputTPS.Float()/400-1) <= 0.05 {
			within++
		}
	}
	require.GreaterOrEqual(t, within, 90)
}

func TestAdaptiveRunIsReproducible(t *testing.T) {
	simulate := func(text string, set ...string) (*scenario.Scenario, *result.Result) {
		s, err := resolve(text, set...)
		require.NoError(t, err)
		out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
		require.NoError(t, err)
		return s, out.Result
	}
	const text = `{protocol: chain, clients: 8, topology: site-2.4ghz, workload: {app: registrations},
  window: {measure: 100ms, precision: 10%}}`
	s, first := simulate(text)
	require.Greater(t, first.Steady.Attempts, 1)

	stored, err := s.MarshalJSON()
	require.NoError(t, err)
	_, again := simulate(string(stored), scenario.AsRecorded)
	require.Equal(t, first.Cell, again.Cell)
	require.Equal(t, first.Sim.TraceHash, again.Sim.TraceHash)

	_, fixed := simulate(text, "window.precision=0%", "workload.options.start=steady",
		"window.measure="+first.DurationS.String()+"s",
		"window.warmup="+first.Steady.WarmupS.String()+"s", "window.cooldown="+first.Steady.CooldownS.String()+"s")
	require.Equal(t, first.Sim.TraceHash, fixed.Sim.TraceHash)
}

func TestAdaptiveWindowRejectsTimedEvents(t *testing.T) {
	for set, want := range map[string]string{
		"faults=[{kind: crash, nodes: [0], at: 2s}]": "after window.warmup",
		"workload.phases=[{at: 0s, clients: 1}]":     "changes at given times",
	} {
		_, err := resolve(adaptiveScenario, set)
		require.ErrorContains(t, err, want)
	}
}
