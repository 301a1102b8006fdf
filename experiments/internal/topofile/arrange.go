// SPDX-License-Identifier: Apache-2.0

package topofile

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/pings"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/topology"
)

// maxListedReplicas is the maximum length of the list "replicas" in a topology file.
const maxListedReplicas = 1024

// Arrange rewrites the scenario's topology according to the scenario keys "sites", "replica_sites", "placement" and
// "wifi". The result is an ordinary topology file, on which both the simulator and real processes run.
func Arrange(s *scenario.Scenario) (*scenario.File, error) {
	key := fmt.Sprintf("%s %q %q %s %d", contentKey(s.Topology, s.TopologyFile), s.Sites, s.ReplicaSites, s.Placement, s.N)
	if s.WiFi != nil {
		settings, err := strict.Canonical(s.WiFi)
		if err != nil {
			return nil, err
		}
		key += fmt.Sprint(string(settings), s.Machines(), s.Hosts)
	}
	return arrangementCache.get(key, func() (*scenario.File, error) { return arrange(s) })
}

var arrangementCache memo[*scenario.File]

func arrange(s *scenario.Scenario) (*scenario.File, error) {
	source, err := Source(s.Topology, s.TopologyFile, nil)
	if err != nil {
		return nil, err
	}
	t, err := Parse(source.Path, source.Data)
	if err != nil {
		return nil, err
	}
	doc, err := strict.Parse(source.Path, source.Data)
	if err != nil {
		return nil, err
	}
	// Each step rewrites doc. t is its parsed form.
	for _, step := range []func(*scenario.Scenario, *topology.Topology, *strict.Document) error{
		selectSites, placeReplicas,
	} {
		if err := step(s, t, doc); err != nil {
			return nil, err
		}
	}
	data, err := yaml.Marshal(doc.Root)
	arranged := scenario.NewFile(source.Path, "", data)
	if err != nil || s.WiFi == nil {
		return arranged, err
	}
	return applyWiFi(s, arranged)
}

// selectSites puts the replicas at the selected sites, and removes all hosts from the replica sites that are not
// selected. Places that never had replicas, such as device locations, keep their hosts.
func selectSites(s *scenario.Scenario, t *topology.Topology, doc *strict.Document) error {
	selected, err := FindPlaces(s, "sites", s.Sites, t)
	if err != nil || len(selected) == 0 {
		return err
	}
	for i, place := range selected {
		if slices.Contains(selected[:i], place) {
			return s.Document().Errorf("sites", "%v", pings.SelectedTwice(s.Sites[i]))
		}
	}
	dropped := func(place int) bool { return slices.Contains(t.Replicas, place) && !slices.Contains(selected, place) }
	for i, before := range [][]int{t.Clients, t.Gateways, t.Devices} {
		key := []string{"clients", "gateways", "devices"}[i]
		if !doc.Has(key) {
			continue
		}
		places := slices.DeleteFunc(slices.Clone(before), dropped)
		if len(places) == 0 || slices.Equal(before, t.Replicas) {
			places = selected
		}
		if err := setPlaces(doc, key, t, places); err != nil {
			return err
		}
	}
	t.Replicas = selected
	return setPlaces(doc, "replicas", t, selected)
}

// placeReplicas applies replica_sites and the grouped placement. No other host moves.
func placeReplicas(s *scenario.Scenario, t *topology.Topology, doc *strict.Document) error {
	key := "replica_sites"
	places, err := FindPlaces(s, key, s.ReplicaSites, t)
	if err != nil {
		return err
	} else if len(places) == 0 {
		places = t.Replicas
	}
	if s.Placement == scenario.Grouped {
		key, places = "placement", groupedPlacement(places, s.N)
	}
	if len(places) > maxListedReplicas {
		return s.Document().Errorf(key, "at most %d replicas can be placed by site, not %d; leave %s out",
			maxListedReplicas, len(places), key)
	}
	// Keep the gateways at the replicas' original places. By default they would move along with the replicas.
	if !doc.Has("gateways") && !slices.Equal(places, t.Replicas) {
		if err := setPlaces(doc, "gateways", t, t.Replicas); err != nil {
			return err
		}
	}
	return setPlaces(doc, "replicas", t, places)
}

// groupedPlacement returns the place of each of n replicas, with consecutive replicas together. Each place gets as many
// replicas as with round-robin placement.
func groupedPlacement(places []int, n int) []int {
	each := slices.Repeat(places, n/len(places)+1)[:n]
	slices.SortFunc(each, func(a, b int) int { return slices.Index(places, a) - slices.Index(places, b) })
	return each
}

// FindPlaces returns the indices of the wanted places. Its errors point to the given key of the scenario.
func FindPlaces(s *scenario.Scenario, key string, wanted []string, t *topology.Topology) (places []int, err error) {
	var names []string
	for i := range t.Places {
		names = append(names, t.Places[i].Name)
	}
	for _, name := range wanted {
		place, err := pings.Find(name, names)
		if err != nil {
			return nil, s.Document().Errorf(key, "topology %s: %v", s.Topology, err)
		}
		places = append(places, place)
	}
	return places, nil
}

func setPlaces(doc *strict.Document, key string, t *topology.Topology, places []int) error {
	list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, place := range places {
		list.Content = append(list.Content, scalar(t.Places[place].Name))
	}
	return doc.SetNode(key, list, "")
}
