// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Verdict is how a run ended.
type Verdict uint8

// Verdicts, from good to bad.
const (
	// OK means that all invariants held and every request was answered.
	OK Verdict = iota
	// Excused means that requests stayed unanswered or consistency was lost, but outside the protocol's guarantees. The
	// excuse is either derived from the scenario or observed during the run.
	Excused
	// Undecided means that a checker exhausted its budget.
	Undecided
	// NoProgress means that requests stayed unanswered after GST, or that throughput stayed too low.
	NoProgress
	// Violation means that an invariant was violated.
	Violation
)

func (v Verdict) String() string {
	return [...]string{"ok", "excused", "undecided", "no-progress", "violation", "?"}[min(v, 5)]
}

// Reasons for the verdict Excused.
const (
	// ExcuseBeyondF means that more replicas are Byzantine or have lost their disk than the protocol tolerates.
	ExcuseBeyondF = "beyond-f"
	// ExcuseAnarchy means that an XFT protocol lost consistency after the system reached anarchy (observe.Anarchy).
	ExcuseAnarchy = "anarchy"
	// ExcuseAnarchyStalled means that an XFT protocol stalled after anarchy, without a visible loss of consistency.
	ExcuseAnarchyStalled = "anarchy-stalled"
)

// Outcome is the result of a run.
type Outcome struct {
	Verdict Verdict
	// Invariant names the violated invariant (agreement, integrity, ..., panic). It is "liveness" or "throughput" for
	// NoProgress, and the name of the excuse for Excused.
	Invariant string
	// At and Node locate the failure. Detail is a human-readable line.
	At     protocols.Time
	Node   protocols.NodeID
	Detail string
	// Stalled is the time at which progress stopped: usually the global stabilisation time (GST), or the last answer
	// after GST. It is set only for a run without progress.
	Stalled protocols.Time `json:",omitempty"`
	// TraceHash identifies the run.
	TraceHash string
	// Events is the number of simulator events, and Virtual is the simulated time.
	Events  uint64
	Virtual time.Duration
	// Requests counts the submitted requests. Answered counts the requests that got an answer.
	Requests, Answered int
	// Offered counts the scenario's own requests, without the extra load that helps lagging replicas to catch up.
	Offered int
	// Changes counts the completed reconfigurations.
	Changes int `json:",omitempty"`
	// Recoveries counts the recoveries from a disk loss. Rebuilds counts the copies of replicas that were started from a
	// replica's log, because the scenario enables checks.restarts.
	Recoveries, Rebuilds int `json:",omitempty"`
	// Untriggered counts the event-triggered faults that were never injected.
	Untriggered int `json:",omitempty"`
	// Share is set for throughput schedules. It is the rate in the best window, as a percentage of the fault-free rate.
	Share int `json:",omitempty"`
	// Anarchy reports that the run of an XFT protocol reached anarchy, in which its guarantees do not hold.
	Anarchy bool `json:",omitempty"`
	// Points lists the enabled failpoints, and how often each fired.
	Points []netsim.PointStats `json:",omitempty"`

	messageStats []netsim.TypeStats
	reachedPaths [rarePathCount]bool
	mutantReach  mutantReach
	reachedCases map[string]bool // the coverage cases that a federation reached
}

// isFinding reports whether the outcome is a finding, that is, a violation or a lack of progress.
func (o *Outcome) isFinding() bool { return o.Verdict >= NoProgress }

// sameFinding reports whether o and p have the same verdict and invariant.
func (o *Outcome) sameFinding(p *Outcome) bool {
	return o.Verdict == p.Verdict && o.Invariant == p.Invariant
}

func (o *Outcome) String() string {
	switch o.Verdict {
	case OK:
		return "ok"
	case NoProgress, Violation:
		where := ""
		if o.Node != protocols.Nobody {
			where = ", node " + o.Node.Name()
		}
		return fmt.Sprintf("%s of %s at %s%s: %s", o.Verdict, o.Invariant, time.Duration(o.At).Round(time.Microsecond), where, o.Detail)
	default:
		return fmt.Sprintf("%s (%s): %s", o.Verdict, o.Invariant, o.Detail)
	}
}

// Runner runs scenarios, one at a time. It may cache tables between runs, but no state that affects an outcome.
type Runner interface {
	// Run runs a resolved scenario. An error means that it could not be run at all.
	Run(s *scenario.Scenario) (Outcome, error)
}

// CalmAt returns the global stabilisation time (GST), the end of a scenario's safety phase: the last fault has ended,
// and message priorities no longer control delivery. An event-triggered fault is injected only if it can end within the
// first three quarters of the load.
func CalmAt(s *scenario.Scenario) time.Duration {
	end := s.Schedule.For.Std() + time.Duration(len(strings.Fields(s.Schedule.Partitions)))*s.Schedule.Tick.Std()
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.On != nil {
			end = max(end, s.Window.Total()*3/4)
			continue
		}
		end = max(end, f.At.Std()+f.For.Std())
	}
	return end
}

// Bound returns how long a request may wait for its answer after GST. The scenario must be resolved.
//
// The general bound assumes that backoff has raised the timeouts to about the length of the safety phase. It then
// allows for the longest timeout to double over f+2 views, for one client retransmission and for one state transfer. An
// open loop with at most f crashes and no other fault has a much tighter bound: usually f+2 times client_timeout_max.
// Other scenarios with checks.timely have a bound of 30 s plus certificateDelay, or backstopBound if a replica
// trickles. XPaxos tries its groups in a fixed order, so f+2 views are not enough once a reconfiguration has raised f;
// see groupsAfterRaise.
func Bound(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	if s.Workload.Kind == workloads.Open && hasOnlyFailovers(s) {
		return openLoopBound(e, s)
	}
	if s.Checks.Timely && hasTricklingReplica(e, s) {
		return backstopBound(e, s)
	}
	if s.Checks.Timely && !mayExceedViewChangeBound(e, s) {
		return maxTimelyWait + certificateDelay(e, s)
	}
	longest := max(time.Second, 2*s.Window.Total())
	for _, o := range e.Options {
		if o.Kind == protocols.OptionDuration && !o.Memory {
			longest = max(longest, s.Options.Resolved.Duration(o.Name))
		}
	}
	return max(longest<<(min(s.F, 10)+3), longest*time.Duration(timeoutsPerGroup*groupsAfterRaise(e, s)))
}

// timeoutsPerGroup is the time that an XFT protocol may spend on one synchronous group, in longest timeouts.
const timeoutsPerGroup = 4

// groupsAfterRaise returns the number of synchronous groups that an XFT protocol may have to try, if it has Byzantine
// replicas and a reconfiguration raises f. It returns 0 for all other scenarios.
func groupsAfterRaise(e *protocols.Entry, s *scenario.Scenario) (groups int) {
	if e.FaultModel != protocols.CrossFault || s.Membership == nil || len(s.Byzantine()) == 0 {
		return 0
	}
	n := s.N
	for _, c := range s.Membership.Changes {
		n += len(c.Join) - len(c.Leave)
		if c.F > s.F {
			groups = max(groups, int(min(new(big.Int).Binomial(int64(n), int64(c.F+1)).Uint64(), maxCountedGroups)))
		}
	}
	return groups
}

// maxCountedGroups keeps the bound finite for large clusters.
const maxCountedGroups = 1000

// cloneScenario returns a deep copy of the fields that drawing and shrinking change.
func cloneScenario(s *scenario.Scenario) *scenario.Scenario {
	c := *s
	c.Options.Set = cloneOptions(s.Options.Set)
	c.Workload.Options.Set = cloneOptions(s.Workload.Options.Set)
	c.Points = append([]string(nil), s.Points...)
	if s.Gossip != nil {
		g := *s.Gossip
		c.Gossip = &g
	}
	if s.Federation != nil {
		c.Federation = cloneFederation(s.Federation)
	}
	if s.Gateways != nil {
		c.Gateways = new(*s.Gateways)
	}
	c.Faults = append([]scenario.Fault(nil), s.Faults...)
	for i := range c.Faults {
		f := &c.Faults[i]
		f.Nodes = append([]scenario.Node(nil), f.Nodes...)
		f.From = append([]scenario.Node(nil), f.From...)
		f.To = append([]scenario.Node(nil), f.To...)
		groups := make([][]scenario.Node, len(f.Groups))
		for j := range groups {
			groups[j] = append([]scenario.Node(nil), f.Groups[j]...)
		}
		f.Groups = groups
		if f.On != nil {
			on := *f.On
			f.On = &on
		}
	}
	c.Adversaries = append([]scenario.Adversary(nil), s.Adversaries...)
	for i := range c.Adversaries {
		a := &c.Adversaries[i]
		a.Nodes = append([]scenario.Node(nil), a.Nodes...)
		a.Options.Set = cloneOptions(a.Options.Set)
	}
	return &c
}

func cloneOptions(m map[string]string) map[string]string {
	if m == nil {
		return nil
	}
	c := make(map[string]string, len(m))
	for k, v := range m {
		c[k] = v
	}
	return c
}
