// SPDX-License-Identifier: Apache-2.0

// Package forecast estimates the CPU time of simulated cells on this machine.
//
// It simulates the beginning of a few cells (pilots) and extrapolates, so it needs no knowledge of a protocol. Every
// other cell is scaled from the most similar pilot by [run.Estimate]. No result depends on a forecast.
package forecast

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

const (
	// These constants limit the CPU time of all pilot runs together. Once that time exceeds pilotBudgetShare of the total
	// estimate, only cells that resemble no earlier pilot get a pilot run. Without those runs, an expensive protocol
	// could be estimated from a cheap protocol. No pilot run starts after maxTotalPilotCPU.
	pilotBudgetShare, maxTotalPilotCPU = 0.04, 4 * time.Second
	// dissimilarDistance is the distance between cells of different protocols.
	dissimilarDistance = 2
	// The lengths of adaptive windows and searches depend on their results, so the forecast uses typical values. An
	// adaptive window costs adaptiveCostFactor times its first attempt, and a search costs searchCostFactor times one
	// probe.
	adaptiveCostFactor, searchCostFactor = 3, 12
	// typicalSearchClients is the number of clients in the single run from which the cost of a load search is estimated.
	typicalSearchClients = 256
)

// Cell is the forecast for one cell.
type Cell struct {
	*suite.Cell
	// Limit is the CPU time at which a run is stopped; 0 is unlimited.
	Limit time.Duration
	// CPU is the estimate that Fill sets. Limited reports whether it was capped at Limit.
	CPU     time.Duration
	Limited bool
	// Unanswered reports that the pilot ended before its first response. The estimate then lacks the cost of executing
	// requests, and may be far too low.
	Unanswered bool

	typicalScenario *scenario.Scenario // see typicalScenarioOf
	work            float64
	pilotDistance   float64 // see distance; measured to the most similar cell that had a pilot run
}

// Fill sets the estimate of each cell and returns the total CPU time. The total is 0 if no pilot could run.
func Fill(ctx context.Context, catalog *scenario.Catalog, cells []Cell) time.Duration {
	return fill(ctx, catalog, cells, func(s *scenario.Scenario) pilot { return runPilot(ctx, catalog, s) })
}

func fill(
	ctx context.Context, catalog *scenario.Catalog, cells []Cell, measure func(*scenario.Scenario) pilot,
) (total time.Duration) {
	for i := range cells {
		c := &cells[i]
		c.typicalScenario, c.pilotDistance = typicalScenarioOf(catalog, c.Cell), math.MaxFloat32
		c.work, _ = run.Estimate(c.typicalScenario)
	}
	for spent := time.Duration(0); ctx.Err() == nil && spent < maxTotalPilotCPU; {
		next := leastCertainCell(cells, spent.Seconds() > pilotBudgetShare*total.Seconds())
		if next == nil {
			break
		}
		p := measure(next.typicalScenario)
		if spent += p.spentCPU; p.failed { // the sweep will report the error
			next.pilotDistance, next.CPU = 0, 0
			continue
		}
		var sum float64
		for i := range cells {
			cells[i].estimateFromPilot(next, p)
			sum += cells[i].CPU.Seconds()
		}
		total = simwatch.Seconds(sum)
	}
	return total
}

// typicalScenarioOf returns the scenario from which a cell's cost is estimated. That is the cell's own scenario, unless
// the cell searches for the peak load. A search spends most of its time near the peak, so a closed-loop run represents
// it.
func typicalScenarioOf(catalog *scenario.Catalog, c *suite.Cell) *scenario.Scenario {
	if c.Auto == nil {
		return c.Scenario
	}
	doc, clients := c.Scenario.Document().Clone(), min(c.Scenario.Clients, typicalSearchClients)
	doc.Delete("workload.rate")
	doc.Delete("workload.arrivals")
	s, err := scenario.FromDocument(doc, "workload.kind=closed", fmt.Sprint("clients=", clients),
		fmt.Sprint("client_hosts=", min(clients, c.Scenario.ClientHosts)))
	if err != nil || s.Resolve(catalog) != nil {
		return c.Scenario
	}
	return s
}

// leastCertainCell returns the cell for which a pilot run would improve the forecast most, or nil if no cell needs a
// pilot run.
func leastCertainCell(cells []Cell, onlyDissimilar bool) (next *Cell) {
	var highest float64
	for i := range cells {
		c := &cells[i]
		size := c.CPU.Seconds()
		if size == 0 {
			size = c.work
		}
		// The square root keeps a few large cells from getting all pilots.
		if uncertainty := math.Sqrt(size) * c.pilotDistance; uncertainty > highest &&
			(!onlyDissimilar || c.pilotDistance >= dissimilarDistance) {
			next, highest = c, uncertainty
		}
	}
	return next
}

// estimateFromPilot estimates the CPU time of c by scaling p, which is a pilot run of the cell "from". It does nothing
// if the current estimate of c is based on a cell that is at least as similar to c.
func (c *Cell) estimateFromPilot(from *Cell, p pilot) {
	d := distance(c, from)
	if d >= c.pilotDistance {
		return
	}
	seconds := p.setupCPU.Seconds() + p.eventsCPU.Seconds()*c.work/from.work
	if c.typicalScenario.Window.Precision > 0 {
		seconds *= adaptiveCostFactor
	}
	if c.Limited = c.Limit > 0 && seconds > c.Limit.Seconds(); c.Limited {
		seconds = c.Limit.Seconds()
	}
	if c.Auto != nil {
		seconds *= searchCostFactor
	}
	c.pilotDistance, c.CPU, c.Unanswered = d, simwatch.Seconds(seconds), !p.answered
}

// distance measures how poorly the CPU time of one cell predicts the CPU time of the other. It is 0 if the cells differ
// only in their seed. It grows with each difference that run.Estimate models badly, such as the protocol.
func distance(a, b *Cell) float64 {
	s, t := a.typicalScenario, b.typicalScenario
	d := math.Abs(math.Log(a.work/b.work))/2 + math.Abs(math.Log(float64(s.N)/float64(t.N)))
	for _, differs := range []bool{
		s.Protocol != t.Protocol, s.Topology != t.Topology, s.Costs != t.Costs, s.Workload.Kind != t.Workload.Kind,
		s.Explain != t.Explain, (s.Gateways == nil) != (t.Gateways == nil), (s.Gossip == nil) != (t.Gossip == nil),
	} {
		if differs {
			d += dissimilarDistance
		}
	}
	if a.Run != b.Run {
		d++
	}
	for _, axis := range a.Axes {
		if axis.Path != "seed" && !slices.Contains(b.Axes, axis) {
			d += 0.25
		}
	}
	return d
}
