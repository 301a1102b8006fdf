// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// GroupsAt is like [Groups], but overrides where each cell is in the suite. The parameter "positions" maps each cell id
// to run names and axis values. A cell with several positions joins several groups. A cell that is not in the map keeps
// the position from its manifest.
func GroupsAt(records []*store.Record, positions map[string][]scenario.Position) ([]*Group, error) {
	var placed []*store.Record
	for _, r := range records {
		if len(positions[r.Manifest.Cell]) == 0 {
			placed = append(placed, r)
		}
		for _, p := range positions[r.Manifest.Cell] {
			record, manifest := *r, *r.Manifest
			manifest.Run, manifest.Axes, record.Manifest = p.Run, p.Axes, &manifest
			placed = append(placed, &record)
		}
	}
	return Groups(placed)
}

// Same reports whether two groups are one configuration at two positions of a suite.
func (g *Group) Same(other *Group) bool {
	return g == other || g.configKey != "" && g.configKey == other.configKey
}

// Distinct returns one group per configuration. Among duplicates, it keeps the first group with the most runs.
func Distinct(groups []*Group) []*Group {
	var out []*Group
	for _, g := range groups {
		switch i := slices.IndexFunc(out, g.Same); {
		case i < 0:
			out = append(out, g)
		case len(g.Records) > len(out[i].Records):
			out[i] = g
		}
	}
	return out
}
