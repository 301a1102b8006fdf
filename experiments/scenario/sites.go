// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Grouped is the Placement in which consecutive replicas share a site.
const Grouped = "grouped"

// Sites are site names, written as a list or as a comma-separated string.
type Sites []string

// DecodeNode implements strict.NodeDecoder.
func (s *Sites) DecodeNode(v *strict.Value) (err error) {
	*s, err = decodeList(v)
	if slices.Contains(*s, "") {
		return v.Errorf("the name of a site is empty; remove the extra comma")
	}
	return err
}

// decodeList returns the trimmed entries of a list or of a comma-separated string.
func decodeList(v *strict.Value) (entries []string, _ error) {
	if v.IsList() {
		if err := v.Decode(&entries); err != nil {
			return nil, err
		}
	} else if text, err := v.Text(); err != nil {
		return nil, err
	} else {
		entries = strings.Split(text, ",")
	}
	for i := range entries {
		entries[i] = strings.TrimSpace(entries[i])
	}
	return entries, nil
}

// JSONSchema implements strict.Schematic.
func (*Sites) JSONSchema() map[string]any {
	return map[string]any{"type": []string{"array", "string"}, "items": map[string]any{"type": "string"}}
}

// SiteKey returns the name of the first scenario key that rearranges the topology's sites: "sites", "replica_sites" or
// "placement". It returns "" if the sites are unchanged.
func (s *Scenario) SiteKey() string {
	switch {
	case len(s.Sites) > 0:
		return "sites"
	case len(s.ReplicaSites) > 0:
		return "replica_sites"
	case s.Placement == Grouped:
		return "placement"
	}
	return ""
}

// EffectiveTopology returns the topology file that a resolved scenario runs on, with its sites rearranged (see
// [Scenario.SiteKey]) and its Wi-Fi settings applied. It returns nil for an unchanged embedded topology. Stored results
// contain TopologyFile instead, because that file does not depend on n.
func (s *Scenario) EffectiveTopology() *File { return cmp.Or(s.arrangedTopology, s.TopologyFile) }

func (s *Scenario) resolveSites(c *Catalog) (err error) {
	s.arrangedTopology = nil
	switch key := s.SiteKey(); {
	case key != "" && s.Mode == Cluster:
		return s.doc.Errorf(key, "in mode cluster the order of the machines places the replicas; leave %s out", key)
	case s.Mode == Cluster && s.TopologyFile == nil: // WiFi describes the real network, which is not yet calibrated
	case (key != "" || s.WiFi != nil) && c.Arrange != nil:
		s.arrangedTopology, err = c.Arrange(s)
	}
	return err
}
