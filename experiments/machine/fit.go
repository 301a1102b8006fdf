// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"math"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// The search stops when every relative error is below maxRelativeError, or after maxIterations.
const (
	maxRelativeError = 0.02
	maxIterations    = 16
)

// adjustments holds the parameters that fit searches for. idleFactor multiplies the measured wake-up latency of an idle
// core. The others are microseconds added to the measured costs.
type adjustments struct{ wakeMicros, flushMicros, applyMicros, clientMicros, idleFactor float64 }

// fit adjusts a profile until the simulated reference runs match the measured costs in goal, as closely as possible.
//
// Each parameter dominates one of these costs. In each iteration, every parameter is corrected by the remaining error
// of its cost, divided by the number of times that the parameter contributes to that cost. With one client, each of
// four replicas wakes once per Quorum request; for a PBFT request it wakes twice and makes eleven reads and writes. The
// steps are damped, because each parameter also affects the other costs.
func fit(p *profile.Profile, goal *[numReferenceRuns]cost, simulate func(reference int) (cost, error)) error {
	const replicas, damping = 4, 0.7
	before, x := *p, adjustments{idleFactor: 1}
	best, minError := x, math.Inf(1)
	for range maxIterations {
		x.applyTo(p, &before)
		var got [numReferenceRuns]cost
		for i := range got {
			var err error
			if got[i], err = simulate(i); err != nil {
				return err
			}
		}
		worst := 0.0
		for _, d := range [][2]float64{
			{got[quorumReference].replicaCPUMicros, goal[quorumReference].replicaCPUMicros},
			{got[singleClientReference].replicaCPUMicros, goal[singleClientReference].replicaCPUMicros},
			{got[manyClientsReference].replicaCPUMicros, goal[manyClientsReference].replicaCPUMicros},
			{got[manyClientsReference].clientCPUMicros, goal[manyClientsReference].clientCPUMicros},
			{got[lightLoadReference].latencyMicros, goal[lightLoadReference].latencyMicros},
		} {
			worst = max(worst, math.Abs(d[0]-d[1])/d[1])
		}
		if worst < minError {
			best, minError = x, worst
		}
		if worst < maxRelativeError {
			break
		}
		quorumResidual, singleResidual := goal[quorumReference].replicaCPUMicros-got[quorumReference].replicaCPUMicros, goal[singleClientReference].replicaCPUMicros-got[singleClientReference].replicaCPUMicros
		flush := (singleResidual - 2*quorumResidual) / (replicas * 7)
		x.flushMicros += damping * flush
		x.wakeMicros += damping * (quorumResidual/replicas - 2*flush)
		x.applyMicros += damping * (goal[manyClientsReference].replicaCPUMicros - got[manyClientsReference].replicaCPUMicros) / replicas
		x.clientMicros += damping * (goal[manyClientsReference].clientCPUMicros - got[manyClientsReference].clientCPUMicros)
		if late := float64(before.Wake.Late(2_000_000)) / 1e6; late > 0 {
			x.idleFactor = max(x.idleFactor+damping*(goal[lightLoadReference].latencyMicros-got[lightLoadReference].latencyMicros)/(3*late), 0)
		}
	}
	best.applyTo(p, &before)
	return nil
}

// applyTo adds the adjustments to the costs of the original profile (the parameter "before"), and stores the sums in p.
// Negative costs are clamped to zero.
func (x *adjustments) applyTo(p, before *profile.Profile) {
	adjusted := func(ps int64, us float64) int64 { return max(ps+int64(us*1e6), 0) }
	wake := *before.Wake
	wake.Work = adjusted(wake.Work, x.wakeMicros)
	if r := wake.Rested; r != nil {
		wake.Rested = &profile.Cost{Table: make([][2]int64, len(r.Table))}
		for i, row := range r.Table {
			wake.Rested.Table[i] = [2]int64{row[0], int64(float64(row[1]) * x.idleFactor)}
		}
	}
	p.Wake = &wake
	p.Send.Flush, p.Recv.Flush = adjusted(before.Send.Flush, x.flushMicros), adjusted(before.Recv.Flush, x.flushMicros)
	p.Ops[protocols.OpApply].A = adjusted(before.Ops[protocols.OpApply].A, x.applyMicros)
	p.StepClient = adjusted(before.StepClient, x.clientMicros)
}
