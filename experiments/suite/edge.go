// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// adaptEdgeOption removes the "edge" option from a cell whose protocol does not support it, so that a suite can set the
// option for all protocols at once. The function reports whether to keep the cell. The cell is dropped if an axis would
// wrongly label it edge=true.
func (e *expander) adaptEdgeOption(cell *Cell, base, doc *strict.Document) (keep bool) {
	isAxis := slices.ContainsFunc(cell.Axes, func(a scenario.Axis) bool { return a.Path == scenario.EdgeKey })
	if !isAxis && !base.Has(scenario.EdgeKey) {
		return true
	}
	s, err := scenario.FromDocument(doc.Clone())
	if err != nil || len(s.Compose) > 0 { // expander.add reports the errors
		return true
	}
	if entry, err := e.catalog.Registry.Lookup(s.Protocol); err != nil || scenario.HasEdge(entry) {
		return true
	}
	if s.Edge() && e.edgeError == nil {
		e.edgeError = s.Resolve(e.catalog)
	}
	doc.Delete(scenario.EdgeKey)
	return !isAxis || !s.Edge()
}
