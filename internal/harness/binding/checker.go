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

// unsealed marks the names of fields in a message that has neither a complete seal nor a proof of its own.
const unsealed = ".(unsealed)"

// Run executes one deterministic simulation. It must pass its configuration to configure first, and must end without
// an error if a node panics.
type Run func(configure func(*netsim.Config)) error

// Checker collects the statements of one protocol and falsifies them.
type Checker struct {
	// TrustLinks accepts messages without a seal or a proof, as a crash fault tolerant protocol may send them.
	TrustLinks bool
	// Counts has the number of changes for which Check's trials gave the results bound and dropped.
	Counts struct{ Bound, Dropped int }

	coverage *Coverage
	subjects map[string]*testedField
}

// testedField is one field of one type of statement.
type testedField struct {
	trials map[fields.Change][]trial // the cheapest trials for each change
	last   reflect.Value             // the value in the previous statement
	// missing records whether the value was ever absent from the hashed input of a statement. The key is the result of
	// statement.checked.
	missing map[bool]bool
	exempt  bool // see statement.exempt
	wide    bool // a 64-bit integer, which is often truncated
}

// NewChecker returns a checker that records its coverage in c, and skips the fields for which c has an exception.
func NewChecker(c *Coverage) *Checker {
	return &Checker{coverage: c, subjects: map[string]*testedField{}}
}

// shape groups similar deliveries.
type shape struct {
	tag                 protocols.Tag
	path                string
	view                uint64
	size, verifications int // base-2 logarithms
}

// Record executes a run and collects its statements.
func (c *Checker) Record(run Run) error {
	t := &tap{proofs: map[prefix]claim{}, preimages: map[protocols.Digest][]byte{}}
	var samples []*delivery
	counts := map[shape]int{}
	t.onDelivery = func(node protocols.Node, d *delivery) {
		if d.number > maxDeliveries {
			panic(endOfRun{})
		}
		m, mt := d.message(), d.envelope.Type
		t.deliver(node, d, m)
		s := shape{mt.Tag, d.envelope.Path, 0, bits.Len(uint(len(d.body))), bits.Len(uint(len(d.trace.verified)))}
		if mt.Round != nil {
			s.view = min(mt.Round(m).View, 4)
		}
		if t.correct[d.envelope.From] && !d.trace.failed && counts[s] < samplesPerShape {
			counts[s]++
			d.run, samples = run, append(samples, d)
		}
	}
	if err := t.play(run); err != nil {
		return err
	}
	c.coverage.expect(t, c.TrustLinks)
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

func (c *Checker) subject(name string) *testedField {
	if c.subjects[name] == nil {
		c.subjects[name] = &testedField{trials: map[fields.Change][]trial{}, missing: map[bool]bool{}}
	}
	return c.subjects[name]
}

// nameOf names a field after the type of an enclosing struct, as in "xpaxos.Commit.View".
func nameOf(outer, f fields.Field) string { return outer.Type().String() + f.Path[len(outer.Path):] }

func (c *Checker) addChanges(s *statement, all []fields.Field, others []*statement, inputs [][]byte) {
	for i := all[s.position].End - 1; i > s.position; i-- { // the last element of a list is the likeliest to be omitted
		f := all[i]
		if len(f.Changes()) == 0 || c.coverage.reasons["any "+nameOf(all[enclosing(all, i)], f)] != "" {
			continue
		}
		name := nameOf(all[s.position], f)
		if len(s.proofs) == 0 {
			name = all[0].Type().String() + unsealed + f.Path
		}
		sub := c.subject(name)
		if s.exempt(all, i, others) {
			sub.exempt = true
			continue
		}
		for _, change := range f.Changes() {
			sub.add(trial{statement: s, field: i, change: change, target: s.delivery})
		}
		if !f.IsScalar() {
			continue
		}
		if sub.last.IsValid() && !reflect.DeepEqual(sub.last.Interface(), f.Interface()) {
			sub.add(trial{statement: s, field: i, change: otherValue, value: sub.last, target: s.delivery})
		}
		sub.last, sub.wide = f.Value, f.Kind() == reflect.Uint64 || f.Kind() == reflect.Int64
		sub.missing[s.checked()] = sub.missing[s.checked()] || !s.namesSigner(all, i) && !occurs(f, inputs)
	}
}

// addReplay looks for a message of the same type on another path, which the statement's message can replace.
func (c *Checker) addReplay(s *statement, all []fields.Field, samples []*delivery) {
	if len(s.proofs) == 0 || !s.checked() {
		return
	}
	for _, d := range samples {
		if d.envelope.Type == s.envelope.Type && d.envelope.Path != s.envelope.Path && len(d.trace.verified) > 0 {
			name := all[s.position].Type().String() + ".(path)"
			c.subject(name).add(trial{statement: s, change: otherPath, target: d})
		}
	}
}

// add keeps the trials that come earliest in their runs, preferring statements that the receiver checked.
func (s *testedField) add(x trial) {
	list := s.trials[x.change]
	if slices.ContainsFunc(list, func(o trial) bool { return o.delivery == x.delivery }) {
		return
	}
	cost := func(x trial) int {
		if !x.checked() {
			return x.target.number + 2*maxDeliveries
		}
		if len(x.recomputed) == 0 {
			return x.target.number + maxDeliveries
		}
		return x.target.number
	}
	list = append(list, x)
	slices.SortStableFunc(list, func(a, b trial) int { return cmp.Compare(cost(a), cost(b)) })
	s.trials[x.change] = list[:min(len(list), maxTrials)]
}

// Check performs the trials and returns a line for each field that is not bound and has no reason.
func (c *Checker) Check(ctx context.Context) (findings []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(c.subjects)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if message, _, ok := strings.Cut(name, unsealed); ok && c.coverage.statements[message] {
			continue // the message has a proof, which a Byzantine node made outside the tap
		}
		if s := c.subjects[name]; !s.exempt && !c.coverage.excused(name) {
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
	missing, checked := s.missing[true]
	if !checked {
		missing = s.missing[false]
	}
	unproven := len(changes[bound]) == 0 || s.wide && slices.Contains(changes[dropped], string(fields.HighBit))
	switch {
	case len(changes[accepted]) > 0:
		return fmt.Sprintf("%s still verifies after a change (%s)", carrier, strings.Join(changes[accepted], ", ")), nil
	case missing && unproven:
		return fmt.Sprintf("the value is not in the input of any digest that %s authenticates", carrier), nil
	}
	return "", nil
}
