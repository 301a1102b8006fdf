// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// This file attacks the fixed bound of docs/concepts/timeouts.md. It restates that page's factors instead of importing
// the protocols' constants, so that a change of a constant fails the check.

const backstopStrategy = "backstop"

// backupOptionPrefix begins the names of the options that a composition passes to its Backup.
const backupOptionPrefix = "pbft_"

// backstopBound returns how long a request may wait on a timely network, however slowly the Byzantine leaders serve
// their queues. The scenario must be resolved.
func backstopBound(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	o, prefix, bound := s.Options.Resolved, "", time.Duration(0)
	if len(e.Instances) > 0 { // abort the fast instance, and allow one more period for the switch
		prefix, bound = backupOptionPrefix, (8+1)*o.Duration("client_timeout_max")
	}
	bound += 4 * o.Duration(prefix+"client_timeout_max")
	if e.Name == "xpaxos" {
		// At least one group is correct. In each of the others, the wait of 48 timeouts may restart once.
		groups := min(new(big.Int).Binomial(int64(s.N), int64(s.F+1)).Uint64(), maxCountedGroups)
		return bound + time.Duration(groups-1)*(2*48*o.Duration("request_timeout")+o.Duration("view_change_timeout"))
	}
	// Each primary gets two more timeouts: one until the next check of the oldest request, and one for the view change.
	timeoutsPerPrimary := time.Duration(16*o.Int(prefix+"fairness") + 2)
	for primary := range min(len(s.Byzantine()), 10) {
		bound += timeoutsPerPrimary * o.Duration(prefix+"view_change_timeout") << primary
	}
	return bound
}

// hasTricklingReplica reports whether a scenario has an attack to which only backstopBound applies. A protocol that
// monitors its leader must meet the usual bound.
func hasTricklingReplica(e *protocols.Entry, s *scenario.Scenario) bool {
	return guaranteesTimeliness(e) && !monitorsLeader(e) &&
		slices.ContainsFunc(s.Adversaries, func(a scenario.Adversary) bool { return a.Attack == stealth.Trickle })
}

// drawBackstopSchedule returns a closed loop with many clients per process, whose leaders slow down at a random pace.
// Three in four schedules shorten the limits, so that the leader's queue outgrows the bound with fewer clients.
func (sp *Space) drawBackstopSchedule(seed int64, st Strategy) Schedule {
	d, s := sp.randomStream(seed, backstopStrategy), sp.newScenario(seed, st)
	s.Clients, s.ClientHosts = int(d.between(300, 1000)), int(oneOf(d, 1, 1, 2, 8))
	if d.oneIn(5) {
		s.F, s.Clients = 2, s.Clients/3
	}
	s.N, s.Options.Set = sp.entry.Replicas(s.F), make(map[string]string)
	s.Topology, s.Transport, s.Costs = "lan-1ms", "stream", scenario.CostsNone
	s.Checks.Linearizability, s.Checks.Timely = false, true // histories are still checked against the agreed order

	clientTimeoutMax := minRetryInterval
	attack := scenario.Adversary{Nodes: replicaNodes(d.Perm(s.F)), Attack: stealth.Trickle}
	gap := time.Duration(d.logUniform(20, 1000)) * time.Millisecond
	if !d.oneIn(3) { // a queue that outgrows the bound, at a pace that triggers no timeout
		gap = d.durationBetween(100*time.Millisecond, 400*time.Millisecond).Std()
	}
	longestQueue := time.Duration(s.Clients) * gap
	ramp := d.durationBetween(0, 6*longestQueue).Std()
	attack.Options.Set = map[string]string{"gap": gap.String(), "ramp": ramp.String()}
	load := min(ramp+longestQueue, maxBackstopLoad)
	switch {
	case monitorsLeader(sp.entry): // its primaries get their requests from the other replicas
		s.Clients, load = s.Clients/4, maxTimelyWait+10*time.Second
		attack.Attack = stealth.SlowDown
		attack.Options.Set = map[string]string{"by": (4 * gap).String(), "ramp": min(ramp, load).String()}
	case !d.oneIn(4):
		clientTimeoutMax = oneOf(d, 2*time.Second, 4*time.Second)
		sp.setOwnAndBackupOption(s, "client_timeout_max", clientTimeoutMax.String())
		sp.setOwnAndBackupOption(s, "client_timeout", oneOf(d, "500ms", "1s"))
		sp.setOwnAndBackupOption(s, "fairness", d.intString(1, 2))
		sp.setOwnAndBackupOption(s, "batch_max", strconv.Itoa(oneOf(d, 1, 64))) // lowers the minimum pace of a leader
	}
	sp.applyFixedOptions(&s.Options)
	if !sp.benign {
		s.Adversaries = []scenario.Adversary{attack}
	}
	s.Window = scenario.Window{Measure: strict.Duration(load)}
	w := &s.Workload
	w.App, w.Kind, w.Keys, w.Outstanding = oneOf(d, sp.apps...), workloads.Closed, 4, 1
	w.Think, w.Timeout = strict.Duration(max(clientTimeoutMax, longestQueue/16)), strict.Duration(time.Hour)
	return sp.newSchedule(seed, st, s)
}

// maxBackstopLoad keeps a schedule of the strategy "backstop" within the Budget.
const maxBackstopLoad = 10 * time.Minute

// setOwnAndBackupOption sets an option of the protocol and the matching option of its Backup, if they exist.
func (sp *Space) setOwnAndBackupOption(s *scenario.Scenario, name, value string) {
	for _, o := range sp.entry.Options {
		if o.Name == name || o.Name == backupOptionPrefix+name {
			s.Options.Set[o.Name] = value
		}
	}
}
