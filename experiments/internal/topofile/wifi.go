// SPDX-License-Identifier: Apache-2.0

package topofile

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/topology"
)

// wifiEditor applies the scenario key "wifi" to a topology file.
type wifiEditor struct {
	s   *scenario.Scenario
	t   *topology.Topology // the file before the first change
	doc *strict.Document
	// origins maps each changed key of the file to the scenario key that has set it.
	origins map[string]string
}

// applyWiFi returns the topology file with the scenario's Wi-Fi settings.
func applyWiFi(s *scenario.Scenario, file *scenario.File) (_ *scenario.File, err error) {
	e := &wifiEditor{s: s, origins: map[string]string{}}
	if e.t, err = Parse(file.Path, file.Data); err != nil {
		return nil, err
	}
	if e.doc, err = strict.Parse(file.Path, file.Data); err != nil {
		return nil, err
	}
	for _, step := range []func() error{e.setChannels, e.setPlaces, e.moveFarReplicas} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	data, err := yaml.Marshal(e.doc.Root)
	if err != nil {
		return nil, err
	}
	_, err = topology.Parse(file.Path, data)
	if invalid, ok := errors.AsType[*strict.Error](err); ok { // point to the scenario instead of the generated file
		key, known := e.origins[invalid.Path]
		if !known {
			return nil, e.errorf("wifi", "in the changed topology, %s: %s", invalid.Path, invalid.Msg)
		}
		return nil, e.errorf(key, "%s", invalid.Msg)
	}
	return scenario.NewFile(file.Path, "", data), err
}

func (e *wifiEditor) errorf(key, format string, args ...any) error {
	return e.s.Document().Errorf(key, format, args...)
}

func (e *wifiEditor) isOnWiFi(place int) bool { return e.t.RadioOf(place).Rate > 0 }

// set sets a key of a mapping in the file, unless the value is nil. The mapping is at the given path, and origin is the
// scenario's section that has the same key.
func set[T any](e *wifiEditor, mapping *yaml.Node, path, origin, key string, value *T) {
	if value != nil {
		*child(mapping, key) = *scalar(fmt.Sprint(*value))
		e.origins[path+"."+key] = origin + "." + key
	}
}

func (e *wifiEditor) setChannels() error {
	if !slices.ContainsFunc(e.t.Channels, func(c topology.Channel) bool { return !c.Plain }) {
		return e.errorf("wifi", "topology %s has no shared Wi-Fi channel; choose site-2.4ghz, site-5ghz, site-wired or "+
			"a file with channels, or leave wifi out", e.s.Topology)
	}
	w := e.s.WiFi
	for _, c := range e.t.Channels {
		if c.Plain {
			continue
		}
		keys, path := child(child(e.doc.Root, "channels"), c.Name), "channels."+c.Name
		set(e, keys, path, "wifi", "rate", w.Rate)
		set(e, keys, path, "wifi", "preamble", w.Preamble)
		set(e, keys, path, "wifi", "neighbours", w.Neighbours)
		set(e, keys, path, "wifi", "queue", (*int64)(w.Queue))
	}
	for place := range e.t.Places {
		if e.isOnWiFi(place) && !e.doc.Has(fmt.Sprintf("places[%d].radio.errors", place)) {
			e.setRadio(place, "wifi", scenario.Radio{Errors: w.Errors})
		}
	}
	return nil
}

func (e *wifiEditor) setRadio(place int, origin string, r scenario.Radio) {
	if r == (scenario.Radio{}) {
		return
	}
	keys, path := child(child(e.doc.Root, "places").Content[place], "radio"), fmt.Sprintf("places[%d].radio", place)
	set(e, keys, path, origin, "rate", r.Rate)
	set(e, keys, path, origin, "errors", r.Errors)
}

func (e *wifiEditor) setPlaces() error {
	for _, name := range slices.Sorted(maps.Keys(e.s.WiFi.Places)) {
		key := "wifi.places." + name
		found, err := FindPlaces(e.s, key, []string{name}, e.t)
		if err != nil {
			return err
		}
		if !e.isOnWiFi(found[0]) {
			return e.errorf(key, "this place of topology %s is not on a Wi-Fi channel; leave it out", e.s.Topology)
		}
		e.setRadio(found[0], key, e.s.WiFi.Places[name])
	}
	return nil
}

// moveFarReplicas moves each far replica to a copy of its place. No other host moves.
func (e *wifiEditor) moveFarReplicas() error {
	far := e.s.WiFi.Far
	if far == nil {
		return nil
	}
	if err := e.checkFarReplicas(far); err != nil {
		return err
	}
	t := *e.t
	t.Places = slices.Clone(t.Places)
	count := e.s.Machines()
	places := slices.Repeat(t.Replicas, count/len(t.Replicas)+1)[:count]
	copies := map[int]int{}
	for _, id := range far.Replicas {
		original := places[id]
		if _, copied := copies[original]; !copied {
			copies[original] = len(t.Places)
			t.Places = append(t.Places, topology.Place{Name: unusedPlaceName(&t, "far")})
			e.copyPlace(original, t.Places[len(t.Places)-1].Name)
			e.setRadio(copies[original], "wifi.far", scenario.Radio{Rate: far.Rate, Errors: far.Errors})
		}
		places[id] = copies[original]
	}
	if !e.doc.Has("gateways") { // by default, they would move along with the replicas
		if err := setPlaces(e.doc, "gateways", &t, t.Replicas); err != nil {
			return err
		}
	}
	return setPlaces(e.doc, "replicas", &t, places)
}

func (e *wifiEditor) checkFarReplicas(far *scenario.FarRadio) error {
	const key = "wifi.far.replicas"
	switch {
	case len(far.Replicas) == 0:
		return e.errorf("wifi.far", "name the far replicas, for example with %s: 1", key)
	case far.Rate == nil && far.Errors == nil:
		return e.errorf("wifi.far", "give the radio of the far replicas, for example with wifi.far.rate: 7.2Mbit/s")
	case len(e.s.Hosts) > 0 || e.s.Placement == "shared":
		return e.errorf(key, "replicas that share a machine also share its radio; leave out hosts or placement: shared")
	}
	for _, id := range far.Replicas {
		place := e.t.Replicas[id%len(e.t.Replicas)]
		switch {
		case id >= e.s.Machines():
			return e.errorf(key, "replica %d does not exist, because %s has %d replicas here; lower the id, or set n",
				id, e.s.Protocol, e.s.Machines())
		case !e.isOnWiFi(place):
			return e.errorf(key, "replica %d is not on a Wi-Fi channel in topology %s; choose site-2.4ghz or site-5ghz, "+
				"or change the devices' radios with wifi.places", id, e.s.Topology)
		case e.t.Places[place].Uplink != nil:
			return e.errorf(key, "replica %d shares an uplink with the other hosts of its place, and cannot leave it; "+
				"change the whole place with wifi.places", id)
		}
	}
	return nil
}

func unusedPlaceName(t *topology.Topology, base string) string {
	name := base
	for i := 2; slices.ContainsFunc(t.Places, func(p topology.Place) bool { return p.Name == name }); i++ {
		name = fmt.Sprint(base, "-", i)
	}
	return name
}

// copyPlace appends a copy of a place to the file. The copy has the same paths as the original, and the path between
// the two is the path within the original.
func (e *wifiEditor) copyPlace(place int, name string) {
	original, places := e.t.Places[place].Name, child(e.doc.Root, "places")
	twin := copyNode(places.Content[place])
	*child(twin, "name") = *scalar(name)
	places.Content = append(places.Content, twin)

	paths := child(e.doc.Root, "paths")
	paths.Kind = yaml.SequenceNode
	isWithin := func(entry *yaml.Node) bool {
		from, to := pathEnds(entry)
		return from.Value == original && to.Value == original
	}
	if !slices.ContainsFunc(paths.Content, isWithin) {
		within := copyNode(child(e.doc.Root, "within"))
		*child(within, "from") = *scalar(original)
		*child(within, "to") = *scalar(original)
		paths.Content = append(paths.Content, within)
	}
	copyPaths(paths, original, name)
	if e.doc.Has("changes") {
		copyPaths(child(e.doc.Root, "changes"), original, name)
	}
}

// copyPaths repeats each entry of a list of paths for the copy of a place, at either end and at both.
func copyPaths(list *yaml.Node, original, twin string) {
	add := func(entry *yaml.Node, from, to string) {
		entry = copyNode(entry)
		first, second := pathEnds(entry)
		first.Value, second.Value = from, to
		list.Content = append(list.Content, entry)
	}
	for _, entry := range list.Content {
		switch from, to := pathEnds(entry); {
		case from.Value == original && to.Value == original:
			add(entry, twin, twin)
			add(entry, original, twin)
			if lookup(entry, "between") == nil { // a one-way entry
				add(entry, twin, original)
			}
		case from.Value == original:
			add(entry, twin, to.Value)
		case to.Value == original:
			add(entry, from.Value, twin)
		}
	}
}

// pathEnds returns the names of the two places in a valid entry of "paths" or "changes".
func pathEnds(entry *yaml.Node) (from, to *yaml.Node) {
	if between := lookup(entry, "between"); between != nil {
		return between.Content[0], between.Content[1]
	}
	return lookup(entry, "from"), lookup(entry, "to")
}
