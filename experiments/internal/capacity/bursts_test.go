// SPDX-License-Identifier: Apache-2.0

package capacity_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// serviceRate is the capacity of both systems below under smooth arrivals, in requests per second.
const serviceRate = 237

// requireLowerUnderBursts checks that the bursts limit the capacity, and not the quiet phases.
func requireLowerUnderBursts(t *testing.T, measure func(*scenario.Scenario) (*result.Outcome, error), set ...string) {
	s, err := scenario.Parse("test", []byte(`{protocol: pbft,
  workload: {kind: open, arrivals: mmpp, rate: 300/s, request_bytes: 200B}}`), set...)
	require.NoError(t, err)
	search, err := capacity.New(run.Catalog(), s, "latency_p99", time.Second)
	require.NoError(t, err)
	found, err := search.Run(func(s *scenario.Scenario) (*result.Result, error) {
		out, err := measure(s)
		require.NoError(t, err)
		return out.Result, nil
	}, func(*capacity.Probe) {})
	require.NoError(t, err)
	require.Less(t, found.CapacityTPS, int64(serviceRate))
	require.InEpsilon(t, found.CapacityTPS, found.At.GoodputTPS.Float(), 0.05)
	require.InEpsilon(t, serviceRate/7.7, found.CapacityTPS, 0.25, "bursts have 7.7 times the mean rate")
}

func TestBurstsLowerCapacityOfQueue(t *testing.T) {
	queue := func(s *scenario.Scenario) (*result.Outcome, error) {
		rec, err := result.NewRecorder(result.RecorderConfig{
			Start: s.Window.Start(), End: s.Window.End(), Timeout: time.Hour,
		})
		require.NoError(t, err)
		arrivals, err := arrival.New(arrival.Seeded(s.Workload.Process, uint64(s.Seed)), 1, 2)
		require.NoError(t, err)
		// Adding a sample after the window first keeps the recorder from allocating a histogram for every second.
		end := protocols.Time(s.Window.Total())
		rec.Add(protocols.Sample{Intended: end, Sent: end, Finished: end, Outcome: protocols.Done})
		var done protocols.Time
		for next, _ := arrivals.Next(); next < s.Window.Total(); next, _ = arrivals.Next() {
			at := protocols.Time(next)
			done = max(done, at).Add(time.Second / serviceRate)
			rec.Add(protocols.Sample{Intended: at, Sent: at, Finished: done, Outcome: protocols.Done})
		}
		out := &result.Outcome{Result: result.New(s), Load: rec.Finish()}
		out.Result.SetLoad(out.Load)
		return out, nil
	}
	requireLowerUnderBursts(t, func(s *scenario.Scenario) (*result.Outcome, error) {
		return steady.Run(run.Catalog(), s, queue)
	})
}

func TestBurstsLowerCapacityOfPBFT(t *testing.T) {
	testenv.Long(t)
	file := filepath.Join(t.TempDir(), "narrow.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`{schema: 1, name: narrow, doc: slow links at the replicas,
  places: [{name: rack, link: dsl}, {name: field, link: ideal}], replicas: [rack], clients: [field],
  links: {ideal: {up: unlimited, down: unlimited}, dsl: {up: 2Mbit/s, down: 2Mbit/s}},
  default: {rtt: {median: 1ms}}, within: {rtt: {median: 1ms}}}`), 0o600))
	requireLowerUnderBursts(t, func(s *scenario.Scenario) (*result.Outcome, error) {
		return run.Sim(t.Context(), run.Catalog(), s, run.Options{})
	}, "topology="+file)
}
