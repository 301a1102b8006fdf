// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"bytes"
	"errors"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

// These kinds of tampering replay a proof in another context. They are used in addition to the kinds that package
// fields defines.
const (
	substituteValue   fields.Change = "value of another statement"
	replayOnOtherPath fields.Change = "path of another instance or epoch"
)

// result is the outcome of a trial; see the package comment.
type result int

const (
	resultDropped result = iota
	resultAccepted
	resultBound
)

// trial is one attempt to deliver a statement after tampering with it.
type trial struct {
	*statement
	fieldPosition int
	change        fields.Change
	value         reflect.Value // the substitute, if the change is substituteValue
	// target is the delivery that the falsified message replaces. It is the statement's own delivery, except for
	// replayOnOtherPath.
	target *delivery
}

func (x trial) falsifiedMessage() protocols.WireMessage {
	m := x.decodeMessage()
	switch f := fields.Of(m)[x.fieldPosition]; x.change {
	case replayOnOtherPath:
	case substituteValue:
		f.Set(x.value)
	default:
		f.Apply(x.change)
	}
	return m
}

// perform runs the trial. It first tests whether the host's own checks (MessageType.Sealed and MessageType.Parts)
// detect the tampering. It repeats the simulation only if they do not.
func (x trial) perform() (result, error) {
	d := *x.delivery
	d.envelope.Path = x.target.envelope.Path
	sealed := d.envelope.Type.Sealed
	if sealed != nil && len(x.proofPositions) == 0 && !bytes.Equal(sealed(nil, x.decodeMessage()),
		sealed(nil, x.falsifiedMessage())) {
		return resultBound, nil
	}
	if x.compare((&tap{acceptAllProofs: true}).traceAdmission(&d, x.falsifiedMessage())) == resultBound {
		return resultBound, nil
	}
	if !x.wasAuthenticated() {
		return resultDropped, nil
	}
	t := new(tap)
	t.onDelivery = func(node protocols.Node, next *delivery) {
		if next.number < x.target.number {
			t.deliver(node, next, next.decodeMessage())
			return
		}
		if bytes.Equal(next.body, x.target.body) {
			t.acceptAllProofs, d.envelope.Type = true, next.envelope.Type
			t.deliver(node, &d, x.falsifiedMessage())
		}
		panic(endOfRun{})
	}
	if err := t.execute(x.run); err != nil {
		return resultDropped, err
	}
	if !t.acceptAllProofs {
		return resultDropped, errors.New("a repeated run delivered other messages; the protocol must be deterministic")
	}
	return x.compare(d.trace), nil
}

// compare returns the result of a trial by comparing the trace of the falsified statement with the original trace.
func (s *statement) compare(after *trace) result {
	r := resultAccepted
	for _, before := range s.verifications {
		repeated := false
		for _, v := range after.verifications {
			if bytes.Equal(v.proof, before.proof) {
				if !slices.ContainsFunc(s.trace.verifications, v.equal) {
					return resultBound
				}
				repeated = repeated || v.proofInput == before.proofInput
			}
		}
		if !repeated {
			r = resultDropped
		}
	}
	var missing []uintptr // the call sites of digests that are no longer computed
	for _, d := range s.recomputedDigests {
		if after.digestCallSites[d] == 0 {
			r, missing = resultDropped, append(missing, s.trace.digestCallSites[d])
		}
	}
	for d, site := range after.digestCallSites {
		if s.trace.digestCallSites[d] == 0 && slices.Contains(missing, site) {
			return resultBound
		}
	}
	return r
}
