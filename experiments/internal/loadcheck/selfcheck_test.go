// SPDX-License-Identifier: Apache-2.0

package loadcheck_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// measurement is a run with one client process, whose samples the test supplies.
type measurement struct {
	*result.Recorder
	s   *scenario.Scenario
	tap *loadcheck.Tap
}

func newMeasurement(t *testing.T, workload string) measurement {
	s, err := scenario.Parse("test", []byte(`{protocol: alpha, clients: 4, client_hosts: 1,
  window: {warmup: 1s, measure: 4s}, workload: {timeout: 300ms, `+workload+`}}`))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(testrun.Catalog()))
	m := measurement{s: s, tap: loadcheck.NewTap(s)}
	m.Recorder, err = result.NewRecorder(result.RecorderConfig{
		Start: s.Window.Start(), End: s.Window.End(), Timeout: s.Workload.Timeout.Std(),
	})
	require.NoError(t, err)
	m.tap.Started(0, s.Clients)
	return m
}

func (m measurement) check(l *result.Load) *result.Result {
	r := result.New(m.s)
	r.SetLoad(l)
	loadcheck.SelfCheck(r, l, m.s, loadcheck.Evidence{Taps: []*loadcheck.Tap{m.tap}})
	return r
}

func TestLittlesLawDetectsBrokenMeasurements(t *testing.T) {
	// A fault changes a sample, and returns how often it is recorded.
	type fault func(id uint64, x *protocols.Sample) int
	measure := func(think time.Duration, users int, f fault) *result.Result {
		m := newMeasurement(t, "outstanding: 2, think: "+think.String())
		random, id := rand.New(rand.NewPCG(1, 2)), uint64(0)
		for range users {
			for at := protocols.Time(0); at < protocols.Time(m.s.Window.Total()); id++ {
				done := at.Add(arrival.Exponential(random.Uint64(), 100*time.Millisecond))
				m.tap.Invoked(at, id)
				m.tap.Completed(done, id)
				x := protocols.Sample{Intended: at, Sent: at, Finished: done, Outcome: protocols.Done}
				if deadline := at.Add(m.s.Workload.Timeout.Std()); done >= deadline {
					x.Finished, x.Outcome = deadline, protocols.TimedOut
				}
				for range f(id, &x) {
					m.Add(x)
				}
				at = done.Add(think)
			}
		}
		return m.check(m.Finish())
	}
	unless := func(lost bool) int { return map[bool]int{false: 1}[lost] }
	correct := func(uint64, *protocols.Sample) int { return 1 }
	for _, think := range []time.Duration{0, 50 * time.Millisecond} {
		require.Empty(t, measure(think, 8, correct).Validity.Reasons)
		for name, f := range map[string]fault{
			"lost":          func(id uint64, _ *protocols.Sample) int { return unless(id%50 == 0) },
			"duplicated":    func(id uint64, _ *protocols.Sample) int { return 2 - unless(id%50 == 0) },
			"lost timeouts": func(_ uint64, x *protocols.Sample) int { return unless(x.Outcome != protocols.Done) },
			"lost if fast":  func(_ uint64, x *protocols.Sample) int { return unless(x.Finished-x.Sent < 2e6) },
			"1 ms late":     func(_ uint64, x *protocols.Sample) int { x.Finished += 1e6; return 1 },
		} {
			require.Equal(t, exit.Invalid, measure(think, 8, f).ExitCode(), "%s, think %v", name, think)
		}
	}
	require.Contains(t, loadcheck.Failure(measure(0, 7, correct)), "imply 7 outstanding requests, but the clients had 8")
}

// countArrivals counts the arrivals of a random stream in the window.
func (m measurement) countArrivals(t *testing.T, stream uint64) (n int64) {
	p, err := arrival.New(arrival.Seeded(m.s.Workload.Process, uint64(m.s.Seed)), stream, 1)
	require.NoError(t, err)
	for at, ok := p.Next(); ok && at < m.s.Window.End(); at, ok = p.Next() {
		if at >= m.s.Window.Start() {
			n++
		}
	}
	return n
}

func TestOfferedLoadMustMatchRequestedLoad(t *testing.T) {
	for _, arrivals := range []string{
		"poisson", "constant", "mmpp:quiet=1s,burst=200ms", "diurnal:day=7s", "workday:day=9s", "beta:over=1s,every=1s",
		"aligned:period=1s,jitter=0s",
	} {
		m := newMeasurement(t, "kind: open, rate: 20k/s, arrivals: '"+arrivals+"'")
		n := m.countArrivals(t, 1)
		require.Empty(t, loadcheck.Failure(m.check(&result.Load{Offered: n})), arrivals)
		for _, wrong := range []int64{n * 9 / 10, n * 11 / 10} {
			require.Contains(t, loadcheck.Failure(m.check(&result.Load{Offered: wrong})), "were offered", arrivals)
		}
	}
}

func TestOfferedLoadCheckAcceptsSmallCounts(t *testing.T) {
	for _, rate := range []string{"3/min", "1/s", "20/s"} {
		m := newMeasurement(t, "kind: open, rate: "+rate)
		seen := map[int64]bool{}
		for stream := range uint64(2000) {
			seen[m.countArrivals(t, stream)] = true
		}
		for n := range seen {
			require.Empty(t, loadcheck.Failure(m.check(&result.Load{Offered: n})), rate)
		}
	}
}
