// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Match selects cells. A cell matches if, for every key, it has the given value or one of the listed values. A key is
// an axis, "run", "fault_class" (none, crash or byzantine), or a plain field of the scenario.
type Match map[string]string

// valueSeparator joins a list of alternatives into one value of a Match.
const valueSeparator = " or "

// matchesValue reports whether a value of a Match, which may be a list, accepts the value of a cell.
func matchesValue(want, got string) bool {
	return want == got || strings.Contains(want, valueSeparator) && slices.Contains(strings.Split(want, valueSeparator), got)
}

// DecodeNode implements strict.NodeDecoder.
func (m *Match) DecodeNode(v *strict.Value) error {
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	*m = Match{}
	for _, p := range pairs {
		values := make([]string, 1)
		if p.Value.IsList() {
			err = p.Value.Decode(&values)
		} else {
			err = p.Value.Decode(&values[0])
		}
		if err != nil {
			return err
		}
		if len(values) == 0 {
			return p.Value.Errorf("an empty list matches no cell; give at least one value")
		}
		(*m)[canonicalKey(p.Key)] = strings.Join(values, valueSeparator)
	}
	return nil
}

// JSONSchema implements strict.Schematic.
func (Match) JSONSchema() map[string]any {
	value := map[string]any{"type": []any{"string", "number", "boolean"}}
	list := map[string]any{"type": "array", "items": value, "minItems": 1}
	return map[string]any{"type": "object", "additionalProperties": map[string]any{"anyOf": []any{value, list}}}
}

// Where parses conditions of the form key=value or key=value,value,... and returns the Match of the cells that meet
// all of them. It rejects a value that none of the cells has.
func Where(conditions []string, cells []*Cell) (Match, error) {
	have := map[string][]string{}
	note := func(key, value string) {
		if !slices.Contains(have[key], value) {
			have[key] = append(have[key], value)
		}
	}
	note("radios", OwnRadios)
	for _, c := range cells {
		for key, field := range matchableFields {
			note(key, field(c.Scenario))
		}
		for clients := 1; c.SearchesClients() && clients < placeholderClientCount; clients *= 2 {
			note(clientsPath, fmt.Sprint(clients))
		}
		for _, p := range c.Positions() {
			note("run", p.Run)
			for _, a := range p.Axes {
				note(a.Path, a.Value)
			}
		}
	}
	m := Match{}
	for _, condition := range conditions {
		fail := func(format string, args ...any) (Match, error) {
			return nil, &strict.Error{File: "--where " + condition, Msg: fmt.Sprintf(format, args...)}
		}
		key, list, ok := strings.Cut(condition, "=")
		if !ok {
			return fail("a condition is written key=value, for example protocol=pbft or protocol=pbft,rbft")
		}
		if key = canonicalKey(key); have[key] == nil {
			return fail("%q is neither an axis nor a field%s", key, strict.Suggest(key, slices.Sorted(maps.Keys(have))))
		}
		if _, repeated := m[key]; repeated {
			return fail("%s is given twice; list its values with commas", key)
		}
		values := []string{list}
		if !slices.Contains(have[key], list) {
			values = strings.Split(list, ",")
		}
		for _, v := range values {
			if !slices.Contains(have[key], v) {
				return fail("no cell has %s %q%s", key, v, strict.Suggest(v, have[key]))
			}
		}
		m[key] = strings.Join(values, valueSeparator)
	}
	if !slices.ContainsFunc(cells, m.Selects) {
		return nil, &strict.Error{File: "--where", Msg: "no cell meets all of " + strings.Join(conditions, ", ")}
	}
	return m, nil
}

// checkMatchValues rejects a Match that uses a run name or an axis value that the suite lacks. A claim with the key
// "for_each" would otherwise hold for fewer configurations than its author meant.
func (s *Suite) checkMatchValues(path string, m Match) error {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		have := s.AxisValues(key)
		if key == "run" && len(s.Cells) == 0 {
			have = []string{""}
			for _, r := range s.Runs {
				have = append(have, r.Name)
			}
		}
		// Do not check scenario fields such as "clients". They can have valid values that no axis lists, because the values
		// are derived or set elsewhere.
		if len(have) == 0 || matchableFields[key] != nil && key != "protocol" || slices.Contains(have, m[key]) {
			continue
		}
		if key == "protocol" {
			have = append(have, s.assignedValues(key)...)
		}
		for v := range strings.SplitSeq(m[key], valueSeparator) {
			if !slices.Contains(have, v) {
				return s.doc.Errorf(path, "no cell has %s %q%s", key, v, strict.Suggest(v, have))
			}
		}
	}
	return nil
}

// assignedValues returns the values that the base, the runs and the variants give to a top-level key of the scenario.
func (s *Suite) assignedValues(key string) []string {
	var pairs []strict.Pair
	if s.Base.v != nil {
		pairs, _ = s.Base.v.Pairs() // DecodeNode has checked that it is a mapping
	}
	for _, r := range s.Runs {
		pairs = append(pairs, r.Set.pairs...)
	}
	for _, m := range append(matricesOfRuns(s.Runs), s.Matrix) {
		for _, a := range m.axes {
			for _, v := range a.values {
				pairs = append(pairs, v.overrides...)
			}
		}
	}
	var values []string
	for _, p := range pairs {
		if text, err := p.Value.Text(); p.Key == key && err == nil {
			values = append(values, text)
		}
	}
	return values
}
