// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// fieldVerdicts counts the mutants of one message field that correct nodes have verified.
type fieldVerdicts struct{ authentic, rejected int }

// mutantReach has an entry for each field of which a mutant was made.
type mutantReach map[mutatedField]fieldVerdicts

type mutatedField struct {
	tag  protocols.Tag
	name string // begins with the name of the message type
}

func (m mutantReach) add(f mutatedField, v fieldVerdicts) {
	m[f] = fieldVerdicts{m[f].authentic + v.authentic, m[f].rejected + v.rejected}
}

// maxTrackedMutants bounds the mutants that one run remembers. Later mutants are sent, but not tracked.
const maxTrackedMutants = 1 << 14

// mutantTracker follows the mutants of one run to their receivers. It identifies a mutant by its address, so it learns
// nothing in schedules that encode every message.
type mutantTracker struct {
	fields map[protocols.WireMessage]string
	reach  mutantReach
}

// onMutant implements assembly.Crew.OnMutant.
func (t *mutantTracker) onMutant(m protocols.WireMessage, field string) {
	if t.fields == nil {
		t.fields, t.reach = make(map[protocols.WireMessage]string), make(mutantReach)
	}
	if len(t.fields) < maxTrackedMutants {
		t.fields[m] = field
	}
	t.reach.add(mutatedField{m.Tag(), field}, fieldVerdicts{})
}

// onHandled is called after a correct node has handled a message.
func (t *mutantTracker) onHandled(step netsim.Transit) {
	field, ok := t.fields[step.Message]
	switch {
	case !ok:
	case step.Rejected:
		t.reach.add(mutatedField{step.Type.Tag, field}, fieldVerdicts{rejected: 1})
	case step.Verified:
		t.reach.add(mutatedField{step.Type.Tag, field}, fieldVerdicts{authentic: 1})
	}
}
