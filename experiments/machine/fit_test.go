// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// syntheticCost models a machine whose costs are linear in event counts. The counts differ from the ones that fit
// assumes.
func syntheticCost(p *profile.Profile, i int) cost {
	us := func(ps int64) float64 { return float64(ps) / 1e6 }
	flush := us(p.Send.Flush) + us(p.Recv.Flush)
	apply := 4 * us(p.Ops[protocols.OpApply].A)
	c := cost{clientCPUMicros: 2 + us(p.StepClient), latencyMicros: 100 + 2.2*us(p.Wake.Late(2e6))}
	switch i {
	case quorumReference:
		c.replicaCPUMicros = 4*us(p.Wake.Work) + 4*flush + apply
	case singleClientReference, lightLoadReference:
		c.replicaCPUMicros = 9*us(p.Wake.Work) + 19*flush + apply
	case manyClientsReference:
		c.replicaCPUMicros = 0.1*us(p.Wake.Work) + 0.4*flush + apply
	}
	return c
}

func sampleProfile() *profile.Profile {
	p := &profile.Profile{Wake: &profile.Wake{Work: 6e6, Rested: &profile.Cost{Table: [][2]int64{{0, 0}, {1000, 50e6}, {10000, 200e6}}}}}
	p.Send.Flush, p.Recv.Flush, p.Ops[protocols.OpApply].A = 2e6, 7e6, 2e5
	return p
}

// fit recovers the parameters from which the target costs were generated.
func TestFit(t *testing.T) {
	truth := sampleProfile()
	(&adjustments{wakeMicros: 18, flushMicros: 5, applyMicros: 2.5, clientMicros: 6, idleFactor: 1.6}).applyTo(truth, sampleProfile())
	var goal [numReferenceRuns]cost
	for i := range goal {
		goal[i] = syntheticCost(truth, i)
	}
	p := sampleProfile()
	require.NoError(t, fit(p, &goal, func(i int) (cost, error) { return syntheticCost(p, i), nil }))
	for i := range goal {
		got := syntheticCost(p, i)
		require.InEpsilon(t, goal[i].replicaCPUMicros, got.replicaCPUMicros, maxRelativeError, referenceRuns[i].name)
		require.InEpsilon(t, goal[i].clientCPUMicros, got.clientCPUMicros, maxRelativeError)
		require.InEpsilon(t, goal[i].latencyMicros, got.latencyMicros, maxRelativeError)
	}
	require.InEpsilon(t, truth.Wake.Work, p.Wake.Work, 0.1)
	require.InEpsilon(t, truth.Ops[protocols.OpApply].A, p.Ops[protocols.OpApply].A, 0.1)
}

// Targets below the cost of the primitives do not lead to negative costs.
func TestFitClampsCostsAtZero(t *testing.T) {
	p := sampleProfile()
	var goal [numReferenceRuns]cost
	for i := range goal {
		goal[i] = cost{replicaCPUMicros: 1, clientCPUMicros: 1, latencyMicros: 1}
	}
	require.NoError(t, fit(p, &goal, func(i int) (cost, error) { return syntheticCost(p, i), nil }))
	for _, price := range []int64{p.Wake.Work, p.Send.Flush, p.Recv.Flush, p.Ops[protocols.OpApply].A, p.StepClient, p.Wake.Late(2e6)} {
		require.GreaterOrEqual(t, price, int64(0))
	}
	broken := errors.New("no run")
	require.ErrorIs(t, fit(p, &goal, func(int) (cost, error) { return cost{}, broken }), broken)
}

func TestFitLedger(t *testing.T) {
	p := &profile.Profile{Ledger: profile.Ledger{Apply: 100_000}}
	require.NoError(t, fitLedger(p, cost{replicaCPUMicros: 300, clientCPUMicros: 25}, func() (cost, error) {
		return cost{replicaCPUMicros: 120 + 600*float64(p.Ledger.Apply)/1e6, clientCPUMicros: 10}, nil
	}))
	require.InDelta(t, 300_000, p.Ledger.Apply, 10)
	require.EqualValues(t, 15e6, p.Ledger.Client)
}
