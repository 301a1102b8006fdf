// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"math"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/internal/tally"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

const (
	// maxHeldSamples bounds the samples that a run holds back while its window may still move, to about 50 MB. A run
	// that reaches the bound keeps its window, and is restarted if that window is not steady.
	maxHeldSamples = 1 << 20
	// reviewInterval is the time between two checks whether all requests of a window have ended.
	reviewInterval = 100 * time.Millisecond
	// reviewLead is how far ahead of the simulation a load is ended or a window is begun. A handler that has already
	// run may have reported events a little later than the simulation's time.
	reviewLead = 10 * time.Millisecond
)

// simAdaptive simulates a scenario whose measurement window is found in several attempts. The attempts run without the
// callbacks in opt and without the scenario key "explain". If either is set, the last attempt is repeated with them.
func simAdaptive(ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options) (*result.Outcome, error) {
	plain := *s
	plain.Explain = ""
	var last scenario.Window
	found, err := steady.RunWithPlan(c, &plain, func(fixed *scenario.Scenario, p *steady.Plan) (*result.Outcome, error) {
		x := newRun(fixed, Options{Mode: opt.Mode, Streams: opt.Streams})
		if p.CanContinue() {
			x.adaptive = &adaptiveWindow{plan: p}
		}
		out, err := x.buildAndSimulate(ctx, c)
		last = x.s.Window
		return out, err
	})
	if err != nil || s.Explain == "" && opt.Sink == nil && opt.Ready == nil && opt.Inspect == nil {
		return found, err
	}
	fixed, err := s.WithWindow(c, last)
	if err != nil {
		return nil, err
	}
	out, err := Sim(ctx, c, fixed, opt)
	if err != nil {
		return nil, err
	}
	r := out.Result
	r.Cell, r.ConfigHash, r.Steady = s.ID(), s.Hash(), found.Result.Steady
	r.Warnings = found.Result.Warnings
	return out, nil
}

// adaptiveWindow is the state of a run that continues with a later window if its current window is not steady.
type adaptiveWindow struct {
	plan *steady.Plan
	// samples are held back because a recorder needs its window in advance.
	samples []protocols.Sample
	// standbyStart is a time within the current window from which the next window can be measured, or tally.Never.
	// standbyCounters holds the counters at that time, once it has passed.
	standbyStart    protocols.Time
	standbyCounters []counters
}

// record passes a sample to the recorder, or holds it back until the window is final.
func (x *run) record(sample protocols.Sample) {
	if a := x.adaptive; a != nil && len(a.samples) < maxHeldSamples {
		a.samples = append(a.samples, sample)
		return
	}
	x.releaseSamples()
	x.recorder.Add(sample)
}

// releaseSamples records the samples that were held back. The measured window cannot move afterwards.
func (x *run) releaseSamples() {
	if x.adaptive == nil {
		return
	}
	for _, sample := range x.adaptive.samples {
		x.recorder.Add(sample)
	}
	x.adaptive = nil
}

// findWindow simulates with an endless load, and moves the window until the plan accepts it. It then sets the end of
// the load. The run is afterwards in the same state as a run that had the final window from the start.
func (x *run) findWindow(ctx context.Context) error {
	if x.adaptive == nil {
		return nil
	}
	plan := x.adaptive.plan
	x.setLoadEnd(0)
	x.moveMeters()
	for {
		complete, err := x.awaitRequestsOfWindow(ctx)
		if err != nil {
			return err
		}
		soon := time.Duration(x.Sim.Now()) + reviewLead
		var next *scenario.Scenario
		if complete {
			if next, err = x.reviewWindow(soon); err != nil {
				return err
			}
		}
		if next == nil {
			x.releaseSamples()
			if x.s, err = plan.EndLoad(soon); err != nil {
				return err
			}
			x.setLoadEnd(x.s.Window.Total())
			return nil
		}
		if err := x.moveWindow(next); err != nil {
			return err
		}
	}
}

// awaitRequestsOfWindow simulates the window and its cool-down, and continues until all requests that began before the
// end of the window have ended. It returns false if the run has stopped, the window has become final, or the wait has
// doubled the length of the run.
func (x *run) awaitRequestsOfWindow(ctx context.Context) (complete bool, err error) {
	w, a := x.s.Window, x.adaptive
	if a.standbyStart != tally.Never {
		if err := x.advance(ctx, a.standbyStart); err != nil {
			return false, err
		}
		a.standbyCounters = []counters{x.readCounters()}
	}
	at := w.Total() - reviewLead
	if at < w.End() {
		at += reviewInterval
	}
	for ; at < 2*w.Total()+reviewInterval; at += reviewInterval {
		if err := x.advance(ctx, protocols.Time(at)); err != nil || x.validityEvidence.Stopped || x.adaptive == nil {
			return false, err
		}
		if !x.validityEvidence.AwaitsRequestBefore(w.End()) {
			return true, nil
		}
	}
	return false, nil
}

// reviewWindow returns the scenario with the next window, or nil if the run should end with the current window.
func (x *run) reviewWindow(soon time.Duration) (*scenario.Scenario, error) {
	preview, err := x.newRecorder(nil)
	if err != nil {
		return nil, err
	}
	for _, sample := range x.adaptive.samples {
		if time.Duration(sample.Finished) >= x.s.Window.Start() {
			preview.Add(sample)
		}
	}
	return x.adaptive.plan.Continue(x.s, preview.Finish(), time.Duration(x.adaptive.standbyStart), soon)
}

// moveWindow makes the run measure the window of the given scenario instead.
func (x *run) moveWindow(s *scenario.Scenario) (err error) {
	x.s, x.windowCounters, x.watchedRun.Total = s, nil, s.Window.Total()
	if protocols.Time(s.Window.Start()) == x.adaptive.standbyStart {
		x.windowCounters = x.adaptive.standbyCounters
	}
	x.moveMeters()
	x.recorder, err = x.newRecorder(x.workload.App.Classes)
	return err
}

// moveMeters points the meters at the window of x.s. They also count from the start that the plan prefers for the next
// window, unless that time has passed.
func (x *run) moveMeters() {
	from, to := protocols.Time(x.s.Window.Start()), protocols.Time(x.s.Window.End())
	standby := protocols.Time(x.adaptive.plan.NextStart())
	if standby < x.Sim.Now().Add(reviewLead) {
		standby = tally.Never
	}
	x.adaptive.standbyStart = standby
	x.contentionMeter.MoveWindow(from, to, standby)
	x.arrivalOrder.MoveWindow(from, to, standby)
	if x.switches != nil {
		x.switches.spans.Move(from, to, standby)
	}
	for _, tap := range x.validityEvidence.Taps {
		tap.MoveWindow(from, to, standby)
	}
}

// setLoadEnd sets the end of the load, which must be a closed loop. If end is 0, the load is endless.
func (x *run) setLoadEnd(end time.Duration) {
	for _, l := range x.loads {
		l.Load.(*load.Closed).SetUntil(end)
	}
	if end == 0 {
		x.progress.loadEnd = math.MaxInt64
		return
	}
	x.progress.loadEnd, x.watchedRun.Total = protocols.Time(end), end
	x.checker.MoveDeadline(protocols.Time(end))
}
