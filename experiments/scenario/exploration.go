// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Rounds is the kind of schedule that applies one network partition in each round of the protocol.
const Rounds = "rounds"

// Forks is the kind of schedule that hides the proposal or the votes of each view from some replicas. It affects only
// protocols that are built on package kit/blockchain.
const Forks = "forks"

// CheckOnly reports whether the scenario has keys that only the command "edgebft check" supports.
func (s *Scenario) CheckOnly() bool {
	return s.Federation.hasCheckOnlyKeys() ||
		len(s.Points) > 0 || s.Schedule.Kind == PCTCP || s.Schedule.Kind == Rounds || s.Schedule.Kind == Forks ||
		s.Checks.Throughput || s.Checks.Restarts || s.Checks.Timely
}

// checkExploration validates the checks and faults that are meant for finding bugs.
func (s *Scenario) checkExploration(c *Catalog, e *protocols.Entry) error {
	switch {
	case s.Federation.hasCheckOnlyKeys() && !c.Explores:
		return s.doc.Errorf("federation", "actions and bug are for edgebft check --scenario only; leave them out")
	case s.Checks.Throughput && !c.Explores:
		return s.doc.Errorf("checks.throughput", "only edgebft check compares a run with a fault-free one; use edgebft check --scenario, or set it to false")
	case s.Checks.Timely && !c.Explores:
		return s.doc.Errorf("checks.timely", "only edgebft check has these invariants; use edgebft check --scenario, or set it to false")
	case s.Checks.Restarts && !c.Explores:
		return s.doc.Errorf("checks.restarts", "only edgebft check rebuilds replicas; use edgebft check --scenario, or set it to false")
	}
	for i := range s.Faults {
		if len(s.Faults[i].Messages) == 0 {
			continue
		}
		path := fmt.Sprintf("faults[%d].messages", i)
		if s.Mode != Sim || s.Transport != "datagram" {
			return s.doc.Errorf(path, "other messages can overtake these only with mode: sim and transport: datagram")
		}
		var names []string
		for _, mt := range s.MessageTypes(e) {
			names = append(names, mt.Name)
		}
		for _, name := range s.Faults[i].Messages {
			if !slices.Contains(names, name) {
				return s.doc.Errorf(path, "unknown message type %q of %s%s", name, e.Name, strict.Suggest(name, names))
			}
		}
	}
	return nil
}

// MessageTypes returns the message types that the protocol sends in this scenario, including reconfiguration messages.
func (s *Scenario) MessageTypes(e *protocols.Entry) []*protocols.MessageType {
	if s.Membership != nil {
		if inEpochs, err := epoch.Of(e, epoch.Founding(e.FaultModel, make([]epoch.Member, s.N), s.F, 1, nil), epoch.Options{}); err == nil {
			e = inEpochs
		}
	}
	return slices.DeleteFunc(slices.Clone(e.Messages().Types()), func(mt *protocols.MessageType) bool { return mt.Record })
}

func (s *Scenario) checkRoundsSchedule(c *Catalog) error {
	x := &s.Schedule
	switch {
	case !c.Explores:
		return s.doc.Errorf("schedule.kind", "%s looks for bugs: leave schedule out, or run the scenario with edgebft check --scenario", x.Kind)
	case x.Depth != 0 || x.Messages != 0 || x.For != 0:
		return s.doc.Errorf("schedule", "depth, messages and for belong to kind: pctcp; leave them out")
	case x.Tick < strict.Duration(time.Microsecond):
		return s.doc.Errorf("schedule.tick", "a tick of %s; it must be at least 1us", x.Tick)
	case s.Transport != "datagram" || s.Membership != nil:
		return s.doc.Errorf("schedule.kind", "%s needs transport: datagram and no membership", x.Kind)
	case x.Kind == Forks && (x.Phases || x.Silent):
		return s.doc.Errorf("schedule", "phases and silent belong to kind: rounds; leave them out")
	}
	letters, twin := s.N+1, " and for the twin"
	if x.Kind == Forks {
		letters, twin = s.N, ""
	}
	for word := range strings.FieldsSeq(x.Partitions) {
		if len(word) != letters || strings.Trim(word, "abxo") != "" {
			return s.doc.Errorf("schedule.partitions", "%q is not a valid partition; write a, b, x or o for each of the %d replicas%s", word, s.N, twin)
		}
	}
	return nil
}

// checkSchedule validates the schedule that decides the order of messages.
func (s *Scenario) checkSchedule(c *Catalog) error {
	x := &s.Schedule
	fail := func(key, format string, args ...any) error { return s.doc.Errorf("schedule."+key, format, args...) }
	if x.Kind == Rounds || x.Kind == Forks {
		return s.checkRoundsSchedule(c)
	}
	if x.Partitions != "" || x.Phases || x.Silent {
		return s.doc.Errorf("schedule", "partitions, phases and silent belong to kind: rounds; write it, or leave them out")
	}
	if x.Kind != PCTCP {
		if x.Depth != 0 || x.Messages != 0 || x.Tick != 0 || x.For != 0 {
			return s.doc.Errorf("schedule", "depth, messages, tick and for belong to kind: pctcp; write it, or leave them out")
		}
		return nil
	}
	switch {
	case !c.Explores:
		return fail("kind", "pctcp looks for bugs, and its delays say nothing about performance: leave schedule out, or run the scenario with edgebft check --scenario")
	case x.Depth < 1:
		return fail("depth", "depth %d; it must be at least 1", x.Depth)
	case x.Messages < x.Depth:
		return fail("messages", "%d messages; there must be at least as many as the depth, %d", x.Messages, x.Depth)
	case x.Tick < strict.Duration(time.Microsecond):
		return fail("tick", "a tick of %s; it must be at least 1us", x.Tick)
	case x.For < 1:
		return fail("for", "for %s; set how long priorities apply, for example 100ms", x.For)
	case s.Costs != CostsNone:
		return fail("kind", "pctcp decides when messages arrive, and ignores CPU costs: write costs: none")
	case s.Transport == "tcp":
		return fail("kind", "pctcp decides when messages arrive, which conflicts with transport tcp: write transport: stream or datagram")
	case s.Reorder > 0:
		return fail("kind", "pctcp decides the order of messages: leave reorder out")
	}
	for i := range s.Faults {
		switch kind := s.Faults[i].Kind; kind {
		case "slow-link", "reorder", "clog", "capacity":
			return s.doc.Errorf(fmt.Sprintf("faults[%d].kind", i), "%s delays messages, and schedule.kind pctcp decides when they arrive: leave one of the two out", kind)
		}
	}
	return nil
}
