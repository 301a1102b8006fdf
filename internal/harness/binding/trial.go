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

// These changes replay a proof in another context. They complement the changes of package fields.
const (
	otherValue fields.Change = "value of another statement"
	otherPath  fields.Change = "path of another instance or epoch"
)

// result is the outcome of a trial; see the package comment.
type result int

const (
	dropped result = iota
	accepted
	bound
)

// trial is one attempt to deliver a statement after tampering with it.
type trial struct {
	*statement
	field  int
	change fields.Change
	value  reflect.Value // the substitute, if the change is otherValue
	// target is the delivery that the falsified message replaces. It is the statement's own delivery, except for
	// otherPath.
	target *delivery
}

func (x trial) falsifiedMessage() protocols.WireMessage {
	m := x.message()
	switch f := fields.Of(m)[x.field]; x.change {
	case otherPath:
	case otherValue:
		f.Set(x.value)
	default:
		f.Apply(x.change)
	}
	return m
}

// perform runs the trial. It first checks the falsified message against the seal and parts in the message table, and
// repeats the simulation only if those do not detect the change.
func (x trial) perform() (result, error) {
	d := *x.delivery
	d.envelope.Path = x.target.envelope.Path
	sealed := d.envelope.Type.Sealed
	if sealed != nil && len(x.proofs) == 0 && !bytes.Equal(sealed(nil, x.message()), sealed(nil, x.falsifiedMessage())) {
		return bound, nil
	}
	if x.compare((&tap{acceptAll: true}).admit(&d, x.falsifiedMessage())) == bound {
		return bound, nil
	}
	if !x.wasChecked() {
		return dropped, nil
	}
	t := new(tap)
	t.onDelivery = func(node protocols.Node, next *delivery) {
		if next.number < x.target.number {
			t.deliver(node, next, next.message())
			return
		}
		if bytes.Equal(next.body, x.target.body) {
			t.acceptAll, d.envelope.Type = true, next.envelope.Type
			t.deliver(node, &d, x.falsifiedMessage())
		}
		panic(endOfRun{})
	}
	if err := t.execute(x.run); err != nil {
		return dropped, err
	}
	if !t.acceptAll {
		return dropped, errors.New("a repeated run delivered other messages; the protocol must be deterministic")
	}
	return x.compare(d.trace), nil
}

// compare returns the result of a trial by comparing the trace of the falsified statement with the original trace.
func (s *statement) compare(after *trace) result {
	r := accepted
	for _, before := range s.verifications {
		repeated := false
		for _, v := range after.verifications {
			if bytes.Equal(v.proof, before.proof) {
				if !slices.ContainsFunc(s.trace.verifications, v.equal) {
					return bound
				}
				repeated = repeated || v.claim == before.claim
			}
		}
		if !repeated {
			r = dropped
		}
	}
	var missing []uintptr // the call sites of digests that are no longer computed
	for _, d := range s.recomputedDigests {
		if after.digestCallSites[d] == 0 {
			r, missing = dropped, append(missing, s.trace.digestCallSites[d])
		}
	}
	for d, site := range after.digestCallSites {
		if s.trace.digestCallSites[d] == 0 && slices.Contains(missing, site) {
			return bound
		}
	}
	return r
}
