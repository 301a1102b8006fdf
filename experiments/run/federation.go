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
	"github.com/edgebft/edgebft/internal/federation/audit"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// federationRun has one run for each ledger, with all its checkers.
type federationRun struct {
	*fedsim.Federation
	s        *scenario.Scenario
	runs     []*run
	recorder *result.Recorder // records the samples of all sites
	auditor  *audit.Auditor
	stopped  bool // a checker has stopped the run
	watched  simwatch.Run
	now      protocols.Time
}

// simFederation is Sim for a scenario with a federation.
func simFederation(
	ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options,
) (*result.Outcome, error) {
	if opt.Sink != nil {
		return nil, exit.Errorf(exit.Usage, "a federation has no single trace; leave federation out to trace one site")
	}
	if s.Federation.OneCluster != "" {
		return simOneCluster(ctx, c, s, opt)
	}
	f := &federationRun{Federation: fedsim.New(s), s: s, runs: make([]*run, len(s.Ledgers()))}
	f.OneThread = simwatch.IsOneThread(ctx)
	if err := f.build(ctx, c, opt); err != nil {
		return nil, err
	}
	if opt.Ready != nil {
		opt.Ready()
	}
	f.watched = simwatch.Run{Started: time.Now(), Total: s.Window.Total()}
	defer func() {
		f.watched.Done = true
		simwatch.From(ctx)(&f.watched)
	}()
	if err := f.play(ctx); err != nil {
		return nil, err
	}
	out := f.outcome()
	state, _ := out.Result.Judge()
	f.watched.Violated = state == result.Violated
	return out, nil
}

func (f *federationRun) build(ctx context.Context, c *scenario.Catalog, opt Options) error {
	err := f.Parallel(func(i int) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		f.runs[i] = newRun(f.Ledgers[i].Scenario, opt)
		f.runs[i].ledger = f.Ledgers[i]
		return f.runs[i].build(c)
	})
	if err != nil {
		return err
	}
	if f.recorder, err = f.runs[1].newRecorder(f.runs[1].load.App.Classes); err != nil {
		return err
	}
	f.auditor = audit.New()
	for i, l := range f.Ledgers {
		books := f.auditor.Add(f.runs[i].load.NewApplication().(*market.State))
		l.OnExecuted = func(app protocols.Application, tx, result []byte) { books.Record(app.(*market.State), tx, result) }
	}
	return f.Connect()
}

// play continues after the load until all requests and payments have ended, or the liveness bound has passed.
func (f *federationRun) play(ctx context.Context) error {
	total := protocols.Time(f.s.Window.Total())
	gst := max(total, fedsim.Reconnected(f.s))
	for _, x := range f.runs {
		gst = max(gst, x.gst())
	}
	waits, stopped := func(x *run) bool { return x.openRequestCount() > 0 }, func(x *run) bool { return x.evidence.Stopped }
	for f.now < total || slices.ContainsFunc(f.runs, waits) || !f.Settled() {
		// A long backlog may take longer than the bound, as long as payments keep ending.
		if f.now >= max(gst, f.LastEnd()).Add(f.runs[0].maxRequestWait()) || f.stopped {
			break
		}
		if f.now >= protocols.Time(time.Second) { // forecasts must count the start of the ledgers as setup
			simwatch.From(ctx)(&f.watched)
		}
		f.now = f.now.Add(fedsim.Step)
		if err := f.Parallel(func(i int) error { return f.runs[i].advance(ctx, f.now) }); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		f.Exchange(f.now)
		f.record()
		f.stopped = f.auditor.Check() != nil || slices.ContainsFunc(f.runs, stopped)
	}
	return nil
}

// record merges the sites' samples of the last step.
func (f *federationRun) record() {
	var samples []protocols.Sample
	f.watched.Now, f.watched.Answered, f.watched.TimedOut = time.Duration(f.now), 0, 0
	f.runs[0].samples = nil
	for _, x := range f.runs[1:] {
		samples, x.samples = append(samples, x.samples...), x.samples[:0]
		f.watched.Answered += x.watched.Answered
		f.watched.TimedOut += x.watched.TimedOut
	}
	slices.SortStableFunc(samples, func(a, b protocols.Sample) int { return cmp.Compare(a.Finished, b.Finished) })
	for _, s := range samples {
		f.recorder.Add(s)
	}
}

// simOneCluster runs the baseline of a federation.
func simOneCluster(
	ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options,
) (*result.Outcome, error) {
	x := newRun(s.Ledgers()[0], opt)
	x.amendCrew = func(crew *assembly.Crew) { crew.Device = fedsim.LocalDevices(x.s, x.load.Gateways) }
	x.reconnected = fedsim.Reconnected(s)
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
	r.Cell, r.ConfigHash, r.Topology, r.Costs, r.Placement, r.Uplinks = s.ID(), s.Hash(), s.Topology, s.Costs, nil, nil
	if x.reconnected > 0 { // the cluster's own scenario does not list the outages
		r.Warnings = slices.DeleteFunc(r.Warnings, func(w string) bool { return strings.Contains(w, "without a fault") })
	}
	return out, nil
}
