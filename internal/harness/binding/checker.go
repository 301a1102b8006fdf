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
	// maxDeliveries limits the length of a run, because every trial has to repeat the run.
	maxDeliveries = 8000
	// samplesPerShape is the number of deliveries with the same shape that are examined in one run.
	samplesPerShape = 2
	// maxTrials is the number of statements on which one change of one field is tried.
	maxTrials = 3
)

// unsealedMarker is inserted into the field names of a message that is not fully authenticated. Such a message holds no
// proof (MAC or signature) of its own, and its seal does not cover all of it.
const unsealedMarker = ".(unsealed)"

// Run executes one deterministic simulation. It must pass its configuration to configure first, and must end without
// an error if a node panics.
type Run func(configure func(*netsim.Config)) error

// Checker collects the statements of one protocol, which are the structs that hold a MAC or signature. It tampers with
// their fields and checks that receivers can detect each change.
type Checker struct {
	// TrustLinks accepts messages without a seal or a proof, as a crash fault tolerant protocol may send them.
	TrustLinks bool
	// Counts has the number of changes that authentication detected (Bound), and the number for which the receiver did
	// not verify the proof (Dropped). Check updates it.
	Counts struct{ Bound, Dropped int }

	coverage     *Coverage
	testedFields map[string]*testedField
}

// testedField is one field of one type of statement.
type testedField struct {
	trials    map[fields.Change][]trial // the cheapest trials for each change
	lastValue reflect.Value             // the value in the previous statement
	// missingFromHash records whether the value was ever absent from the hashed input of a statement. The key is the
	// result of statement.wasChecked.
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
	tag                 protocols.Tag
	path                string
	view                uint64
	size, verifications int // base-2 logarithms
}

// Record executes a run and collects its statements.
func (c *Checker) Record(run Run) error {
	t := &tap{proofs: map[proofPrefix]claim{}, preimages: map[protocols.Digest][]byte{}}
	var samples []*delivery
	counts := map[deliveryShape]int{}
	t.onDelivery = func(node protocols.Node, d *delivery) {
		if d.number > maxDeliveries {
			panic(endOfRun{})
		}
		m, mt := d.message(), d.envelope.Type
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
		all := fields.Of(d.message())
		statements := t.statementsOf(d, all)
		c.coverage.add(all, statements)
		for _, s := range statements {
			if len(s.proofs) == 0 && c.TrustLinks {
				continue
			}
			c.addChanges(s, all, statements, t.inputsOf(s))
			c.addReplay(s, all, samples)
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

// nameOf names a field after the type of an enclosing struct, as in "xpaxos.Commit.View".
func nameOf(outer, f fields.Field) string { return outer.Type().String() + f.Path[len(outer.Path):] }

func (c *Checker) addChanges(s *statement, all []fields.Field, others []*statement, inputs [][]byte) {
	for i := all[s.position].End - 1; i > s.position; i-- { // backwards: a digest most likely omits a list's last element
		f := all[i]
		if len(f.Changes()) == 0 || c.coverage.reasons["any "+nameOf(all[enclosingStruct(all, i)], f)] != "" {
			continue
		}
		name := nameOf(all[s.position], f)
		if len(s.proofs) == 0 {
			name = all[0].Type().String() + unsealedMarker + f.Path
		}
		sub := c.fieldNamed(name)
		if s.isExempt(all, i, others) {
			sub.exempt = true
			continue
		}
		for _, change := range f.Changes() {
			sub.add(trial{statement: s, field: i, change: change, target: s.delivery})
		}
		if !f.IsScalar() {
			continue
		}
		if sub.lastValue.IsValid() && !reflect.DeepEqual(sub.lastValue.Interface(), f.Interface()) {
			sub.add(trial{statement: s, field: i, change: otherValue, value: sub.lastValue, target: s.delivery})
		}
		sub.lastValue, sub.is64Bit = f.Value, f.Kind() == reflect.Uint64 || f.Kind() == reflect.Int64
		sub.missingFromHash[s.wasChecked()] = sub.missingFromHash[s.wasChecked()] || !s.namesSigner(all, i) &&
			!occursIn(f, inputs)
	}
}

// addReplay adds trials that replay the statement's message in another instance or epoch. Each trial replaces a sampled
// message that has the same type but another path.
func (c *Checker) addReplay(s *statement, all []fields.Field, samples []*delivery) {
	if len(s.proofs) == 0 || !s.wasChecked() {
		return
	}
	for _, d := range samples {
		if d.envelope.Type == s.envelope.Type && d.envelope.Path != s.envelope.Path && len(d.trace.verifications) > 0 {
			name := all[s.position].Type().String() + ".(path)"
			c.fieldNamed(name).add(trial{statement: s, change: otherPath, target: d})
		}
	}
}

// add adds a trial, and keeps only the best maxTrials for its change. It prefers statements that the receiver
// authenticated, and then deliveries that come early in their runs.
func (s *testedField) add(x trial) {
	list := s.trials[x.change]
	if slices.ContainsFunc(list, func(o trial) bool { return o.delivery == x.delivery }) {
		return
	}
	cost := func(x trial) int {
		if !x.wasChecked() {
			return x.target.number + 2*maxDeliveries
		}
		if len(x.recomputedDigests) == 0 {
			return x.target.number + maxDeliveries
		}
		return x.target.number
	}
	list = append(list, x)
	slices.SortStableFunc(list, func(a, b trial) int { return cmp.Compare(cost(a), cost(b)) })
	s.trials[x.change] = list[:min(len(list), maxTrials)]
}

// Check performs the trials. It returns a line for each field that no MAC or signature covers, unless the field has an
// exception.
func (c *Checker) Check(ctx context.Context) (findings []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(c.testedFields)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if message, _, ok := strings.Cut(name, unsealedMarker); ok && c.coverage.statementTypes[message] {
			continue // this message type does hold a proof, but the tap missed one that a Byzantine node created
		}
		if s := c.testedFields[name]; !s.exempt && !c.coverage.hasException(name) {
			finding, err := c.check(s)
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

func (c *Checker) check(s *testedField) (finding string, err error) {
	var changes [bound + 1][]string
	var carrier string
	for _, change := range slices.Sorted(maps.Keys(s.trials)) {
		best := dropped
		for _, x := range s.trials[change] {
			r, err := x.perform()
			if err != nil {
				return "", err
			}
			if best, carrier = max(best, r), x.envelope.Type.Name; best == bound {
				break
			}
		}
		changes[best] = append(changes[best], string(change))
	}
	c.Counts.Bound += len(changes[bound])
	c.Counts.Dropped += len(changes[dropped])
	missing, checked := s.missingFromHash[true]
	if !checked {
		missing = s.missingFromHash[false]
	}
	unproven := len(changes[bound]) == 0 || s.is64Bit && slices.Contains(changes[dropped], string(fields.HighBit))
	switch {
	case len(changes[accepted]) > 0:
		return fmt.Sprintf("%s still verifies after a change (%s)", carrier, strings.Join(changes[accepted], ", ")), nil
	case missing && unproven:
		return fmt.Sprintf("the value is not in the input of any digest that %s authenticates", carrier), nil
	}
	return "", nil
}
