// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/bits"
	"reflect"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxDeliveries limits the length of a run, in delivered messages, because every tampering trial has to repeat the
	// run.
	maxDeliveries = 8000
	// samplesPerShape is the number of delivered messages that are examined per deliveryShape in one run.
	samplesPerShape = 2
	// maxTrialsPerChange limits how often each kind of tampering is tried on a field. Each trial uses a different
	// message.
	maxTrialsPerChange = 3
)

// unsealedMarker is inserted into the field names of a message that is not fully authenticated. Such a message holds no
// proof (MAC or signature) of its own, and the MAC or signature on its envelope (the seal) does not cover all its
// fields.
const unsealedMarker = ".(unsealed)"

// Run executes one deterministic simulation. Before it starts the simulation, it must pass the simulator's
// configuration to the given callback. It must return nil if a node panics.
type Run func(configure func(*netsim.Config)) error

// Checker tests the authentication of one protocol. It collects the protocol's statements, which are the structs in its
// messages that hold a MAC or signature. It then tampers with their fields and checks that receivers can detect each
// change.
type Checker struct {
	// TrustLinks makes the checker accept messages without any MAC or signature. Set it for protocols that tolerate only
	// crash faults, which may send such messages.
	TrustLinks bool
	// Counts holds the number of tamperings that authentication detected (Bound), and the number after which the receiver
	// did not verify the proof at all (Dropped). The method Check updates both.
	Counts struct{ Bound, Dropped int }

	coverage     *Coverage
	testedFields map[string]*testedField
}

// testedField is one field of one type of statement.
type testedField struct {
	trials    map[fields.Change][]trial // for each kind of tampering, the trials that add has selected
	lastValue reflect.Value             // the value in the previous statement
	// missingFromHash records whether the field's value was ever missing from the bytes hashed for a MAC or signature.
	// The map's key is true for statements that the receiver authenticated, and false for the others.
	missingFromHash map[bool]bool
	exempt          bool // see statement.isExempt
	is64Bit         bool // 64-bit integers are often truncated by mistake
}

// NewChecker returns a checker that records its coverage in c, and skips the fields for which c has an exception.
func NewChecker(c *Coverage) *Checker {
	return &Checker{coverage: c, testedFields: map[string]*testedField{}}
}

// deliveryShape is the key by which similar deliveries are grouped, so that only a few of each group are examined.
type deliveryShape struct {
	tag                         protocols.Tag
	path                        string
	view                        uint64
	log2Size, log2Verifications int // base-2 logarithms
}

// Record executes a run and collects its statements.
func (c *Checker) Record(run Run) error {
	t := &tap{proofs: map[proofPrefix]proofInput{}, preimages: map[protocols.Digest][]byte{}}
	var samples []*delivery
	counts := map[deliveryShape]int{}
	t.onDelivery = func(node protocols.Node, d *delivery) {
		if d.number > maxDeliveries {
			panic(endOfRun{})
		}
		m, mt := d.decodeMessage(), d.envelope.Type
		t.deliver(node, d, m)
		s := deliveryShape{
			mt.Tag, d.envelope.Path, 0, bits.Len(uint(len(d.body))), bits.Len(uint(len(d.trace.verifications))),
		}
		if mt.Round != nil {
			s.view = min(mt.Round(m).View, 4)
		}
		if t.correctNodes[d.envelope.From] && !d.trace.hasInvalidProof && counts[s] < samplesPerShape {
			counts[s]++
			d.run, samples = run, append(samples, d)
		}
	}
	if err := t.execute(run); err != nil {
		return err
	}
	c.coverage.addExpected(t, c.TrustLinks)
	for _, d := range samples {
		all := fields.Of(d.decodeMessage())
		statements := t.statementsOf(d, all)
		c.coverage.add(all, statements)
		for _, s := range statements {
			if len(s.proofPositions) == 0 && c.TrustLinks {
				continue
			}
			c.addChangeTrials(s, all, statements, t.hashInputsOf(s))
			c.addReplayTrials(s, all, samples)
		}
	}
	return nil
}

func (c *Checker) fieldNamed(name string) *testedField {
	if c.testedFields[name] == nil {
		c.testedFields[name] = &testedField{trials: map[fields.Change][]trial{}, missingFromHash: map[bool]bool{}}
	}
	return c.testedFields[name]
}

// qualifiedFieldName names a field after the type of an enclosing struct, as in "xpaxos.Commit.View".
func qualifiedFieldName(outer, f fields.Field) string {
	return outer.Type().String() + f.Path[len(outer.Path):]
}

func (c *Checker) addChangeTrials(s *statement, all []fields.Field, others []*statement, inputs [][]byte) {
	// Iterate backwards to try the last element of each list first, because a buggy digest function is most likely to
	// omit that element.
	for i := all[s.position].End - 1; i > s.position; i-- {
		f := all[i]
		if len(f.Changes()) == 0 || c.coverage.exceptionReasons["any "+qualifiedFieldName(all[enclosingStructPosition(all, i)], f)] != "" {
			continue
		}
		name := qualifiedFieldName(all[s.position], f)
		if len(s.proofPositions) == 0 {
			name = all[0].Type().String() + unsealedMarker + f.Path
		}
		sub := c.fieldNamed(name)
		if s.isExempt(all, i, others) {
			sub.exempt = true
			continue
		}
		for _, change := range f.Changes() {
			sub.add(trial{statement: s, fieldPosition: i, change: change, target: s.delivery})
		}
		if !f.IsScalar() {
			continue
		}
		if sub.lastValue.IsValid() && !reflect.DeepEqual(sub.lastValue.Interface(), f.Interface()) {
			sub.add(trial{statement: s, fieldPosition: i, change: substituteValue, value: sub.lastValue, target: s.delivery})
		}
		sub.lastValue, sub.is64Bit = f.Value, f.Kind() == reflect.Uint64 || f.Kind() == reflect.Int64
		sub.missingFromHash[s.wasAuthenticated()] = sub.missingFromHash[s.wasAuthenticated()] || !s.isSignerField(all, i) &&
			!occursIn(f, inputs)
	}
}

// addReplayTrials adds trials that replay the statement's message in another instance or epoch. Each trial replaces a
// sampled message that has the same type but another path.
func (c *Checker) addReplayTrials(s *statement, all []fields.Field, samples []*delivery) {
	if len(s.proofPositions) == 0 || !s.wasAuthenticated() {
		return
	}
	for _, d := range samples {
		if d.envelope.Type == s.envelope.Type && d.envelope.Path != s.envelope.Path && len(d.trace.verifications) > 0 {
			name := all[s.position].Type().String() + ".(path)"
			c.fieldNamed(name).add(trial{statement: s, change: replayOnOtherPath, target: d})
		}
	}
}

// add adds a trial, and keeps at most maxTrialsPerChange trials for each kind of change. It prefers trials on
// statements that the receiver authenticated. Among those, it prefers messages that are delivered early in a run.
func (s *testedField) add(x trial) {
	list := s.trials[x.change]
	if slices.ContainsFunc(list, func(o trial) bool { return o.delivery == x.delivery }) {
		return
	}
	cost := func(x trial) int {
		if !x.wasAuthenticated() {
			return x.target.number + 2*maxDeliveries
		}
		if len(x.recomputedDigests) == 0 {
			return x.target.number + maxDeliveries
		}
		return x.target.number
	}
	list = append(list, x)
	slices.SortStableFunc(list, func(a, b trial) int { return cmp.Compare(cost(a), cost(b)) })
	s.trials[x.change] = list[:min(len(list), maxTrialsPerChange)]
}

// Check performs the trials. It returns a finding, one line of text, for each field that no MAC or signature covers,
// unless the field has an exception.
func (c *Checker) Check(ctx context.Context) (findings []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(c.testedFields)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if message, _, ok := strings.Cut(name, unsealedMarker); ok && c.coverage.statementTypes[message] {
			// Skip a false finding: this message type does have a MAC or signature. The tap did not recognise the MAC or
			// signature in this message, because a Byzantine node created that proof.
			continue
		}
		if s := c.testedFields[name]; !s.exempt && !c.coverage.hasException(name) {
			finding, err := c.checkField(s)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			if finding != "" {
				findings = append(findings, name+": "+finding)
			}
		}
	}
	return findings, nil
}

func (c *Checker) checkField(s *testedField) (finding string, err error) {
	var changes [resultBound + 1][]string
	var carrier string
	for _, change := range slices.Sorted(maps.Keys(s.trials)) {
		best := resultDropped
		for _, x := range s.trials[change] {
			r, err := x.perform()
			if err != nil {
				return "", err
			}
			if best, carrier = max(best, r), x.envelope.Type.Name; best == resultBound {
				break
			}
		}
		changes[best] = append(changes[best], string(change))
	}
	c.Counts.Bound += len(changes[resultBound])
	c.Counts.Dropped += len(changes[resultDropped])
	missing, checked := s.missingFromHash[true]
	if !checked {
		missing = s.missingFromHash[false]
	}
	unproven := len(changes[resultBound]) == 0 || s.is64Bit &&
		slices.Contains(changes[resultDropped], string(fields.HighBit))
	switch {
	case len(changes[resultAccepted]) > 0:
		return fmt.Sprintf("%s still verifies after a change (%s)", carrier, strings.Join(changes[resultAccepted], ", ")), nil
	case missing && unproven:
		return fmt.Sprintf("the value is not in the input of any digest that %s authenticates", carrier), nil
	}
	return "", nil
}
