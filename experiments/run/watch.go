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

// playWatched is play with reports to the watcher of ctx.
func (x *run) playWatched(ctx context.Context) (*result.Outcome, error) {
	report, r := simwatch.From(ctx), &x.watched
	r.Started, r.Total = time.Now(), x.s.Window.Total()
	if x.s.Explain == scenario.ExplainBottleneck {
		r.Following = len(x.doublings())
	}
	report(r)
	x.Sim.OnPoll(func(now protocols.Time) error {
		r.Now = time.Duration(now)
		report(r)
		return ctx.Err()
	})
	out, err := x.play(ctx)
	x.Sim.OnPoll(nil)
	if r.Done = true; err == nil {
		state, _ := out.Result.Judge()
		r.Violated = state == result.Violated
	}
	report(r)
	return out, err
}
