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

// Coverage finds the message types, fields and proofs (MACs or signatures) that the protocols define but that no
// checker has seen.
type Coverage struct {
	exceptionReasons map[string]string
	// expected holds the names of the types, fields and proofs that the runs should cover. It maps each name to the Go
	// type to which the name belongs.
	expected map[string]reflect.Type
	seen     map[string]bool
	// messageTypes and statementTypes hold the names of the types that have already been added to Coverage.expected.
	messageTypes, statementTypes map[string]bool
}

// NewCoverage returns an empty Coverage. The parameter reasons lists findings to ignore, in addition to the built-in
// exceptions. Each key is a dotted name such as "xpaxos.Commit.View", or a prefix such as "xpaxos.Commit". Each value
// explains why the finding is harmless.
func NewCoverage(reasons map[string]string) *Coverage {
	c := &Coverage{
		exceptionReasons: maps.Clone(builtinExceptions), expected: map[string]reflect.Type{}, seen: map[string]bool{},
		messageTypes: map[string]bool{}, statementTypes: map[string]bool{},
	}
	maps.Copy(c.exceptionReasons, reasons)
	return c
}

func (c *Coverage) hasException(name string) bool {
	for prefix, reason := range c.exceptionReasons {
		if fields.Within(name, prefix) && strings.TrimSpace(reason) != "" {
			return true
		}
	}
	return false
}

func proofName(t protocols.Tag) string { return fmt.Sprintf("proof %#04x", uint16(t)) }

// addExpected adds a run's message types and kinds of proof (MAC or signature) to c.expected. If the envelope's seal
// authenticates a whole message, only the proofs inside that message need testing. For such a message, addExpected adds
// only the byte string fields, because they could be proofs.
func (c *Coverage) addExpected(t *tap, trustLinks bool) {
	for _, mt := range t.table.Types() {
		typ := reflect.TypeOf(mt.New()).Elem()
		if mt.Record {
			continue
		}
		if !isFullySealed(mt) && !trustLinks {
			c.expected[typ.String()] = typ
		}
		if c.messageTypes[typ.String()] {
			continue
		}
		c.messageTypes[typ.String()] = true
		all := fields.Of(fields.Example(typ))
		for i, f := range all {
			if fields.IsBytes(f.Type()) && (f.Kind() == reflect.Slice || f.Len() != protocols.DigestSize) {
				outer := all[statementPosition(all, i)]
				c.expected[qualifiedFieldName(outer, f)] = outer.Type()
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
			c.seen[qualifiedFieldName(all[statementPosition(all, i)], f)] = true
		}
	}
	for _, s := range statements {
		outer := all[s.position]
		for _, f := range all[s.position:outer.End] {
			c.seen[qualifiedFieldName(outer, f)] = true
		}
		for _, claim := range s.proofInputs {
			c.seen[proofName(claim.tag)] = true
		}
		if typ := outer.Type(); len(s.proofPositions) > 0 && !c.statementTypes[typ.String()] {
			c.statementTypes[typ.String()] = true
			for _, f := range fields.Of(fields.Example(typ)) {
				c.expected[typ.String()+f.Path] = typ
			}
		}
	}
}

// Unseen returns a line for each type, field and kind of proof that no checker saw and that has no exception. The given
// callback selects the types to consider, by import path.
func (c *Coverage) Unseen(include func(importPath string) bool) (findings []string) {
	reported := ""
	for _, name := range slices.Sorted(maps.Keys(c.expected)) {
		if !c.seen[name] && include(c.expected[name].PkgPath()) && !c.hasException(name+unsealedMarker) &&
			!c.hasException("unseen "+name) && !fields.Within(name, reported) {
			reported = name
			findings = append(findings, "unseen "+name+": no run delivered it, so it was not tested")
		}
	}
	return findings
}
