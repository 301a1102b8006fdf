// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

const (
	// siteStartTPS is the first load of a search, in transactions per second.
	siteStartTPS = 200
	// searchCutoffTPS, in transactions per second, keeps the search from trying high loads, which take minutes to
	// simulate. It applies only if the scenario asks for a specific number of devices, n. The search then tries at most
	// max(2n, m) devices, where m devices generate this rate.
	searchCutoffTPS = 1600
	// maxBracketRatio is the precision of the search for the limit. The search ends once a number of devices that fails
	// is at most maxBracketRatio times a number that passes.
	maxBracketRatio = 1.1
	// capacityFraction is the safety factor for the reported capacity. It multiplies the number of devices at which
	// trials begin to fail. It is below 1 because the load at which a channel becomes congested depends on the seed.
	capacityFraction = 0.9
)

// Runner runs a resolved scenario. It is called concurrently.
type Runner func(context.Context, *scenario.Scenario) (*result.Result, error)

// Start returns the number of devices at which the search begins.
func (x *Site) Start() int {
	if rate := x.base.Workload.Rate; rate > 0 {
		return x.devicesFor(float64(max(rate.PerSecond(), 1)))
	}
	return x.devicesFor(siteStartTPS)
}

// Search finds the number of devices at which trials begin to fail. It reduces that number by a safety margin, and
// confirms the result with two other seeds. Found.At is one of these confirmations. If Found.Above is nil, the site may
// serve more devices. Trials always run in pairs, so the result does not depend on the number of cores.
func (x *Site) Search(ctx context.Context, run Runner, onProbe func(*Probe)) (*Found, error) {
	s := &siteSearch{Site: x, run: run, onProbe: onProbe}
	if x.Asked > 0 {
		if _, err := s.runTrials(ctx, 0, x.Asked); err != nil {
			return nil, err
		}
		s.found.Asked = s.found.Probes[0]
	}
	limit, err := s.findLimit(ctx)
	if err != nil {
		return nil, err
	}
	if asked := s.found.Asked; asked != nil && asked.Failure != "" {
		limit = min(limit, float64(x.Asked))
	} else {
		limit = max(limit, float64(x.Asked))
	}
	devices := floorToThreeDigits(max(capacityFraction*limit, min(limit, 1)))
	for step := capacityFraction; devices > 0 && x.Check(devices) == nil; step *= step {
		passed, err := s.runTrials(ctx, 1, devices, devices)
		if err != nil {
			return nil, err
		}
		if passed == 2 {
			s.found.At = s.found.Probes[len(s.found.Probes)-1]
			s.found.CapacityTPS = s.found.At.RateTPS
			break
		}
		devices = floorToThreeDigits(step * float64(devices))
	}
	return &s.found, nil
}

type siteSearch struct {
	*Site
	run     Runner
	onProbe func(*Probe)
	found   Found
}

// findLimit estimates the number of devices at which trials begin to fail, by narrowing the interval between a passing
// and a failing number. It returns 0 if even one transaction per second fails.
func (s *siteSearch) findLimit(ctx context.Context) (float64, error) {
	lowest, highest := s.devicesFor(1), maxDevices
	if s.Asked > 0 {
		highest = min(max(2*s.Asked, s.devicesFor(searchCutoffTPS)), maxDevices)
	}
	var passes, fails int
	for next := []int{s.Start(), min(2*s.Start(), maxDevices)}; ; {
		next = slices.Compact(next)
		passed, err := s.runTrials(ctx, 0, next...)
		if err != nil {
			return 0, err
		}
		if passed > 0 {
			passes = next[passed-1]
		}
		if passed < len(next) {
			fails = next[passed]
		}
		switch low, high := float64(passes), float64(fails); {
		case fails == 0 && passes >= highest, passes == 0 && fails <= lowest, fails == passes+1:
			return low, nil
		case fails == 0:
			next = []int{min(2*passes, maxDevices), min(4*passes, maxDevices)}
		case passes == 0:
			next = []int{max(fails/4, lowest), max(fails/2, lowest)}
		case high <= maxBracketRatio*low:
			return math.Sqrt(low * high), nil
		default:
			third := math.Cbrt(high / low)
			next = []int{max(floorToThreeDigits(low*third), passes+1), max(floorToThreeDigits(high/third), passes+1)}
		}
	}
}

// floorToThreeDigits keeps three significant digits.
func floorToThreeDigits(devices float64) int {
	n, unit := int(devices), 1
	for n/unit >= 1000 {
		unit *= 10
	}
	return n / unit * unit
}

// runTrials runs trials in parallel, each with a seed that is seedStep higher than the previous trial's seed. It
// returns how many trials pass before the first failure, and cancels the trials after that failure.
func (s *siteSearch) runTrials(ctx context.Context, seedStep int64, devices ...int) (passed int, err error) {
	type outcome struct {
		probe *Probe
		err   error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make([]chan outcome, len(devices))
	for i, n := range devices {
		outcomes[i] = make(chan outcome, 1)
		running.Go(func() {
			p, err := s.Try(ctx, s.run, n, (s.base.Seed+int64(i+1)*seedStep)&math.MaxInt64)
			outcomes[i] <- outcome{p, err}
		})
	}
	for i := range devices {
		o := <-outcomes[i]
		if o.err != nil {
			return 0, o.err
		}
		s.found.Probes = append(s.found.Probes, o.probe)
		if s.onProbe(o.probe); o.probe.Failure != "" {
			if s.found.Above == nil || o.probe.Devices < s.found.Above.Devices {
				s.found.Above = o.probe
			}
			return i, nil
		}
	}
	return len(devices), nil
}

// Try runs one trial.
func (x *Site) Try(ctx context.Context, run Runner, devices int, seed int64) (*Probe, error) {
	s, err := x.At(devices, seed)
	if err != nil {
		return nil, err
	}
	p := &Probe{
		Devices: devices, Seed: seed, ClientHosts: s.ClientHosts, RateTPS: int64(x.Rate(devices)),
		DurationS: result.Seconds(s.Window.Measure), GoodputTPS: result.None,
	}
	const none = result.None
	p.LatencyMS = result.Latency{Mean: none, P50: none, P95: none, P99: none, P999: none, Max: none}
	ctx, cancel := x.withEarlyStop(ctx, devices)
	defer cancel(nil)
	r, err := run(ctx, s)
	if cause, ok := context.Cause(ctx).(overloadError); ok && errors.Is(err, context.Canceled) {
		p.Failure = string(cause)
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	p.Failure, p.GoodputTPS, p.OutageMS = x.Failure(r), r.GoodputTPS, r.LongestOutageMS
	p.Caveats = Caveats(r)
	if p.Recovery = r.Recovery; p.Recovery != nil {
		p.LatencyMS = p.Recovery.BeforeMS
	}
	return p, nil
}
