// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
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
	// OK: no invariant broke, and every request was answered.
	OK Verdict = iota
	// Excused: requests stayed unanswered, or consistency was lost, for a reason that has a
	// name and follows from the scenario or was measured.
	Excused
	// Undecided: a checker ran out of its budget.
	Undecided
	// NoProgress: requests stayed unanswered although the network had calmed, or throughput stayed too low.
	NoProgress
	// Violation: an invariant broke.
	Violation
)

func (v Verdict) String() string {
	return [...]string{"ok", "excused", "undecided", "no-progress", "violation", "?"}[min(v, 5)]
}

// Excuses.
const (
	// ExcuseBeyondF: more replicas are Byzantine or lost their disk than the
	// protocol withstands.
	ExcuseBeyondF = "beyond-f"
	// ExcuseAnarchy: a cross-fault protocol lost consistency after the system had been in
	// anarchy (observe.Anarchy).
	ExcuseAnarchy = "anarchy"
	// ExcuseAnarchyStalled: it lost none that showed, but made no progress.
	ExcuseAnarchyStalled = "anarchy-stalled"
)

// Outcome is the result of a run.
type Outcome struct {
	Verdict Verdict
	// Invariant is the broken one (agreement, integrity, ..., panic), "liveness"
	// or "throughput" for no-progress, the name of the excuse for excused runs.
	Invariant string
	// At and Node say when and where it was seen; Detail is one line for people.
	At     protocols.Time
	Node   protocols.NodeID
	Detail string
	// Stalled is, for a run without progress, the time of GST or of the last answer after it.
	Stalled protocols.Time `json:",omitempty"`
	// TraceHash identifies the run.
	TraceHash string
	// Events and Virtual measure the length of the simulation.
	Events  uint64
	Virtual time.Duration
	// Requests were submitted, Answered of them answered.
	Requests, Answered int
	// Offered are the requests that the scenario asks for; others follow where a replica is behind.
	Offered int
	// Changes of the members that took effect.
	Changes int `json:",omitempty"`
	// Recoveries counts recoveries from a disk loss, Rebuilds the replicas that checks.restarts has rebuilt.
	Recoveries, Rebuilds int `json:",omitempty"`
	// Untriggered counts the faults whose event did not occur.
	Untriggered int `json:",omitempty"`
	// Share is the share of the fault-free rate, in percent, in the best window that a throughput schedule ran.
	Share int `json:",omitempty"`
	// Anarchy says that a cross-fault protocol was freed of its promises during the run.
	Anarchy bool `json:",omitempty"`
	// Points that were on, and how often each fired.
	Points []netsim.PointStats `json:",omitempty"`

	types []netsim.TypeStats
	paths [pathCount]bool
	cases map[string]bool // of a federation
}

// bad reports whether a campaign stops at the outcome.
func (o *Outcome) bad() bool { return o.Verdict >= NoProgress }

// same reports whether p shows the same fault as o.
func (o *Outcome) same(p *Outcome) bool {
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

// Runner runs scenarios, one at a time. It may keep tables between runs, and
// nothing that changes their outcome.
type Runner interface {
	// Run runs a resolved scenario. An error means that it could not be run at all.
	Run(s *scenario.Scenario) (Outcome, error)
}

// CalmAt returns when the safety phase of a scenario ends: when its last fault does, and priorities no longer
// decide about deliveries. Faults that wait for an event strike only if they can be over after three quarters
// of the load.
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
// In general, timeouts that back off may have grown to about the length of the safety phase; from the longest of them
// the timeout doubles over f+2 views at most, a client retransmits once and a replica fetches a state. An open loop
// with at most f crashes and no other fault has a much tighter bound: usually f+2 times client_timeout_max.
// Otherwise checks.timely gives 30 s.
func Bound(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	if s.Workload.Kind == workloads.Open && onlyFailovers(s) {
		return openLoopBound(e, s)
	}
	if s.Checks.Timely && !searchesManyGroups(e, s) {
		return timelyBound + certificateDelay(e, s)
	}
	longest := max(time.Second, 2*s.Window.Total())
	for _, o := range e.Options {
		if o.Kind == protocols.OptionDuration && !o.Memory {
			longest = max(longest, s.Options.Resolved.Duration(o.Name))
		}
	}
	return longest << (min(s.F, 10) + 3)
}

// clone returns a deep copy of the fields that drawing and shrinking change.
func clone(s *scenario.Scenario) *scenario.Scenario {
	c := *s
	c.Options.Set = cloneWords(s.Options.Set)
	c.Workload.Options.Set = cloneWords(s.Workload.Options.Set)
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
		a.Options.Set = cloneWords(a.Options.Set)
	}
	return &c
}

func cloneWords(m map[string]string) map[string]string {
	if m == nil {
		return nil
	}
	c := make(map[string]string, len(m))
	for k, v := range m {
		c[k] = v
	}
	return c
}
