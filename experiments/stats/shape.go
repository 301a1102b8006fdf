// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/workloads"
)

// maxDefaultRadios bounds the default number of radios, which in an open loop grows with the rate.
const maxDefaultRadios = 64

// Shape returns how the group's devices reach the replicas. It also works for results of earlier releases, which did
// not record the shape.
func (g *Group) Shape() *result.Shape {
	shape, _ := g.firstResult().ShapeFrom(g.Scenario)
	return shape
}

// firstResult returns the result of the group's first run, or an empty result if it has none.
func (g *Group) firstResult() *result.Result {
	if len(g.Records) == 0 || g.Records[0].Result == nil {
		return &result.Result{}
	}
	return g.Records[0].Result
}

// hasRadios reports whether the devices were on a simulated Wi-Fi channel.
func (g *Group) hasRadios() bool {
	return slices.ContainsFunc(g.firstResult().Channels, func(c result.Channel) bool { return c.DeviceRadios > 0 })
}

// Entry describes how the devices reach the replicas, for example "direct" or "through 1 portal".
func (g *Group) Entry() string {
	switch shape := result.ShapeOf(g.Scenario); {
	case shape.Portals > 0:
		return "through " + countWithNoun(shape.Portals, "portal")
	case shape.Gateways > 0:
		return "through device gateways"
	}
	return "direct"
}

// RadioUse describes how the devices use radios on the load curve that the group belongs to: "own radios" or, for
// example, "up to 64 concentrators". It returns "" without a Wi-Fi channel.
func (g *Group) RadioUse() string {
	switch {
	case g.sharedRadioCount > 0:
		return "up to " + countWithNoun(g.sharedRadioCount, "concentrator")
	case g.hasRadios():
		return "own radios"
	}
	return ""
}

// radiosMatchValue returns the value that a suite.Match on the key "radios" is compared with. On a Wi-Fi channel, the
// value is the same at every load of a curve.
func (g *Group) radiosMatchValue() string {
	switch {
	case g.sharedRadioCount > 0:
		return strconv.Itoa(g.sharedRadioCount)
	case g.hasRadios():
		return suite.OwnRadios
	}
	return strconv.Itoa(g.Scenario.ClientHosts)
}

// matches is like [suite.Match.Matches], but compares the key "radios" with g.radiosMatchValue(). That value is the
// same at every load of a curve, so a match selects either the whole curve or none of it.
func (g *Group) matches(m suite.Match) bool {
	if _, named := m[radiosKey]; named && g.RadioUse() != "" {
		axes := append([]scenario.Axis{{Path: radiosKey, Value: g.radiosMatchValue()}}, g.Axes...)
		return m.Matches(g.Run, axes, g.Scenario)
	}
	return m.Matches(g.Run, g.Axes, g.Scenario)
}

// radioAxes returns the coordinates that set the number of radios.
func (g *Group) radioAxes() []scenario.Axis {
	return slices.DeleteFunc(slices.Clone(g.Axes), func(a scenario.Axis) bool {
		return !isUnderPath(a.Path, radiosKey, "client_hosts")
	})
}

// setSharedRadioCounts sets Group.sharedRadioCount, the number of radios that the devices share.
//
// At a light load there are so few devices that each has its own radio, even on a curve that shares radios at heavier
// loads. A group with such a light load copies the value from a group with a heavier load and enough radios. The
// heavier group is looked up first in the same series, then in the same run, and then among the groups with the same
// topology and site shape.
func setSharedRadioCounts(groups []*Group) {
	groups = filter(groups, func(g *Group) bool { return g.hasRadios() })
	site := func(g *Group) string { return fmt.Sprint(g.Scenario.Topology, g.Entry(), g.radioAxes()) }
	run := func(g *Group) string { return fmt.Sprint(g.Run, g.radioAxes()) }
	series := func(g *Group) string { return g.labelWithout("clients", "workload.rate") }
	shares := func(g *Group) bool { return g.Scenario.Clients > g.Scenario.ClientHosts }
	for _, g := range filter(groups, shares) {
		g.sharedRadioCount = g.Scenario.ClientHosts
	}
	for _, part := range groupBy(filter(groups, func(g *Group) bool {
		return shares(g) && g.Scenario.Workload.Kind != workloads.Closed && g.sharedRadioCount <= maxDefaultRadios
	}), run) {
		// If radio counts differ at the same load, the suite set them explicitly. Otherwise they were derived from the
		// load.
		load := func(g *Group) string { return fmt.Sprint(g.Scenario.Clients, g.loadLevel()) }
		if len(groupBy(part, load)) == len(groupBy(part, func(g *Group) string { return load(g) + " " + g.radiosMatchValue() })) {
			most := maxRadios(part)
			for _, g := range part {
				g.sharedRadioCount = most
			}
		}
	}
	needed := map[*Group]int{}
	for _, scope := range []func(*Group) string{series, run, site} {
		for _, part := range groupBy(groups, scope) {
			most, shared := maxRadios(part), filter(part, shares)
			for _, g := range part {
				enough := func(o *Group) bool { return o.sharedRadioCount >= max(needed[g], g.Scenario.ClientHosts) }
				if i := slices.IndexFunc(shared, enough); i >= 0 && g.sharedRadioCount == 0 {
					g.sharedRadioCount = shared[i].sharedRadioCount
				}
				needed[g] = most
			}
		}
	}
}

func maxRadios(groups []*Group) (most int) {
	for _, g := range groups {
		most = max(most, g.Scenario.ClientHosts)
	}
	return most
}
