// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// PointNames returns the sorted names of the failpoints that a scenario can enable, in the protocol and in the hosts.
func (c *Catalog) PointNames(e *protocols.Entry) []string {
	var names []string
	for _, p := range slices.Concat(e.Points, c.Points) {
		names = append(names, p.Name)
	}
	sort.Strings(names)
	return names
}

// checkFailpoints validates the failpoints that a scenario enables.
func (s *Scenario) checkFailpoints(c *Catalog, e *protocols.Entry) error {
	if len(s.Points) == 0 {
		s.Points = nil // treat an empty list like an omitted key
	}
	if len(s.Points) > 0 && !c.Explores {
		return s.doc.Errorf("points", "failpoints cause rare events, which would distort measurements: leave points out, or run the scenario with edgebft check --scenario")
	}
	names := c.PointNames(e)
	for i, name := range s.Points {
		path := fmt.Sprintf("points[%d]", i)
		if !slices.Contains(names, name) {
			return s.doc.Errorf(path, "unknown failpoint %q of %s%s", name, e.Name, strict.Suggest(name, names))
		}
		if slices.Contains(s.Points[:i], name) {
			return s.doc.Errorf(path, "%s is named twice", name)
		}
	}
	return nil
}
