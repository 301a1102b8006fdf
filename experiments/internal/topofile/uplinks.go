// SPDX-License-Identifier: Apache-2.0

package topofile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/topology"
)

// AddUplinks returns the scenario's topology file with Scenario.Uplink at every place.
func AddUplinks(s *scenario.Scenario) ([]byte, error) {
	key := contentKey(s.Topology, s.TopologyFile) + s.Uplink.ID()
	for _, path := range []string{s.Uplink.Up, s.Uplink.Down} {
		if !filepath.IsAbs(path) {
			path, _ = filepath.Abs(filepath.Join(filepath.Dir(traceBaseFile(s)), path))
		}
		if info, err := os.Stat(path); err == nil {
			key += fmt.Sprintln(path, info.Size(), info.ModTime())
		}
	}
	return uplinkFileCache.get(key, func() ([]byte, error) { return addUplinks(s) })
}

var uplinkFileCache memo[[]byte]

func addUplinks(s *scenario.Scenario) ([]byte, error) {
	fail, kind := s.Document().Errorf, s.Uplink.ID()
	source, err := Source(s.Topology, s.TopologyFile, nil)
	if err != nil {
		return nil, err
	}
	doc, err := strict.Parse(s.Topology, source.Data)
	switch {
	case err != nil:
		return nil, err
	case doc.Has("uplinks." + kind): // a recorded run's topology already has the uplinks
		return source.Data, nil
	case doc.Has("uplinks") || doc.Has("channels"):
		return nil, fail("uplink", "topology %s has shared channels or uplinks; give its places their uplinks in a "+
			"topology file instead (edgebft list topologies %[1]s)", s.Topology)
	case !doc.Has("places[1]"):
		return nil, fail("uplink", "topology %s has one site, and an uplink carries only traffic between sites; "+
			"choose a topology or a latency table with several", s.Topology)
	}
	var keys yaml.Node
	err = errors.Join(keys.Encode(uplinkKeys(s.Uplink)), doc.SetNode("uplinks."+kind, &keys, ""))
	for i := range doc.At("places").Node.Content {
		err = errors.Join(err, doc.Set(fmt.Sprintf("places[%d].uplink", i), kind, ""))
	}
	if err != nil {
		return nil, err
	}
	data, err := yaml.Marshal(doc.Root)
	if err != nil {
		return nil, err
	}
	data, err = topology.EmbedTraces(traceBaseFile(s), data)
	if e, ok := errors.AsType[*strict.Error](err); ok { // point to the scenario instead of the generated file
		return nil, fail("uplink"+strings.TrimPrefix(e.Path, "uplinks."+kind), "%s", e.Msg)
	} else if err != nil {
		return nil, fail("uplink", "%v", err)
	}
	return data, nil
}

// ParseUplink returns the model of an uplink with constant rates. The caller must not modify the model.
func ParseUplink(u *scenario.Uplink) (*topology.Uplink, error) {
	const places = `{schema: 1, name: uplink, doc: uplink, links: {l: {up: unlimited, down: unlimited, queue: 65536}},
  places: [{name: a, link: l}, {name: b, link: l}], replicas: [a], clients: [b],
  within: {delay: {median: 1ms}}, default: {delay: {median: 1ms}}}`
	s := &scenario.Scenario{Topology: "uplink", TopologyFile: scenario.NewFile("uplink", "", []byte(places)), Uplink: u}
	data, err := AddUplinks(s)
	if err != nil {
		return nil, err
	}
	t, err := LoadShared(s.Topology, scenario.NewFile(s.Topology, "", data))
	if err != nil {
		return nil, err
	}
	return t.Places[0].Uplink, nil
}

// uplinkKeys returns the keys that are set, in the form of a topology file.
func uplinkKeys(u *scenario.Uplink) map[string]any {
	keys, rtt := map[string]any{"up": u.Up, "down": u.Down, "loss_ppm": u.LossPPM}, map[string]string{}
	if u.RTT.Median != 0 {
		keys["rtt"], rtt["median"] = rtt, u.RTT.Median.String()
	}
	if u.RTT.P99 != 0 {
		keys["rtt"], rtt["p99"] = rtt, u.RTT.P99.String()
	}
	if u.Burst != 0 {
		keys["burst"] = u.Burst
	}
	if u.Queue != 0 {
		keys["queue"] = int64(u.Queue)
	}
	if u.GB != 0 {
		keys["usd_gb"] = &yaml.Node{Kind: yaml.ScalarNode, Value: u.GB.String()}
	}
	return keys
}

// traceBaseFile returns the file name against which the paths of uplink rate traces are resolved. That is the scenario
// file if a trace exists next to it, and otherwise a name in the working directory.
func traceBaseFile(s *scenario.Scenario) string {
	if doc := s.Document(); doc != nil {
		for _, name := range []string{s.Uplink.Up, s.Uplink.Down} {
			if _, err := os.Stat(filepath.Join(filepath.Dir(doc.File), name)); err == nil {
				return doc.File
			}
		}
	}
	return filepath.Base(s.Topology)
}
