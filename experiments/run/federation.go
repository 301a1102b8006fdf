// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// federationRun simulates a federation. Each ledger has its own run with its own checkers.
type federationRun struct {
	*fedsim.Federation
	s          *scenario.Scenario
	runs       []*run
	recorder   *result.Recorder // records the samples of all sites
	auditor    *audit.Auditor
	stopped    bool // a checker has stopped the run
	watchedRun simwatch.Run
	now        protocols.Time
}

// simFederation is like [Sim], but for a scenario with a federation of ledgers.
func simFederation(
	ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options,
) (*result.Outcome, error) {
	if opt.Sink != nil {
		return nil, exit.Errorf(exit.Usage, "a federation has no single trace; leave federation out to trace one site")
	}
	var runs []*run
	for _, l := range s.Ledgers() {
		runs = append(runs, newRun(l, opt))
	}
	out, err := simLedgers(ctx, c, s, runs)
	if err != nil || !needsReruns(s, out.Result) {
		return out, err
	}
	if err := newFederationReruns(s, runs).confirmBottleneck(ctx, c, out.Result); err != nil {
		return nil, err
	}
	return out, nil
}

// simLedgers builds and simulates the given runs, one for each ledger of s.
func simLedgers(ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, runs []*run) (*result.Outcome, error) {
	if s.Federation.OneCluster != "" {
		return simSingleClusterBaseline(ctx, c, s, runs[0])
	}
	f := &federationRun{Federation: fedsim.New(s), s: s, runs: runs}
	f.OneThread = simwatch.IsOneThread(ctx)
	if err := f.build(ctx, c); err != nil {
		return nil, err
	}
	hub := runs[0]
	if hub.opt.Ready != nil {
		hub.opt.Ready()
	}
	f.watchedRun = simwatch.Run{Started: time.Now(), Total: s.Window.Total(), Following: hub.watchedRun.Following}
	if hub.s.Explain == scenario.ExplainBottleneck {
		f.watchedRun.Following = len(newFederationReruns(s, runs).distinct)
	}
	defer func() {
		f.watchedRun.Done = true
		simwatch.From(ctx)(&f.watchedRun)
	}()
	if err := f.runToEnd(ctx); err != nil {
		return nil, err
	}
	out := f.outcome()
	state, _ := out.Result.Judge()
	f.watchedRun.Violated = state == result.Violated
	return out, nil
}

func (f *federationRun) build(ctx context.Context, c *scenario.Catalog) error {
	err := f.Parallel(func(i int) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		f.Ledgers[i].Scenario = f.runs[i].s // a rerun has its own copy
		f.runs[i].ledger = f.Ledgers[i]
		return f.runs[i].build(c)
	})
	if err != nil {
		return err
	}
	if f.recorder, err = f.runs[1].newRecorder(f.runs[1].workload.App.Classes); err != nil {
		return err
	}
	f.auditor = audit.New()
	for i, l := range f.Ledgers {
		books := f.auditor.Add(f.runs[i].workload.NewApplication().(*market.State))
		l.OnExecuted = func(app protocols.Application, tx, result []byte) { books.Record(app.(*market.State), tx, result) }
	}
	return f.Connect()
}

// runToEnd advances all ledgers in lockstep. After the load has ended, it continues until all requests and payments
// have completed, or until the liveness bound has passed.
func (f *federationRun) runToEnd(ctx context.Context) error {
	total := protocols.Time(f.s.Window.Total())
	gst := max(total, fedsim.Reconnected(f.s))
	for _, x := range f.runs {
		gst = max(gst, x.gst())
	}
	waits, stopped := func(x *run) bool { return x.openRequestCount() > 0 }, func(x *run) bool { return x.validityEvidence.Stopped }
	for f.now < total || slices.ContainsFunc(f.runs, waits) || !f.Settled() {
		// The liveness bound restarts whenever a payment completes, so that a long backlog can drain.
		if f.now >= max(gst, f.LastEnd()).Add(f.runs[0].maxRequestWait()) || f.stopped {
			break
		}
		// Report no progress in the first simulated second, so that run-time forecasts count the ledgers' startup as setup
		// time.
		if f.now >= protocols.Time(time.Second) {
			simwatch.From(ctx)(&f.watchedRun)
		}
		f.now = f.now.Add(fedsim.Step)
		if err := f.Parallel(func(i int) error { return f.runs[i].advance(ctx, f.now) }); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		f.Exchange(f.now)
		f.mergeSamples()
		f.stopped = f.auditor.Check() != nil || slices.ContainsFunc(f.runs, stopped)
	}
	return nil
}

// mergeSamples merges the sites' samples of the last step.
func (f *federationRun) mergeSamples() {
	var samples []protocols.Sample
	f.watchedRun.Now, f.watchedRun.Answered, f.watchedRun.TimedOut = time.Duration(f.now), 0, 0
	f.runs[0].samples = nil
	for _, x := range f.runs[1:] {
		samples, x.samples = append(samples, x.samples...), x.samples[:0]
		f.watchedRun.Answered += x.watchedRun.Answered
		f.watchedRun.TimedOut += x.watchedRun.TimedOut
	}
	slices.SortStableFunc(samples, func(a, b protocols.Sample) int { return cmp.Compare(a.Finished, b.Finished) })
	for _, s := range samples {
		f.recorder.Add(s)
	}
}

// simSingleClusterBaseline simulates the baseline that a federation is compared with: one cluster that serves all
// sites.
func simSingleClusterBaseline(
	ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, x *run,
) (*result.Outcome, error) {
	x.changeCrew = func(crew *assembly.Crew) { crew.Device = fedsim.LocalDevices(x.s, x.workload.Gateways) }
	x.reconnectedAt = fedsim.Reconnected(s)
	if err := x.build(c); err != nil {
		return nil, err
	}
	if err := fedsim.CutUplinks(s, x.Assembly); err != nil {
		return nil, err
	}
	out, err := x.simulate(ctx)
	if err != nil {
		return nil, err
	}
	r := out.Result
	r.Federation = &result.Federation{
		Sites: s.Federation.Sites, Validators: r.N, Hub: r.Protocol,
		UplinkBytesPerReq: result.FixedRatio(x.uplinkBytes(), r.Committed),
	}
	r.Cell, r.ConfigHash, r.Placement, r.Uplinks = s.ID(), s.Hash(), nil, nil
	// Drop warnings that assume a fault-free run. This run was not fault-free: it had uplink outages, although its
	// scenario does not list them as faults.
	if x.reconnectedAt > 0 {
		r.Warnings = slices.DeleteFunc(r.Warnings, func(w string) bool { return strings.Contains(w, "without a fault") })
	}
	return out, nil
}
