// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// FigureName is the name under which a figure is drawn.
func (f *Figure) FigureName() string {
	if f.Name != "" {
		return f.Name
	}
	return f.Kind
}

// Needed returns a filter for the cells that are needed by the named claims, figures and published tables. One name may
// match more than one claim, figure or table.
func (s *Suite) Needed(names []string) (func(*Cell) bool, error) {
	var known []string
	var tests []func(*Cell) bool
	add := func(name string, needs func(*Cell) bool) {
		known = append(known, name)
		if slices.Contains(names, name) {
			tests = append(tests, needs)
		}
	}
	for _, t := range s.Targets() {
		add(t.ID, t.Needs)
	}
	for _, c := range s.Claims {
		add(c.ID, (&Target{Claims: []Claim{c}}).Needs)
	}
	for i := range s.Figures {
		f := &s.Figures[i]
		add(f.FigureName(), func(c *Cell) bool {
			return slices.ContainsFunc(s.PartsOf(f), func(part Figure) bool {
				if len(part.Claims) > 0 {
					return (&Target{Claims: s.ClaimsOf(&part)}).Needs(c)
				}
				return part.Shows(c) && f.Shows(c)
			})
		})
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%s has no claim, figure or published table %q%s", s.Name, name, strict.Suggest(name, known))
		}
	}
	return func(c *Cell) bool {
		return slices.ContainsFunc(tests, func(needs func(*Cell) bool) bool { return needs(c) })
	}, nil
}
