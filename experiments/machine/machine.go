// SPDX-License-Identifier: Apache-2.0

// Package machine calibrates a cost profile so that simulated replicas use the same CPU time as real replicas on this
// machine.
//
// The cost of an echo between two processes (package experiments/floor) is not sufficient: replicas maintain tables,
// batches and trees, and wake up with cold caches. Calibration therefore ends with a few short runs of real replicas,
// and fits the following costs so that the simulator uses the same CPU time for the same runs:
//
//	cost                                              fitted from
//	waking a process                                  Quorum with one client: every message wakes a process
//	a write and a read                                PBFT with one client: many of them for each request
//	executing a request, and a client's part in it    PBFT with 256 clients: processes rarely sleep
//	wake-up latency of a core that was idle           PBFT at 500 requests/s: all processes sleep between them
//	executing and generating a transaction            PBFT with 512 clients of the marketplace
//
// Other protocols, loads and sizes are not fitted; `edgebft validate` and `edgebft bench` compare them.
package machine

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// The reference runs.
const (
	quorumReference = iota
	singleClientReference
	manyClientsReference
	lightLoadReference
	numReferenceRuns
)

var referenceRuns = [numReferenceRuns]struct{ name, set string }{
	quorumReference:       {"Quorum, 1 client", microOverrides + "protocol=aliph clients=1"},
	singleClientReference: {"PBFT, 1 client", microOverrides + "protocol=pbft clients=1"},
	manyClientsReference:  {"PBFT, 256 clients", microOverrides + "protocol=pbft clients=256"},
	lightLoadReference:    {"PBFT, 500 requests/s", microOverrides + "protocol=pbft clients=64 workload.kind=open workload.rate=500/s"},
}

// Scenario overrides that the reference runs have in common.
const (
	microOverrides  = "workload.app=micro workload.request_bytes=128B "
	commonOverrides = "checks.linearizability=false client_hosts=1 options.log=false "
	realOverrides   = commonOverrides + "mode=local fsync=off window.warmup=300ms window.measure=700ms "
	simOverrides    = commonOverrides + "placement=shared topology=lan window.warmup=0s window.cooldown=0s window.measure=200ms costs=" + profileFile + " "

	profileFile = "./this-machine.yaml"
)

// cost holds the times per request in a reference run, in microseconds.
type cost struct {
	replicaCPUMicros float64 // CPU time of all replicas
	clientCPUMicros  float64 // CPU time of the client process
	latencyMicros    float64 // median
}

// Measure calibrates a cost profile for this machine. The replicas of the reference runs store their files in o.Dir.
func Measure(ctx context.Context, c *scenario.Catalog, o profile.Options, runs deploy.RunOptions) (*profile.Profile, error) {
	p, err := doubt.Measure(floor.Calibrate, o)
	if err != nil {
		return p, err
	}
	rounds := o.Rounds
	if rounds == 0 {
		rounds = 7
	}
	samples := make([][]cost, numReferenceRuns)
	for range max(rounds/2, 1) {
		for i := range referenceRuns {
			x, err := runReal(ctx, c, referenceRuns[i].set, runs)
			if err != nil {
				return nil, err
			}
			samples[i] = append(samples[i], x)
		}
	}
	var goal [numReferenceRuns]cost
	for i, list := range samples {
		goal[i] = median(list)
		p.Measurements = append(p.Measurements, newMeasurement(referenceRuns[i].name, list))
	}
	err = fit(p, &goal, func(i int) (cost, error) { return simulate(ctx, c, p, referenceRuns[i].set) })
	if err != nil {
		return nil, err
	}
	if err := measureLedger(ctx, c, p, max(rounds/2, 1), runs); err != nil {
		return nil, err
	}
	p.Assumed = slices.DeleteFunc(p.Assumed, func(key string) bool { return key == "ops.apply" })
	return profile.Parse(p.Name, p.Encode()) // parsing also computes the hash
}

// Again rescales a profile to the machine's current speed. On a machine with shared cores, all CPU costs vary by a
// quarter from minute to minute.
func Again(ctx context.Context, c *scenario.Catalog, p *profile.Profile, runs deploy.RunOptions) (*profile.Profile, error) {
	for _, m := range p.Measurements {
		if m.Name != measurementPrefix+referenceRuns[manyClientsReference].name {
			continue
		}
		now, err := runReal(ctx, c, referenceRuns[manyClientsReference].set, runs)
		if err != nil {
			return nil, err
		}
		rescaled := *p
		rescaled.ScalePermille = max(int64(float64(p.ScalePermille)*now.replicaCPUMicros*1e6/float64(m.Median)), 1)
		return profile.Parse(p.Name, rescaled.Encode())
	}
	return nil, fmt.Errorf("profile %s was not measured with real replicas", p.Name)
}

// runReal executes a reference run on real replicas.
func runReal(ctx context.Context, c *scenario.Catalog, set string, runs deploy.RunOptions) (cost, error) {
	s, err := resolveScenario(c, realOverrides+set)
	if err != nil {
		return cost{}, err
	}
	out, err := deploy.Run(ctx, c, s, runs)
	if err != nil {
		return cost{}, fmt.Errorf("calibration with real replicas: %w", err)
	}
	x, err := costOf(out)
	if err != nil {
		return cost{}, err
	}
	x.clientCPUMicros = float64(out.Result.Validity.GeneratorCPUPermille) * 1000 * float64(cgroup.Cores()) / out.Result.ThroughputTPS.Float()
	return x, nil
}

func resolveScenario(c *scenario.Catalog, set string) (*scenario.Scenario, error) {
	s, err := scenario.Parse("calibration", []byte("{}"), strings.Fields(set)...)
	if err == nil {
		err = s.Resolve(c)
	}
	return s, err
}

// costOf reads the costs that real and simulated runs report in the same way.
func costOf(out *result.Outcome) (cost, error) {
	r := out.Result
	if r.Committed == 0 || r.Cost.CPUMSPerReq == nil {
		return cost{}, exit.Errorf(exit.Invalid, "calibration: a run of %s with %d clients answered no request", r.Protocol, r.Clients)
	}
	return cost{replicaCPUMicros: r.Cost.CPUMSPerReq.Float() * 1000, latencyMicros: r.LatencyMS.P50.Float() * 1000}, nil
}

// simulate simulates a reference run with the cost profile p.
func simulate(ctx context.Context, c *scenario.Catalog, p *profile.Profile, set string) (cost, error) {
	own := *c
	own.Files = map[string]*scenario.File{profileFile: scenario.NewFile(profileFile, profileFile, p.Encode())}
	s, err := resolveScenario(&own, simOverrides+set)
	if err != nil {
		return cost{}, err
	}
	var cpu int64
	out, err := run.Sim(ctx, &own, s, run.Options{Inspect: func(s *netsim.Sim) {
		st := s.Stats()
		cpu = st.Node(protocols.FirstClient).CPU
	}})
	if err != nil {
		return cost{}, err
	}
	x, err := costOf(out)
	x.clientCPUMicros = float64(cpu) / 1000 / float64(max(out.Result.Committed, 1))
	return x, err
}

// median returns the median of each field.
func median(list []cost) cost {
	part := func(of func(*cost) float64) float64 {
		v := make([]float64, len(list))
		for i := range list {
			v[i] = of(&list[i])
		}
		slices.Sort(v)
		return v[len(v)/2]
	}
	return cost{
		replicaCPUMicros: part(func(c *cost) float64 { return c.replicaCPUMicros }),
		clientCPUMicros:  part(func(c *cost) float64 { return c.clientCPUMicros }),
		latencyMicros:    part(func(c *cost) float64 { return c.latencyMicros }),
	}
}

// measurementPrefix is the prefix of the name of each measurement from a reference run.
const measurementPrefix = "request/"

// newMeasurement returns the minimum and the median of the replicas' CPU time per request, over the runs in list.
func newMeasurement(name string, list []cost) profile.Measurement {
	minCPU := math.Inf(1)
	for _, c := range list {
		minCPU = min(minCPU, c.replicaCPUMicros)
	}
	ps := func(us float64) int64 { return int64(us * 1e6) }
	return profile.Measurement{Name: measurementPrefix + name, Min: ps(minCPU), Median: ps(median(list).replicaCPUMicros), Rounds: len(list)}
}
