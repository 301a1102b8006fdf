// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
)

// market is the reference run for the costs of the ledger. Its windows are longer than the others, to include several
// state roots.
const market = "workload.app=market protocol=pbft clients=512 window.measure=2s "

// measureLedger fits the costs of the ledger in a profile whose other costs are fitted.
func measureLedger(ctx context.Context, c *scenario.Catalog, p *profile.Profile, rounds int, runs deploy.RunOptions) error {
	samples := make([]cost, rounds)
	for i := range samples {
		var err error
		if samples[i], err = runReal(ctx, c, market+"window.warmup=1s", runs); err != nil {
			return err
		}
	}
	p.Measurements = append(p.Measurements, measurement("PBFT, marketplace", samples))
	return fitLedger(p, median(samples), func() (cost, error) { return simulate(ctx, c, p, market) })
}

// fitLedger solves for the ledger's costs from two simulations: CPU time is linear in them.
func fitLedger(p *profile.Profile, goal cost, simulate func() (cost, error)) error {
	p.Ledger = p.Derived().Ledger
	estimate := p.Ledger.Apply
	with, err := simulate()
	if err != nil {
		return err
	}
	p.Ledger.Apply = 1 // a value of 0 would be replaced by the derived estimate
	without, err := simulate()
	if err != nil {
		return err
	}
	if slope := with.replicas - without.replicas; slope > 0 {
		p.Ledger.Apply = max(int64(float64(estimate)*(goal.replicas-without.replicas)/slope), 1)
	}
	p.Ledger.Client = max(int64((goal.client-with.client)*1e6), 0)
	return nil
}
