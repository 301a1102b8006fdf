// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Shrunk is a finding after shrinking.
type Shrunk struct {
	// Scenario is not resolved.
	Scenario *scenario.Scenario
	Outcome  Outcome
	// Runs is how many candidates were tried.
	Runs int
}

// Shrink removes the parts of a schedule that a finding does not need, using at most the given number of runs. It
// accepts a smaller schedule (a candidate) only if that schedule violates the same invariant. It also stops after
// maxShrinkEvents events, because a single candidate without progress may need more than [Budget] events.
func Shrink(sp *Space, runner Runner, f *Finding, budget int) Shrunk {
	sh := &shrinker{sp: sp, runner: runner, wantedOutcome: f.Outcome, maxRuns: budget}
	sh.best = Shrunk{Scenario: cloneScenario(f.Schedule.Scenario), Outcome: f.Outcome}
	passes := []func() bool{
		sh.shrinkFaults, sh.shrinkFailpoints, sh.shrinkAdversaries, sh.shrinkNetwork, sh.shrinkMessageSchedule, sh.shrinkClients, sh.shrinkRequests,
		sh.shrinkOptions, sh.shrinkCluster, sh.shrinkGossip, sh.simplifyEachFault,
	}
	// Do not shrink the network, the load or the window, because the protocol's throughput guarantee depends on them.
	if sh.best.Scenario.Checks.Throughput {
		passes = []func() bool{sh.shrinkFaults, sh.shrinkAdversaries, sh.shrinkCluster, sh.simplifyEachFault}
	}
	// Do not shrink the network or the duration of the load, because the timeliness invariants depend on them.
	if sh.best.Scenario.Checks.Timely {
		passes = []func() bool{sh.shrinkFaults, sh.shrinkFeatures, sh.shrinkAdversaries, sh.shrinkClients, sh.shrinkCluster, sh.shrinkGossip, sh.simplifyEachFault}
	}
	if sh.best.Scenario.Federation != nil {
		passes = []func() bool{sh.shrinkFederation, sh.shrinkLedgers, sh.shrinkClients, sh.shrinkRequests}
	}
	for changed := true; changed && !sh.budgetSpent(); {
		changed = false
		for _, pass := range passes {
			changed = pass() || changed
		}
	}
	return sh.best
}

type shrinker struct {
	sp            *Space
	runner        Runner
	wantedOutcome Outcome
	maxRuns       int
	eventCount    uint64 // total over all candidates
	best          Shrunk
}

const maxShrinkEvents = Budget

func (sh *shrinker) budgetSpent() bool {
	return sh.best.Runs >= sh.maxRuns || sh.eventCount >= maxShrinkEvents
}

// try applies the callback "change" to a copy of the smallest failing scenario so far, and keeps the copy if it still
// fails in the same way. The callback returns false if it has nothing to change.
func (sh *shrinker) try(change func(s *scenario.Scenario) bool) bool {
	if sh.budgetSpent() {
		return false
	}
	c := cloneScenario(sh.best.Scenario)
	if !change(c) || sh.sp.excuseForStall(c) != "" { // a smaller cluster tolerates fewer faults
		return false
	}
	sh.best.Runs++
	out, err := sh.sp.Run(sh.runner, c)
	sh.eventCount += out.Events
	if err != nil || !out.sameFinding(&sh.wantedOutcome) { // an error means that the candidate does not resolve
		return false
	}
	sh.best.Scenario, sh.best.Outcome = c, out
	return true
}

// ddmin shrinks a list of n elements by delta debugging: it tries to remove all elements first, then ever smaller
// ranges, and single elements last. It leaves at least minLen elements. The callback "drop" removes the elements [i,j)
// from a candidate.
func (sh *shrinker) ddmin(minLen int, n func(*scenario.Scenario) int, drop func(s *scenario.Scenario, i, j int)) bool {
	changed := false
	for size := n(sh.best.Scenario); size >= 1; size /= 2 {
		for i := 0; i < n(sh.best.Scenario); {
			j := min(i+size, n(sh.best.Scenario))
			if sh.try(func(s *scenario.Scenario) bool { drop(s, i, j); return n(s) >= minLen }) {
				changed = true // element j has moved to index i
			} else {
				i = j
			}
		}
	}
	return changed
}

func (sh *shrinker) shrinkFaults() bool {
	return sh.ddmin(0, func(s *scenario.Scenario) int { return len(s.Faults) }, func(s *scenario.Scenario, i, j int) {
		s.Faults = append(s.Faults[:i], s.Faults[j:]...)
	})
}

// shrinkFeatures removes gateways, followers and reconfigurations.
func (sh *shrinker) shrinkFeatures() bool {
	gateways := sh.try(func(s *scenario.Scenario) bool { was := s.Gateways; s.Gateways = nil; return was != nil })
	followers := sh.try(func(s *scenario.Scenario) bool { was := s.Gossip; s.Gossip = nil; return was != nil })
	epochs := sh.try(func(s *scenario.Scenario) bool { was := s.Membership; s.Membership = nil; return was != nil })
	return gateways || followers || epochs
}

// shrinkFailpoints disables failpoints.
func (sh *shrinker) shrinkFailpoints() bool {
	return sh.ddmin(0, func(s *scenario.Scenario) int { return len(s.Points) }, func(s *scenario.Scenario, i, j int) {
		s.Points = append(s.Points[:i], s.Points[j:]...)
	})
}

func (sh *shrinker) shrinkAdversaries() bool {
	changed := sh.ddmin(0, func(s *scenario.Scenario) int { return len(s.Adversaries) }, func(s *scenario.Scenario, i, j int) {
		s.Adversaries = append(s.Adversaries[:i], s.Adversaries[j:]...)
	})
	for a := range sh.best.Scenario.Adversaries {
		changed = sh.ddmin(1, func(s *scenario.Scenario) int { return len(s.Adversaries[a].Nodes) }, func(s *scenario.Scenario, i, j int) {
			s.Adversaries[a].Nodes = append(s.Adversaries[a].Nodes[:i], s.Adversaries[a].Nodes[j:]...)
		}) || changed
		changed = sh.resetOptions(func(s *scenario.Scenario) map[string]string { return s.Adversaries[a].Options.Set }) || changed
	}
	return changed
}

// shrinkNetwork tries to reset each network setting, the reply size and the cost profile to its simplest value.
func (sh *shrinker) shrinkNetwork() bool {
	changed := false
	for _, plain := range []func(s *scenario.Scenario) bool{
		func(s *scenario.Scenario) bool { was := s.Wire; s.Wire = false; return was },
		func(s *scenario.Scenario) bool { was := s.Loss; s.Loss = 0; return was != 0 },
		func(s *scenario.Scenario) bool { was := s.Duplicate; s.Duplicate = 0; return was != 0 },
		func(s *scenario.Scenario) bool { was := s.Reorder; s.Reorder = 0; return was != 0 },
		func(s *scenario.Scenario) bool {
			was := s.Workload.ReplyBytes
			s.Workload.ReplyBytes = 0
			return was != 0
		},
		func(s *scenario.Scenario) bool { was := s.Costs; s.Costs = "none"; return was != "none" },
		func(s *scenario.Scenario) bool {
			was := s.Topology
			s.Topology, s.Sites, s.ReplicaSites, s.Uplink, s.WiFi = "lan", nil, nil, nil, nil
			return was != "lan"
		},
		func(s *scenario.Scenario) bool {
			was := s.Transport
			s.Transport = "stream"
			return was != "stream" && s.Loss == 0 && s.Duplicate == 0 && s.Reorder == 0
		},
	} {
		changed = sh.try(plain) || changed
	}
	return changed
}

// shrinkMessageSchedule removes the message schedule, so that network delays decide the order, and if that is not
// possible, reduces the message schedule's depth and length.
func (sh *shrinker) shrinkMessageSchedule() bool {
	if sh.try(func(s *scenario.Scenario) bool {
		was := s.Schedule.Kind
		s.Schedule = scenario.Schedule{}
		return was != ""
	}) {
		return true
	}
	changed := false
	for sh.try(func(s *scenario.Scenario) bool {
		last := strings.LastIndexByte(s.Schedule.Partitions, ' ')
		s.Schedule.Partitions = s.Schedule.Partitions[:max(last, 0)]
		return last > 0
	}) {
		changed = true
	}
	for sh.try(func(s *scenario.Scenario) bool { s.Schedule.Depth--; return s.Schedule.Depth > 0 }) {
		changed = true
	}
	for sh.try(func(s *scenario.Scenario) bool {
		s.Schedule.For = s.Schedule.For * 3 / 4
		return s.Schedule.For >= s.Schedule.Tick && s.Schedule.Kind == scenario.PCTCP
	}) {
		changed = true
	}
	return changed
}

func (sh *shrinker) shrinkClients() bool {
	changed := false
	for sh.try(func(s *scenario.Scenario) bool {
		s.Clients -= max(1, s.Clients/3)
		s.ClientHosts = min(s.ClientHosts, s.Clients)
		return s.Clients > 0
	}) {
		changed = true
	}
	return sh.try(func(s *scenario.Scenario) bool {
		was := s.ClientHosts
		s.ClientHosts = 1
		return was != 1
	}) || changed
}

// shrinkRequests shortens the load and lowers its rate.
func (sh *shrinker) shrinkRequests() bool {
	changed := false
	for sh.try(func(s *scenario.Scenario) bool {
		shorter := s.Window.Measure * 3 / 4
		s.Window.Measure = shorter
		for i := range s.Faults {
			if s.Faults[i].At >= shorter {
				return false
			}
		}
		if s.Gossip != nil && !s.Gossip.Blocks() && shorter.Std() < CalmAt(s)+gossipSettleTime(s.Gossip) { // otherwise the run fails for lack of time
			return false
		}
		s.Schedule.For = min(s.Schedule.For, shorter)
		return shorter >= strict.Duration(time.Millisecond)
	}) {
		changed = true
	}
	for sh.try(func(s *scenario.Scenario) bool {
		s.Workload.Think *= 2
		return s.Workload.Think > 0 && s.Workload.Think < 2*s.Window.Measure
	}) {
		changed = true
	}
	return changed
}

func (sh *shrinker) shrinkOptions() bool {
	return sh.resetOptions(func(s *scenario.Scenario) map[string]string { return s.Options.Set })
}

// resetOptions resets options to their defaults, one by one.
func (sh *shrinker) resetOptions(of func(s *scenario.Scenario) map[string]string) bool {
	changed := false
	for _, name := range slices.Sorted(maps.Keys(of(sh.best.Scenario))) {
		changed = sh.try(func(s *scenario.Scenario) bool { delete(of(s), name); return true }) || changed
	}
	return changed
}

// shrinkCluster removes replicas above the minimum number, starting with the last, and then lowers f. A candidate that
// still names a removed replica does not resolve.
func (sh *shrinker) shrinkCluster() bool {
	changed := false
	for sh.try(func(s *scenario.Scenario) bool {
		s.N--
		return s.N >= sh.sp.entry.Replicas(s.F)
	}) {
		changed = true
	}
	for sh.try(func(s *scenario.Scenario) bool {
		s.F--
		if s.F < 1 {
			return false
		}
		s.N = sh.sp.entry.Replicas(s.F)
		return true
	}) {
		changed = true
	}
	return changed
}

// shrinkGossip removes gossip members, starting with the last, and reduces the number of updates.
func (sh *shrinker) shrinkGossip() bool {
	if sh.best.Scenario.Gossip == nil {
		return false
	}
	changed := false
	for sh.try(func(s *scenario.Scenario) bool { s.Gossip.Leaves--; return s.Gossip.Leaves >= 0 }) {
		changed = true
	}
	for by := sh.best.Scenario.Gossip.Nodes / 2; by > 0; by /= 2 {
		for sh.try(func(s *scenario.Scenario) bool { s.Gossip.Nodes -= by; return s.Gossip.Nodes > 0 }) {
			changed = true
		}
	}
	return sh.try(func(s *scenario.Scenario) bool { was := s.Gossip.Updates; s.Gossip.Updates = 1; return was > 1 }) || changed
}

// simplifyEachFault simplifies each fault: it removes nodes, shortens the fault and leaves the disk intact. It never
// empties a list of nodes, because an empty list means all nodes.
func (sh *shrinker) simplifyEachFault() bool {
	changed := false
	for i := range sh.best.Scenario.Faults {
		for _, list := range []func(f *scenario.Fault) *[]scenario.Node{
			func(f *scenario.Fault) *[]scenario.Node { return &f.Nodes },
			func(f *scenario.Fault) *[]scenario.Node { return &f.From },
			func(f *scenario.Fault) *[]scenario.Node { return &f.To },
		} {
			changed = sh.ddmin(1, func(s *scenario.Scenario) int { return len(*list(&s.Faults[i])) }, func(s *scenario.Scenario, a, b int) {
				l := list(&s.Faults[i])
				*l = append((*l)[:a], (*l)[b:]...)
			}) || changed
		}
		for _, plain := range []func(f *scenario.Fault) bool{
			func(f *scenario.Fault) bool { was := f.OneWay; f.OneWay = false; return was },
			func(f *scenario.Fault) bool { was := f.Disk; f.Disk = ""; return was != "" },
			func(f *scenario.Fault) bool { was := f.Jitter; f.Jitter = 0; return was != 0 && f.Delay != 0 },
		} {
			changed = sh.try(func(s *scenario.Scenario) bool { return plain(&s.Faults[i]) }) || changed
		}
		for sh.try(func(s *scenario.Scenario) bool {
			f := &s.Faults[i]
			f.For /= 2
			return f.For >= strict.Duration(10*time.Microsecond)
		}) {
			changed = true
		}
	}
	return changed
}
