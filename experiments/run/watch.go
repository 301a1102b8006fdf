// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// runWithWatcher is like runToEnd, but also reports progress to the watcher stored in ctx.
func (x *run) runWithWatcher(ctx context.Context) (*result.Outcome, error) {
	report, r := simwatch.From(ctx), &x.watchedRun
	r.Started, r.Total = time.Now(), x.s.Window.Total()
	if x.s.Explain == scenario.ExplainBottleneck {
		r.Following = len(x.resourceDoublings())
	}
	report(r)
	x.Sim.OnPoll(func(now protocols.Time) error {
		r.Now = time.Duration(now)
		report(r)
		return ctx.Err()
	})
	out, err := x.runToEnd(ctx)
	x.Sim.OnPoll(nil)
	if r.Done = true; err == nil {
		state, _ := out.Result.Judge()
		r.Violated = state == result.Violated
	}
	report(r)
	return out, err
}
