// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// seriesName returns seriesValue, with the suffix "(edge)" if that option is on and the axis names protocols.
func (b *builder) seriesName(g *stats.Group, by string) string {
	marked := g.Scenario.Edge() && (by == "protocol" || by == suite.Variant)
	if b.f.Kind == "bars" { // the suffix must not separate a bar from its baseline
		marked = marked && !slices.ContainsFunc(b.groups, func(o *stats.Group) bool {
			return !o.Scenario.Edge() && o.Value(by) == g.Value(by)
		})
	}
	return display.WithEdge(seriesValue(g, by), marked)
}

// withoutEdgeSuffix returns a name without the suffix "(edge)".
func withoutEdgeSuffix(name string) string {
	plain, _ := display.CutEdge(name)
	return plain
}

// edgeMarkerOffset maps the marker indexes of the five main protocols to distinct ones for their edge variants.
const edgeMarkerOffset = 6

// takeEdge returns the look of a series with the option edge: the colour of the published protocol, another marker, and
// a solid line unless the published protocol has one.
func (a allocator) takeEdge(published look) look {
	k := look{colour: published.colour, marker: (published.marker + edgeMarkerOffset) % len(markers)}
	if a.markers[k.marker] {
		k.marker = a.spare().marker
	}
	a.markers[k.marker] = true
	if published.dash == nil {
		k.dash = dashes[1]
	}
	return k
}
