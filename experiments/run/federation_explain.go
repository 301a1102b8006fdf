// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// explain adds the latency split of all sites, and the traffic of all ledgers, if the scenario sets the key "explain".
func (f *federationRun) explain(r *result.Result) {
	sites := &run{s: f.runs[1].s}
	for _, x := range f.runs[1:] {
		sites.addToCriticalPathSum(x.criticalPathSum)
	}
	r.LatencyBreakdownMS = sites.latencyBreakdown(r.LatencyMS)
	for _, x := range f.runs {
		for _, row := range x.trafficByMessageType(r.Committed, x.windowCounters[0], x.windowCounters[1]) {
			i := slices.IndexFunc(r.Traffic, func(sum result.Traffic) bool { return sum.Type == row.Type })
			if i < 0 {
				r.Traffic = append(r.Traffic, row)
				continue
			}
			r.Traffic[i].MsgsPerReq += row.MsgsPerReq
			r.Traffic[i].BytesPerReq += row.BytesPerReq
			r.Traffic[i].AirtimeMSPerReq += row.AirtimeMSPerReq
		}
	}
	slices.SortStableFunc(r.Traffic, byDescendingCost)
}

// federationReruns doubles one resource at a time, in all ledgers that have that resource.
type federationReruns struct {
	s        *scenario.Scenario
	byLedger [][]resourceDoubling
	distinct []resourceDoubling
}

func newFederationReruns(s *scenario.Scenario, runs []*run) *federationReruns {
	f := &federationReruns{s: s, byLedger: make([][]resourceDoubling, len(runs))}
	for i, x := range slices.Backward(runs) { // the hub comes last, so that a site describes the load
		f.byLedger[i] = x.resourceDoublings()
		for _, d := range f.byLedger[i] {
			if !slices.ContainsFunc(f.distinct, d.isSameChange) {
				f.distinct = append(f.distinct, d)
			}
		}
	}
	return f
}

func (d resourceDoubling) isSameChange(o resourceDoubling) bool {
	return d.resource == o.resource && (d.description == o.description || d.resource == clientsResource)
}

func (f *federationReruns) confirmBottleneck(ctx context.Context, c *scenario.Catalog, r *result.Result) error {
	return compareReruns(ctx, r, f.distinct, func(d resourceDoubling, following int) (*result.Outcome, error) {
		return f.simulate(ctx, c, d, following)
	})
}

func (f *federationReruns) simulate(
	ctx context.Context, c *scenario.Catalog, d resourceDoubling, following int,
) (*result.Outcome, error) {
	s := *f.s
	// The load is doubled in the federation's scenario, because the scenarios of the ledgers are derived from it.
	if d.resource == clientsResource {
		if err := d.changeScenario(c, &s); err != nil {
			return nil, err
		}
	}
	runs := make([]*run, len(f.byLedger))
	for i, list := range f.byLedger {
		var own resourceDoubling
		if k := slices.IndexFunc(list, d.isSameChange); k >= 0 {
			own = list[k]
		}
		if own.resource == clientsResource {
			own.changeScenario = nil
		}
		var err error
		if runs[i], err = own.newRun(c, *s.Ledgers()[i], following); err != nil {
			return nil, err
		}
	}
	return simLedgers(ctx, c, &s, runs)
}
