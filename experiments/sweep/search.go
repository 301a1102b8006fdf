// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// search finds the load at which cell c saturates. It returns the state of the search and a description of that load.
// The callback "record" runs one probe (a cell at one load), or looks up the probe's stored result. A probe that was
// stopped at the CPU limit does not prove an overload, so it leaves the search undecided.
func search(c *suite.Cell, record func(*suite.Cell) (*store.Record, error)) (result.State, string, error) {
	var stopped string
	state, text, err := searchKnee(c, func(probe *suite.Cell) (*store.Record, error) {
		r, err := record(probe)
		if r.Stopped() {
			stopped = "the probe with " + describeProbeLoad(c, probe) + " was " + r.Manifest.Reason
			return nil, simwatch.ErrLimit
		}
		return r, err
	})
	if stopped != "" {
		return result.UndecidedState, stopped, nil
	}
	return state, text, err
}

// describeProbeLoad describes the load of a probe of the search c.
func describeProbeLoad(c, probe *suite.Cell) string {
	if c.SearchesClients() {
		return fmt.Sprint(probe.Scenario.Clients, " clients")
	}
	return probe.Scenario.Workload.Rate.String()
}

func searchKnee(c *suite.Cell, record func(*suite.Cell) (*store.Record, error)) (result.State, string, error) {
	measure := func(probe *suite.Cell, err error) (*store.Record, error) {
		if err != nil {
			return nil, err
		}
		return record(probe)
	}
	if !c.SearchesClients() {
		knee, err := Search(*c.Auto, func(rate strict.Rate) (bool, error) {
			r, err := measure(c.At(rate))
			return err == nil && r.Result != nil && stats.Overload(r.Result, *c.Auto) == "", err
		})
		if knee == 0 {
			return result.NoProgress, fmt.Sprintf("no rate down to 1/s keeps %s at or below %s", c.Auto.Metric, c.Auto.Cap), err
		}
		return result.OK, "knee at " + knee.String(), err
	}
	minimum := c.Scenario.Window
	found, err := searchAndConfirmPeak(func(clients int, expected result.Fixed, confirm bool) (result.Fixed, bool, error) {
		w := minimum
		if confirm {
			w.Measure *= peakWindowFactor + 1
		}
		if load := &c.Scenario.Workload; expected > 0 && load.Think == 0 {
			// Size the window for the latency that Little's law predicts. This avoids runs whose window turns out to be too
			// short.
			w = steady.Cover(w, time.Duration(clients*load.Outstanding)*(1e6*time.Second/time.Duration(expected)))
		}
		r, err := measure(c.WithClients(clients, w))
		if err != nil || r.State() != result.OK {
			return 0, false, err
		}
		short := w.Precision > 0 && strict.Duration(r.Result.DurationS) < peakWindowFactor*minimum.Measure
		return r.Result.GoodputTPS, short, nil
	})
	switch {
	case err != nil:
		return result.Failed, "", err
	case found.peakClientCount == 0:
		return result.UndecidedState, "no load gave a steady and valid measurement", nil
	case !found.reachedPlateau:
		return result.OK, fmt.Sprintf("still rising at %d clients; no heavier load could be measured",
			found.peakClientCount), nil
	}
	return result.OK, fmt.Sprintf("peak at %d clients", found.peakClientCount), nil
}

// failedFromOverload reports whether a probe failed only because its load was too high, which is expected in a search:
// the measurement is invalid or unsteady, or all answers came after the window.
func failedFromOverload(r *store.Record) bool {
	if r.Result != nil && loadcheck.Failure(r.Result) != "" { // a failed self-check is an error at any load
		return false
	}
	state := r.State()
	return state == result.Invalid || r.Result != nil && r.Result.Safety.Liveness != result.Fail &&
		(r.Result.Steady.Undecided || state == result.NoProgress && r.Result.Committed == 0 && r.Result.Safety.Liveness == result.Pass)
}

// onePerSecond is a rate of one request per second.
const onePerSecond = strict.Rate(1_000_000)

// Search finds the knee: the highest rate for which probe returns true, to within a.Precision. It probes only whole
// numbers of requests per second. The rates depend only on earlier probe results, so replaying a search from recorded
// probes visits the same rates. It returns 0 if even 1/s is too high.
func Search(a suite.Auto, probe func(strict.Rate) (bool, error)) (strict.Rate, error) {
	roundDown := func(r strict.Rate) strict.Rate { return max(r/onePerSecond*onePerSecond, onePerSecond) }
	lo, hi := strict.Rate(0), strict.Rate(0)
	at := roundDown(a.From)
	for {
		ok, err := probe(at)
		if err != nil {
			return 0, err
		}
		if !ok {
			hi = at
			break
		}
		lo = at
		if at >= roundDown(a.To) {
			return lo, nil
		}
		at = min(2*at, roundDown(a.To))
	}
	for lo == 0 {
		if hi == onePerSecond {
			return 0, nil
		}
		at := roundDown(hi / 2)
		ok, err := probe(at)
		if err != nil {
			return 0, err
		}
		if ok {
			lo = at
		} else {
			hi = at
		}
	}
	for {
		gap := hi - lo
		// Stop once gap/lo <= precision. This form avoids overflow, as rates are below 2^50.
		if gap <= onePerSecond || gap/1000*1000 <= lo/1_000_000*strict.Rate(a.Precision) {
			return lo, nil
		}
		mid := roundDown(lo + gap/2)
		ok, err := probe(mid)
		if err != nil {
			return 0, err
		}
		if ok {
			lo = mid
		} else {
			hi = mid
		}
	}
}
