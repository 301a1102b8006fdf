// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

// Coverage compares the statements that checkers saw with those that the message tables allow.
type Coverage struct {
	reasons map[string]string
	// expected maps the names of types, fields and proofs to the type that they belong to.
	expected map[string]reflect.Type
	seen     map[string]bool
	// messages and statements are the types that have been added to expected.
	messages, statements map[string]bool
}

// NewCoverage returns an empty coverage. reasons adds to the exceptions of the included protocols: it maps the name in
// a finding, or a prefix that ends before a dot, to the reason why the finding is harmless.
func NewCoverage(reasons map[string]string) *Coverage {
	c := &Coverage{
		reasons: maps.Clone(includedReasons), expected: map[string]reflect.Type{}, seen: map[string]bool{},
		messages: map[string]bool{}, statements: map[string]bool{},
	}
	maps.Copy(c.reasons, reasons)
	return c
}

func (c *Coverage) excused(name string) bool {
	for prefix, reason := range c.reasons {
		if fields.Within(name, prefix) && strings.TrimSpace(reason) != "" {
			return true
		}
	}
	return false
}

func proofName(t protocols.Tag) string { return fmt.Sprintf("proof %#04x", uint16(t)) }

// expect adds the proofs and the message table of a run. A completely sealed message needs no trial unless it holds a
// proof, so only its byte strings must be seen.
func (c *Coverage) expect(t *tap, trustLinks bool) {
	for _, mt := range t.table.Types() {
		typ := reflect.TypeOf(mt.New()).Elem()
		if mt.Record {
			continue
		}
		if !sealsAll(mt) && !trustLinks {
			c.expected[typ.String()] = typ
		}
		if c.messages[typ.String()] {
			continue
		}
		c.messages[typ.String()] = true
		all := fields.Of(fields.Example(typ))
		for i, f := range all {
			if fields.IsBytes(f.Type()) && (f.Kind() == reflect.Slice || f.Len() != protocols.DigestSize) {
				outer := all[holder(all, i)]
				c.expected[nameOf(outer, f)] = outer.Type()
			}
		}
	}
	tags := map[protocols.Tag]bool{}
	for _, claim := range t.proofs {
		tags[claim.tag] = true
	}
	for tag := range tags {
		c.expected[proofName(tag)] = reflect.TypeFor[any]()
		if mt := t.table.Lookup(tag); mt != nil {
			c.expected[proofName(tag)] = reflect.TypeOf(mt.New()).Elem()
		}
	}
}

// add marks the fields of a message as seen. It also adds all fields of the message's statement types to the expected
// set.
func (c *Coverage) add(all []fields.Field, statements []*statement) {
	c.seen[all[0].Type().String()] = true
	for i, f := range all {
		if fields.IsBytes(f.Type()) && f.Len() > 0 {
			c.seen[nameOf(all[holder(all, i)], f)] = true
		}
	}
	for _, s := range statements {
		outer := all[s.position]
		for _, f := range all[s.position:outer.End] {
			c.seen[nameOf(outer, f)] = true
		}
		for _, claim := range s.claims {
			c.seen[proofName(claim.tag)] = true
		}
		if typ := outer.Type(); len(s.proofs) > 0 && !c.statements[typ.String()] {
			c.statements[typ.String()] = true
			for _, f := range fields.Of(fields.Example(typ)) {
				c.expected[typ.String()+f.Path] = typ
			}
		}
	}
}

// Unseen returns a line for each type, field and kind of proof that no checker saw and that has no reason. It considers
// only the types whose import path satisfies include.
func (c *Coverage) Unseen(include func(importPath string) bool) (findings []string) {
	reported := ""
	for _, name := range slices.Sorted(maps.Keys(c.expected)) {
		if !c.seen[name] && include(c.expected[name].PkgPath()) && !c.excused(name+unsealed) &&
			!c.excused("unseen "+name) && !fields.Within(name, reported) {
			reported = name
			findings = append(findings, "unseen "+name+": no run delivered it, so it was not tested")
		}
	}
	return findings
}
