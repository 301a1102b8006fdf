// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// Placement describes the sites of a scenario's hosts on its effective topology t. It returns nil if the topology has
// all replicas at one place, so that there were no sites to choose from.
func Placement(s *scenario.Scenario, t *topology.Topology) *result.Placement {
	distinct := len(slices.Compact(slices.Sorted(slices.Values(t.Replicas))))
	if distinct == 1 && s.SiteKey() == "" {
		return nil
	}
	p := &result.Placement{Order: "round-robin"}
	if s.Placement == scenario.Grouped {
		p.Order = scenario.Grouped
	} else if distinct < len(t.Replicas) || len(s.Hosts) > 0 || s.Placement == "shared" {
		p.Order = "explicit"
	}
	sites := make([]result.Site, len(t.Places))
	for i := range sites {
		sites[i] = result.Site{Name: t.Places[i].Name, Replicas: []int{}}
	}
	selected, _ := topofile.FindPlaces(s, "sites", s.Sites, t) // Resolve has checked them
	for i, place := range selected {
		sites[place].Name = s.Sites[i]
	}
	var used []int
	use := func(place int) *result.Site {
		if !slices.Contains(used, place) {
			used = append(used, place)
		}
		return &sites[place]
	}
	a := Assembly{Scenario: s, Topology: t}
	for i := range s.Machines() {
		site := use(a.Place(i))
		site.Replicas = append(site.Replicas, i)
	}
	places := clientPlaces(s, t)
	switch s.Placement {
	case "shared":
		places = t.Replicas[:1]
	case "controller":
		places = places[:1]
	}
	for i, process := range s.ClientProcesses() {
		use(places[i%len(places)]).Clients += process.Count
	}
	for _, g := range hostGroups(s, t) {
		if g.scenarioKey != "n" && g.scenarioKey != "client_hosts" {
			for _, place := range g.places[:min(g.hostCount, len(g.places))] {
				use(place)
			}
		}
	}
	for _, place := range used {
		p.Sites = append(p.Sites, sites[place])
	}
	for place, site := range sites {
		if !slices.Contains(used, place) && (len(selected) == 0 || slices.Contains(selected, place)) {
			p.Unused = append(p.Unused, site.Name)
		}
	}
	return p
}

// meanHopDelay returns the mean delay of the hops along a chain of n replicas. Each hop's delay is taken at the
// quantile ppm, in parts per million.
func meanHopDelay(t *topology.Topology, n int, ppm int64) time.Duration {
	var sum time.Duration
	for i := 1; i < n; i++ {
		sum += routeDelay(t, t.Replicas[(i-1)%len(t.Replicas)], t.Replicas[i%len(t.Replicas)], ppm)
	}
	return sum / time.Duration(max(n-1, 1))
}
