// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// tracedRun is a run to be recorded.
type tracedRun struct {
	title    string
	s        *scenario.Scenario
	catalog  *scenario.Catalog
	space    *explore.Space // set if the scenario runs as in edgebft check
	blackBox bool
}

// traceOutcome is the outcome of a traced run.
type traceOutcome struct {
	result      any   // for --json
	checkErr    error // nil if all invariants held
	violated    bool
	stalled     bool // if set, violationAt is the time at which progress stopped
	violationAt protocols.Time
}

// record runs the scenario and passes the records of a window to the sink, which may be nil.
func (t *tracedRun) record(ctx context.Context, sink netsim.TraceSink, from, to time.Duration) (traceOutcome, error) {
	if t.space == nil {
		out, err := run.Sim(ctx, t.catalog, t.s, run.Options{Sink: sink, SinkFrom: from, SinkTo: to})
		if err != nil {
			return traceOutcome{}, err
		}
		r := traceOutcome{result: out.Result, checkErr: resultError(t.s, out.Result)}
		if found := out.Result.Safety.Violations; len(found) > 0 {
			r.violated, r.violationAt = true, protocols.Time(found[0].AtS)
		}
		return r, nil
	}
	runner := explore.NewSimulator(t.catalog)
	runner.Harm, runner.Sink, runner.SinkFrom, runner.SinkTo = t.blackBox, sink, protocols.Time(from), protocols.Time(to)
	out, err := t.space.Run(runner, t.s)
	if err != nil {
		return traceOutcome{}, exit.Wrap(exit.Usage, err)
	}
	r := traceOutcome{result: out, violated: out.Verdict != explore.OK, stalled: out.Stalled > 0, violationAt: cmp.Or(out.Stalled, out.At)}
	if code := exitCodeOf(out.Verdict); code != exit.OK {
		r.checkErr = exit.Errorf(code, "%s", out.String())
	}
	return r, ctx.Err()
}
