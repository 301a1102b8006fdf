// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

const (
	devicesStrategy = "devices"
	// devicesHorizon is the length of the safety phase (the time before GST) in the strategy "devices".
	devicesHorizon = 8 * time.Second
	// minRetryInterval is the shortest timeout that openLoopBound assumes. It equals the default of client_timeout_max.
	minRetryInterval = 8 * time.Second
)

// drawDevicesSchedule returns a schedule in which hundreds of clients send about one request each, so that most clients
// are unaware of any earlier change of view, instance or membership when they send. Options have their defaults and no
// replica is Byzantine, which permits a tight bound on the latency of each request.
func (sp *Space) drawDevicesSchedule(seed int64, st Strategy) Schedule {
	d := sp.randomStream(seed, devicesStrategy)
	s := sp.newScenario(seed, st)
	if d.oneIn(3) {
		s.F = 2
	}
	s.N = sp.entry.Replicas(s.F)
	sp.applyFixedOptions(&s.Options)
	s.Topology, s.Transport, s.Costs = "lan", "stream", scenario.CostsNone
	if d.oneIn(2) && slices.Contains(sp.topologies, "t1-site") {
		s.Topology, s.Transport = "t1-site", "tcp"
	}
	s.Clients, s.ClientHosts = int(d.logUniform(100, 500)), int(d.between(1, 4))
	s.Checks.Linearizability = false // histories are still checked against the agreed order

	// The load outlasts the liveness bound, because a starved client is often served once the others stop sending.
	s.Window = scenario.Window{Measure: strict.Duration(devicesHorizon + time.Duration(s.F+3)*minRetryInterval)}
	w := &s.Workload
	w.App, w.Kind, w.Keys = sp.apps[d.IntN(len(sp.apps))], workloads.Open, 4
	w.Rate, w.Timeout = strict.Rate(d.logUniform(2, 10)*1e6), strict.Duration(time.Hour)

	if d.oneIn(4) && sp.whyUnusable(Strategy{reconfigures: true}) == "" {
		s.Membership = drawReconfigurations(s, sp.entry, 2, devicesHorizon, sp.randomStream(seed, "members"))
	}
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: devicesHorizon}
	f.addFailovers(s.Volatile())
	return sp.newSchedule(seed, st, s)
}

// addFailovers crashes up to f replicas, often including the first leader. If "permanent" is true, crashed replicas
// never restart. Otherwise each restarts with a probability of 1/4.
func (f *faultDraw) addFailovers(permanent bool) {
	replicas := f.subset(f.s.N, f.s.F)
	if f.oneIn(2) {
		replicas[0] = 0
	}
	for _, r := range replicas {
		at := time.Duration(f.between(0, f.horizon.Milliseconds()*3/4)) * time.Millisecond
		crash := scenario.Fault{Kind: "crash", At: strict.Duration(at), Nodes: []scenario.Node{replicaNode(r)}}
		if f.oneIn(4) && !permanent {
			crash.For = strict.Duration(f.horizon - at)
		}
		f.s.Faults = append(f.s.Faults, crash)
	}
	f.sortFaults()
}

// hasOnlyFailovers reports whether a scenario has at most f crashes and no other fault.
func hasOnlyFailovers(s *scenario.Scenario) bool {
	crashes := 0
	for _, f := range s.Faults {
		if f.Kind != "crash" {
			return false
		}
		crashes += len(f.Nodes)
	}
	return crashes <= s.F && len(s.Adversaries)+len(s.Points) == 0 && s.Loss == 0 && s.Schedule.Kind == ""
}

// openLoopBound returns how long a request of an open-loop load may wait: f+2 times the longest timeout. That allows
// one timeout for each of f crashed leaders, one for the client to find the current leader, and one as a margin. The
// upper limits of the replicas' backoff are ignored, because f crashes do not raise the timeouts that far.
func openLoopBound(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	longest := minRetryInterval
	for _, o := range e.Options {
		replicaLimit := strings.HasSuffix(o.Name, "_max") && !strings.HasPrefix(o.Name, "client_")
		if o.Kind == protocols.OptionDuration && o.Hops+o.ClientHops > 0 && !replicaLimit {
			longest = max(longest, s.Options.Resolved.Duration(o.Name))
		}
	}
	return time.Duration(s.F+2) * longest
}
