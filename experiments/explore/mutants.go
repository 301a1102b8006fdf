// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// fieldReach is how far the mutants of one message field have come. A higher value is further.
type fieldReach uint8

const (
	// reachSent: a mutant was made, but no correct node has verified one.
	reachSent fieldReach = iota + 1
	// reachRejected: each mutant that a correct node verified had an invalid MAC or signature.
	reachRejected
	// reachAuthentic: a mutant passed all verifications of a correct node.
	reachAuthentic
)

// mutantReach records the reach of mutants by message type and field.
type mutantReach map[mutatedField]fieldReach

type mutatedField struct {
	tag  protocols.Tag
	name string // begins with the name of the message type
}

func (m mutantReach) raise(f mutatedField, to fieldReach) { m[f] = max(m[f], to) }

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
	t.reach.raise(mutatedField{m.Tag(), field}, reachSent)
}

// onHandled is called after a correct node has handled a message.
func (t *mutantTracker) onHandled(step netsim.Transit) {
	field, ok := t.fields[step.Message]
	switch {
	case !ok:
	case step.Rejected:
		t.reach.raise(mutatedField{step.Type.Tag, field}, reachRejected)
	case step.Verified:
		t.reach.raise(mutatedField{step.Type.Tag, field}, reachAuthentic)
	}
}
