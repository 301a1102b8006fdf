// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// office is the registrar together with the members that leave by a fault of the scenario: it is told of their
// wish at its time. A member that is out asks to come back in every round, and the office ignores that until
// the fault is over.
type office struct {
	*pag.Registrar
	env     protocols.Env
	leaving []*scenario.Fault
}

// newOffice returns the registrar itself if no member leaves.
func newOffice(r *pag.Registrar, s *scenario.Scenario) protocols.Node {
	o := &office{Registrar: r}
	for i := range s.Faults {
		if s.Faults[i].Kind == "leave" {
			o.leaving = append(o.leaving, &s.Faults[i])
		}
	}
	if len(o.leaving) == 0 {
		return r
	}
	return o
}

// timerLeave is the kind of its timers, whose argument is the place of the fault. Those of the registrar
// have kind 0.
const timerLeave = 1

// Start implements protocols.Node.
func (o *office) Start(env protocols.Env, boot protocols.Boot) {
	o.env = env
	o.Registrar.Start(env, boot)
	for i, f := range o.leaving {
		env.SetTimer(f.At.Std(), timerLeave, uint64(i))
	}
}

// Timeout implements protocols.Node.
func (o *office) Timeout(t protocols.Timer) {
	if t.Kind != timerLeave {
		o.Registrar.Timeout(t)
		return
	}
	for _, id := range NodeIDs(o.leaving[t.Arg].Nodes) {
		o.Leave(id)
	}
}

// Receive implements protocols.Node.
func (o *office) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*pag.Join); ok && o.gone(e.From) {
		return
	}
	o.Registrar.Receive(e, m, v)
}

// gone reports whether a member has left and not yet decided to come back.
func (o *office) gone(id protocols.NodeID) bool {
	now := o.env.Now()
	return slices.ContainsFunc(o.leaving, func(f *scenario.Fault) bool {
		at := protocols.Time(f.At)
		return at <= now && (f.For == 0 || now < at.Add(f.For.Std())) && slices.Contains(NodeIDs(f.Nodes), id)
	})
}
