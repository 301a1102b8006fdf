// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// churnRegistrar wraps the gossip's registrar (the node that manages membership) to implement the scenario's "leave"
// faults. It removes members at the fault's start time. An absent member asks to rejoin in every gossip round; these
// requests are dropped until the fault ends.
type churnRegistrar struct {
	*pag.Registrar
	env         protocols.Env
	leaveFaults []*scenario.Fault
}

// newChurnRegistrar wraps r in a churnRegistrar. It returns r unwrapped if the scenario has no "leave" fault.
func newChurnRegistrar(r *pag.Registrar, s *scenario.Scenario) protocols.Node {
	o := &churnRegistrar{Registrar: r}
	for i := range s.Faults {
		if s.Faults[i].Kind == "leave" {
			o.leaveFaults = append(o.leaveFaults, &s.Faults[i])
		}
	}
	if len(o.leaveFaults) == 0 {
		return r
	}
	return o
}

// leaveTimerKind is the timer kind that starts a leave fault. The timer's argument is an index into
// churnRegistrar.leaveFaults. The wrapped registrar's timers have kind 0.
const leaveTimerKind = 1

// Start implements protocols.Node.
func (o *churnRegistrar) Start(env protocols.Env, boot protocols.Boot) {
	o.env = env
	o.Registrar.Start(env, boot)
	for i, f := range o.leaveFaults {
		env.SetTimer(f.At.Std(), leaveTimerKind, uint64(i))
	}
}

// Timeout implements protocols.Node.
func (o *churnRegistrar) Timeout(t protocols.Timer) {
	if t.Kind != leaveTimerKind {
		o.Registrar.Timeout(t)
		return
	}
	for _, id := range NodeIDs(o.leaveFaults[t.Arg].Nodes) {
		o.Leave(id)
	}
}

// Receive implements protocols.Node.
func (o *churnRegistrar) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*pag.Join); ok && o.hasActiveLeaveFault(e.From) {
		return
	}
	o.Registrar.Receive(e, m, v)
}

// hasActiveLeaveFault reports whether a leave fault is currently active for a member.
func (o *churnRegistrar) hasActiveLeaveFault(id protocols.NodeID) bool {
	now := o.env.Now()
	return slices.ContainsFunc(o.leaveFaults, func(f *scenario.Fault) bool {
		at := protocols.Time(f.At)
		return at <= now && (f.For == 0 || now < at.Add(f.For.Std())) && slices.Contains(NodeIDs(f.Nodes), id)
	})
}
