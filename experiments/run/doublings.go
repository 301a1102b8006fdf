// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// resourceDoubling doubles one resource, either in a shallow copy of the scenario or in the assembly of a rerun.
type resourceDoubling struct {
	resource, description string
	changeScenario        func(*scenario.Catalog, *scenario.Scenario) error
	changeHardware        func(*assembly.Assembly)
}

// inFlightOptionPatterns match the options that bound the requests in flight: the size of a batch, and the number of
// batches. Each gets its own rerun, because doubling both would quadruple the number of requests in flight.
var inFlightOptionPatterns = []*regexp.Regexp{
	regexp.MustCompile(`(^|_)(batch|batch_max|batch_bytes)$`),
	regexp.MustCompile(`(^|_)(pipeline|window|batches|history_max)$`),
}

// clientsResource names the rerun that doubles the load.
const clientsResource = "clients"

// resourceDoublings returns one entry for each resource of the scenario that can be doubled.
func (x *run) resourceDoublings() []resourceDoubling {
	list := []resourceDoubling{x.doubleClients()}
	hardware := func(present bool, resource, change string, apply func(*assembly.Assembly)) {
		if present {
			list = append(list, resourceDoubling{resource: resource, description: change, changeHardware: apply})
		}
	}
	shared := len(x.Topology.Channels) > 0
	limited := slices.ContainsFunc(x.Topology.Places, func(p topology.Place) bool { return p.Link.Up+p.Link.Down > 0 })
	hardware(x.Costs.Charged(), "cpu", "CPU speed of replicas and gateways", doubleCPU)
	hardware(x.Costs.Charged(), "disk", "disk speed", doubleDisk)
	hardware(limited || shared, "link", "rate of each host's link", doubleLinks)
	hardware(shared, "channel", "speed of the shared channels", doubleChannels)
	if d := x.replaceSlowRadios(); d.description != "" {
		list = append(list, d)
	}
	hardware(x.Topology.HasUplinks(), "site-uplink", "rate of the sites' shared uplinks", doubleUplinks)
	for _, names := range inFlightOptionPatterns {
		if d := x.doubleOptions(names); d.description != "" {
			list = append(list, d)
		}
	}
	g := x.s.Gateways.Options()
	if g.Portals && !g.Unbundled { // without bundles, a portal already uses all its protocol clients
		list = append(list, resourceDoubling{resource: display.PortalWindow, description: "bundles in flight"})
	}
	g.Batch *= 2
	if g.Count > 0 && g.Check() == nil {
		key := "gateways.batch"
		if g.Portals {
			key = "portal.batch"
		}
		list = append(list, resourceDoubling{resource: "window", description: key, changeScenario: doubleGatewayBatch})
	}
	return list
}

// modifiedProfiles wraps a profile lookup function. The wrapper returns copies of the profiles, modified by the
// callback "change".
func modifiedProfiles(at func(place int) *profile.Profile, change func(*profile.Profile)) func(int) *profile.Profile {
	return func(place int) *profile.Profile {
		p := at(place)
		if p != nil {
			p = new(*p)
			change(p)
		}
		return p
	}
}

func halveCPUCosts(p *profile.Profile) { p.ScalePermille = max(cmp.Or(p.ScalePermille, 1000)/2, 1) }

func doubleCPU(a *assembly.Assembly) {
	a.Costs.Replica = modifiedProfiles(a.Costs.Replica, halveCPUCosts)
}

func doubleDisk(a *assembly.Assembly) {
	a.Costs.Replica = modifiedProfiles(a.Costs.Replica, func(p *profile.Profile) {
		p.Fsync, p.PerRecord, p.DiskPerByte = p.Fsync/2, p.PerRecord/2, p.DiskPerByte/2
		p.SlowSyncs = slices.Clone(p.SlowSyncs)
		for i := range p.SlowSyncs {
			p.SlowSyncs[i].Extra /= 2
		}
	})
}

// cloneTopology replaces the topology of an assembly by a copy whose places and channels may be modified.
func cloneTopology(a *assembly.Assembly) *topology.Topology {
	t := new(*a.Topology)
	t.Places, t.Channels = slices.Clone(t.Places), slices.Clone(t.Channels)
	a.Topology, a.Kernel.Topology = t, t
	return t
}

func doubleLinks(a *assembly.Assembly) {
	places := cloneTopology(a).Places
	for i := range places {
		places[i].Link.Up *= 2
		places[i].Link.Down *= 2
	}
	doubleBus := func(p *profile.Profile) { p.WiFiBus *= 2 }
	a.Costs.Replica, a.Costs.Client = modifiedProfiles(a.Costs.Replica, doubleBus), modifiedProfiles(a.Costs.Client, doubleBus)
}

func doubleChannels(a *assembly.Assembly) {
	channels := cloneTopology(a).Channels
	for i := range channels {
		channels[i].DoubleSpeed = true
	}
}

// doubleOptions doubles each protocol option whose name matches the given pattern, if the option's bounds allow it.
func (x *run) doubleOptions(names *regexp.Regexp) resourceDoubling {
	values := map[string]int64{}
	for _, o := range x.Entry.Options {
		if names.MatchString(o.Name) && (o.Kind == protocols.OptionInt || o.Kind == protocols.OptionBytes) {
			if v := 2 * int64(x.s.Options.Resolved.Int(o.Name)); v > 0 && v <= o.Max {
				values[o.Name] = v
			}
		}
	}
	return resourceDoubling{
		resource: "window", description: strings.Join(slices.Sorted(maps.Keys(values)), ", "),
		changeScenario: func(_ *scenario.Catalog, s *scenario.Scenario) error {
			s.Options.Resolved = s.Options.Resolved.With(values)
			return nil
		},
	}
}

func doubleGatewayBatch(_ *scenario.Catalog, s *scenario.Scenario) error {
	s.Gateways = new(*s.Gateways)
	s.Gateways.Batch *= 2
	return nil
}
