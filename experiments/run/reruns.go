// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// A resource counts as the bottleneck only if doubling it raises the goodput by at least the factor
// minBottleneckSpeedup (1.25).
const minBottleneckSpeedup = result.Fixed(1_250_000)

// confirmBottleneck repeats a finished run once per resource, with that resource doubled. It does so only if the
// scenario requests such reruns.
func (x *run) confirmBottleneck(ctx context.Context, c *scenario.Catalog, r *result.Result) error {
	if !needsReruns(x.s, r) {
		return nil
	}
	return compareReruns(ctx, r, x.resourceDoublings(), func(d resourceDoubling, following int) (*result.Outcome, error) {
		return d.run(ctx, c, *x.s, following)
	})
}

func needsReruns(s *scenario.Scenario, r *result.Result) bool {
	return s.Explain == scenario.ExplainBottleneck && r.GoodputTPS != 0 && loadcheck.Failure(r) == ""
}

// compareReruns simulates each doubling, and sets r.Bottleneck. The parameter "following" is the number of reruns that
// remain after the current one.
func compareReruns(
	ctx context.Context, r *result.Result, doublings []resourceDoubling,
	simulate func(d resourceDoubling, following int) (*result.Outcome, error),
) error {
	b := new(result.Bottleneck)
	for i, d := range doublings {
		rerun := result.Rerun{Resource: d.resource, Change: d.description, MeanLatencyMS: result.None}
		doubled, err := usableResult(simulate(d, len(doublings)-1-i))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			rerun.Error = err.Error()
		default:
			rerun.GoodputTPS, rerun.MeanLatencyMS = doubled.GoodputTPS, doubled.LatencyMS.Mean
			rerun.GoodputRatio = result.FixedRatio(int64(doubled.GoodputTPS), int64(r.GoodputTPS))
		}
		b.Reruns = append(b.Reruns, rerun)
	}
	slices.SortStableFunc(b.Reruns, func(p, q result.Rerun) int { return cmp.Compare(q.GoodputTPS, p.GoodputTPS) })
	// Doubling the channel speeds up the slow radios too. If replacing those alone suffices, they are the better answer.
	i := slices.IndexFunc(b.Reruns, func(p result.Rerun) bool { return p.Resource == display.SlowRadio })
	if i > 0 && b.Reruns[0].Resource == "channel" && b.Reruns[i].GoodputRatio >= minBottleneckSpeedup {
		radio := b.Reruns[i]
		b.Reruns = slices.Insert(slices.Delete(b.Reruns, i, i+1), 0, radio)
	}
	if best := b.Reruns[0]; best.GoodputRatio >= minBottleneckSpeedup {
		b.Resource = best.Resource
	}
	r.Bottleneck = b
	return nil
}

// newRun returns the run of a copy of a scenario with the resource doubled, over the same window.
func (d resourceDoubling) newRun(c *scenario.Catalog, s scenario.Scenario, following int) (*run, error) {
	if d.changeScenario != nil {
		if err := d.changeScenario(c, &s); err != nil {
			return nil, err
		}
	}
	s.Explain, s.Trace, s.Checks.Linearizability = "", scenario.Default().Trace, false
	x := newRun(&s, Options{})
	x.changeHardware, x.watchedRun.Following = d.changeHardware, following
	x.portalWindows.Doubled = d.resource == display.PortalWindow
	return x, nil
}

// run simulates the rerun of a single cluster.
func (d resourceDoubling) run(
	ctx context.Context, c *scenario.Catalog, s scenario.Scenario, following int,
) (*result.Outcome, error) {
	x, err := d.newRun(c, s, following)
	if err != nil {
		return nil, err
	}
	if err := x.build(c); err != nil {
		return nil, err
	}
	return x.runWithWatcher(ctx)
}

// usableResult returns the result of a rerun, or the reason why its goodput cannot be compared.
func usableResult(out *result.Outcome, err error) (*result.Result, error) {
	if err != nil {
		return nil, err
	}
	if state, reason := out.Result.Judge(); state == result.Violated {
		return nil, errors.New(reason)
	}
	if reason := loadcheck.Failure(out.Result); reason != "" {
		return nil, errors.New(reason)
	}
	return out.Result, nil
}
