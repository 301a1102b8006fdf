// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// seriesName returns the name of a group's series. The name gets the suffix "(edge)" if the group enables the "edge"
// option and the figure has one series per protocol or per variant.
func (b *builder) seriesName(g *stats.Group, by string) string {
	marked := g.Scenario.Edge() && (by == "protocol" || by == suite.Variant)
	if b.spec.Kind == "bars" { // omit the suffix if it would put a bar in a different series from its baseline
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

// edgeMarkerOffset is added to a protocol's marker index to get the marker of its edge variant. The edge variant is the
// protocol with the option "edge" enabled. With this offset, the five main protocols and their variants all have
// distinct markers.
const edgeMarkerOffset = 6

// allocateEdgeStyle returns the style for a protocol's edge variant, given the style of the published protocol. The
// variant has the same colour and another marker. Its line is dashed if the published protocol's line is solid, and
// solid otherwise.
func (a styleAllocator) allocateEdgeStyle(published seriesStyle) seriesStyle {
	k := seriesStyle{colour: published.colour, marker: (published.marker + edgeMarkerOffset) % len(markers)}
	if a.usedMarkers[k.marker] {
		k.marker = a.spareStyle().marker
	}
	a.usedMarkers[k.marker] = true
	if published.dash == nil {
		k.dash = dashes[1]
	}
	return k
}
