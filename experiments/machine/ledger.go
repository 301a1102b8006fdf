// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
)

// marketOverrides holds the overrides of the reference run for the costs of the ledger. Its windows are longer than in
// the other reference runs, so that they include several computations of the state root.
const marketOverrides = "workload.app=market protocol=pbft clients=512 window.measure=2s "

// measureLedger calibrates the ledger's CPU costs in p. The other costs of p must already be calibrated.
func measureLedger(ctx context.Context, c *scenario.Catalog, p *profile.Profile, rounds int, runs deploy.RunOptions) error {
	samples := make([]cost, rounds)
	for i := range samples {
		var err error
		if samples[i], err = runReal(ctx, c, marketOverrides+"window.warmup=1s", runs); err != nil {
			return err
		}
	}
	p.Measurements = append(p.Measurements, newMeasurement("PBFT, marketplace", samples))
	return fitLedger(p, median(samples), func() (cost, error) { return simulate(ctx, c, p, marketOverrides) })
}

// fitLedger sets the ledger's CPU costs in p so that the simulation matches goal. Two simulations suffice, because the
// CPU time is linear in these costs.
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
	if slope := with.replicaCPUMicros - without.replicaCPUMicros; slope > 0 {
		p.Ledger.Apply = max(int64(float64(estimate)*(goal.replicaCPUMicros-without.replicaCPUMicros)/slope), 1)
	}
	p.Ledger.Client = max(int64((goal.clientCPUMicros-with.clientCPUMicros)*1e6), 0)
	return nil
}
