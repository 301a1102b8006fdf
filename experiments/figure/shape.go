// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// hasDevices reports whether the clients of a group are devices: they have radios, or reach the replicas through
// portals or gateways.
func hasDevices(g *stats.Group) bool { return g.RadioUse() != "" || g.Scenario.Gateways != nil }

// shapeNote describes how the devices in the figure reach the replicas, as in "1 to 2,048 devices on up to 64 radios,
// through 1 portal".
func (b *builder) shapeNote() string {
	if !slices.ContainsFunc(b.groups, hasDevices) {
		return ""
	}
	keys, groups := newOrderedSet(), map[string][]*stats.Group{}
	for _, g := range b.groups {
		key := g.RadioUse() + g.Entry()
		keys.add(key)
		groups[key] = append(groups[key], g)
	}
	var parts []string
	for _, key := range keys.list {
		parts = append(parts, describeShape(groups[key]))
	}
	return strings.Join(parts, "; ") + "."
}

// describeShape describes groups that have the same access path and use of radios.
func describeShape(groups []*stats.Group) string {
	var devices, radios []float64
	for _, g := range groups {
		devices, radios = append(devices, float64(g.Scenario.Clients)), append(radios, float64(g.Scenario.ClientHosts))
	}
	whole := func(v float64) string { return display.Decimals(v, 0) }
	text := formatRange(slices.Min(devices), slices.Max(devices), whole) + " devices"
	switch maxRadios := slices.Max(radios); {
	case slices.Max(devices) == 1:
		text = "1 device"
	case groups[0].RadioUse() == "":
	case slices.Equal(devices, radios):
		text += " with their own radios"
	case slices.Min(radios) < maxRadios:
		text += " on up to " + whole(maxRadios) + " radios"
	default:
		text += " on " + countWithNoun(int(maxRadios), "radio")
	}
	if groups[0].Scenario.Federation != nil {
		return text + " at each site"
	}
	return text + ", " + groups[0].Entry()
}

// caveatLabelsOf returns the caveat labels of a run. Results of earlier releases lack the labels of result.Shape, so
// caveatLabelsOf derives those labels from the scenario. It also removes the labels of earlier releases whose content
// shapeNote already gives.
func caveatLabelsOf(g *stats.Group, r *result.Result) []string {
	_, labels := r.ShapeFrom(g.Scenario)
	return slices.DeleteFunc(slices.Concat(r.Labels, labels), func(label string) bool {
		return strings.HasPrefix(label, "devices share ") || strings.HasPrefix(label, "devices behind gateways")
	})
}
