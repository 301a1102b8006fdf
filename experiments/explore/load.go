// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// installApp installs the application on the replicas. For the marketplace, it also installs the clock agents.
func (x *simulation) installApp() (err error) {
	w := &x.s.Workload
	if hasSessions(x.s) {
		return x.installSessions()
	}
	if x.s.Spec().Own != nil {
		return x.installCustomApp()
	}
	if x.s.Gateways != nil && !isMarket(w.App) {
		if x.customWorkload, err = x.newWorkload(); err != nil {
			return err
		}
		return x.Equip(x.customWorkload.NewApplication, nil)
	}
	switch w.App {
	case "market", "city":
		if x.market, err = x.newMarket(); err != nil {
			return err
		}
		return x.Equip(x.market.NewApplication, x.market.Agents)
	case "kv":
		return x.Equip(func() protocols.Application { return kv.New(w.Keys) }, nil)
	}
	return x.Equip(func() protocols.Application { return micro.New(micro.Config{ReplyBytes: int(w.ReplyBytes)}) }, nil)
}

// newProcessLoad creates the load of a client process. The run does not wait for the load of a Byzantine process.
func (x *simulation) newProcessLoad(i int, p scenario.Process) (assembly.Load, error) {
	l, err := x.newLoad(i, p.First)
	if err != nil {
		return assembly.Load{}, err
	}
	driver := protocols.Load(l)
	if first := protocols.FirstClient + protocols.NodeID(p.First); !x.Lies(first) {
		x.loads = append(x.loads, l)
		if x.s.Gateways == nil {
			driver = x.checkers.history.LoadFrom(first, l)
		}
		driver = x.liveness.Watch(driver, first)
	}
	return assembly.Load{Load: driver, Outstanding: x.Entry.Outstanding}, nil
}

// newLoad creates the load of a client process. The parameter "first" is the index of the process's first client among
// all clients.
func (x *simulation) newLoad(process, first int) (load.Load, error) {
	if x.customWorkload != nil {
		return x.customWorkload.Loads[process], nil
	}
	if x.market != nil {
		return x.market.Loads[process], nil
	}
	w := &x.s.Workload
	outstanding := max(w.Outstanding, 1)
	cfg := load.Config{
		Outstanding: outstanding, Until: loadEnd(x.s),
		Generator: func(env protocols.LoadEnv, users int) load.Generator {
			a, b := env.Stream("operations")
			var g load.Generator
			var err error
			if w.App == "kv" {
				g, err = kv.NewGenerator(kv.Mix{Get: 2, Put: 2, CAS: 1}, w.Keys, first*outstanding, users, func(u uint64) int { return int(u % uint64(w.Keys)) }, a, b)
			} else {
				g, err = micro.NewGenerator(int(w.RequestBytes), first*outstanding, users, a, b)
			}
			if err != nil {
				panic("explore: a resolved scenario: " + err.Error())
			}
			return g
		},
	}
	spec := x.s.Spec()
	if w.Kind == workloads.Open {
		arrivals := spec.Arrivals.Share(process, len(x.s.ClientProcesses()))
		return load.NewOpen(load.OpenConfig{Config: cfg, Arrivals: arrivals, Queue: spec.Queue})
	}
	return load.NewClosed(load.ClosedConfig{Config: cfg, Think: spec.Think, Exponential: spec.ThinkExponential, Ramp: spec.Think})
}

// countWaitingLoads returns the number of correct client processes that have requests left to send or await an answer.
func (x *simulation) countWaitingLoads() int {
	n := 0
	for _, l := range x.loads {
		closed, ok := l.(*load.Closed)
		if s := l.Stats(); s.Open+s.Waiting > 0 || ok && !closed.Idle(x.Sim.Now()) {
			n++
		}
	}
	return n
}

// offerMoreLoad submits further operations after all requests were answered. A lagging replica detects its gap from
// this traffic, and catches up by the next checkpoint.
func (x *simulation) offerMoreLoad(operations int) {
	if x.originalRequestCount == 0 {
		x.originalRequestCount, _ = x.requestCounts()
	}
	// Stop the portals from bundling several transactions into one request. The checkpoint interval counts requests, so
	// one request per transaction reaches a checkpoint sooner.
	if x.s.Gateways.Options().Portals {
		x.market.Gateways.Unbundled, x.market.Gateways.Delay = true, 0
	}
	for _, l := range x.loads {
		if closed, ok := l.(*load.Closed); ok {
			closed.Further(x.Sim.Now(), operations)
		}
	}
}

// requestCounts returns how many requests correct clients have issued, and how many were answered. It excludes requests
// lost in a client crash.
func (x *simulation) requestCounts() (asked, answered int) {
	for _, l := range x.loads {
		s := l.Stats()
		asked, answered = asked+int(s.Completed)+s.Open+s.Waiting, answered+int(s.Completed)
	}
	return asked, answered
}
