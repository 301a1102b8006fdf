// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Special values of Scenario.Costs that do not name a CPU profile.
const (
	// CostsNone makes all CPU work free, so that only the network is modelled.
	CostsNone = "none"
	// CostsTopology gives each host the CPU profile of the host's place (its location in the topology). A place without a
	// profile gets HostProfile.
	CostsTopology = "topology"
)

// HostProfile is the CPU profile of client hosts when CPU costs are modelled, and the default for places in the
// topology that specify no profile.
const HostProfile = "server"

// TopologyModel holds the properties of a topology that Resolve needs.
type TopologyModel struct {
	// Hash identifies the content.
	Hash string
	// Profiles lists the CPU profiles of the places with replicas or client hosts; "" for a place without a profile.
	Profiles []string
	// Lossy reports whether any path loses packets.
	Lossy bool
	// Channels reports whether the topology has shared channels.
	Channels bool
	// PacketLevel reports whether a link has properties that only the transport "tcp" simulates.
	PacketLevel bool
	// Cycle is the duration of the longest recorded trace of a link's rate, or 0. The field Changes counts the points in
	// time at which network paths change, and LastChange is the last such time.
	Cycle, LastChange time.Duration
	Changes           int
}

// model identifies the content of the embedded topology and CPU profiles that a scenario uses. Their names are not
// enough, because a new version of the program may change the content.
type model struct {
	hasChannels   bool     // the topology has shared channels
	topologyHash  string   // hash of the topology
	profileHashes []string // sorted name:hash pairs of the CPU profiles in use

	rateTraceCycle, lastPathChange time.Duration
	pathChangeCount                int
}

// NetworkVariation returns the Cycle, LastChange and Changes of a resolved scenario's [TopologyModel].
func (s *Scenario) NetworkVariation() (cycle, lastChange time.Duration, changes int) {
	return s.model.rateTraceCycle, s.model.lastPathChange, s.model.pathChangeCount
}

// resolveModels chooses the default CPU costs if needed, and records the hashes of the topology and the profiles.
func (s *Scenario) resolveModels(c *Catalog) error {
	var named []string
	top := TopologyModel{}
	if c.TopologyModel != nil {
		var err error
		if top, err = c.TopologyModel(s.Topology, s.EffectiveTopology()); err != nil {
			return s.doc.Errorf("topology", "%v", err)
		}
		s.model.topologyHash = top.Hash
		s.model.hasChannels = top.Channels
		s.model.rateTraceCycle, s.model.lastPathChange, s.model.pathChangeCount = top.Cycle, top.LastChange, top.Changes
		if (top.Lossy || top.Channels || top.PacketLevel) && s.Transport == "stream" && !s.doc.HasKey("transport") {
			s.Transport = "tcp"
		}
		for _, p := range top.Profiles {
			if p != "" && !contains(named, p) {
				named = append(named, p)
			}
		}
		sort.Strings(named)
	}
	if s.Costs == "" {
		if s.Costs = orElse(c.DefaultCosts, CostsNone); len(named) > 0 {
			s.Costs = CostsTopology
		}
	}
	profiles := c.Profiles
	if profiles != nil {
		profiles = append([]string{CostsNone, CostsTopology}, profiles...)
	}
	var err error
	if s.CostsFile, err = s.resolveNameOrFile(c, "costs", s.Costs, profiles, c.Profile); err != nil {
		return err
	}
	used := []string{s.Costs, HostProfile}
	switch s.Costs {
	case CostsNone:
		return nil
	case CostsTopology:
		if len(named) == 0 && c.TopologyModel != nil {
			return s.doc.Errorf("costs", "topology %s names no CPU profiles; give one of %s, or leave costs out", s.Topology, strings.Join(c.Profiles, ", "))
		}
		used = named
		if contains(top.Profiles, "") {
			used = append(used, HostProfile)
		}
	}
	if c.ProfileHash == nil {
		return nil
	}
	sort.Strings(used)
	for i, name := range used {
		if i > 0 && used[i-1] == name {
			continue
		}
		if s.Costs == CostsTopology && c.Profiles != nil && !contains(c.Profiles, name) {
			return s.doc.Errorf("topology", "%s gives its hosts the unknown CPU profile %q%s", s.Topology, name, strict.Suggest(name, c.Profiles))
		}
		var file *File
		if name == s.Costs {
			file = s.CostsFile
		}
		hash, err := c.ProfileHash(name, file)
		if err != nil {
			return s.doc.Errorf("costs", "%v", err)
		}
		if file != nil {
			name = "file"
		}
		s.model.profileHashes = append(s.model.profileHashes, name+":"+hash)
	}
	return nil
}

// modelIdentity returns the names and hashes of the topology and the costs in the canonical form.
func (s *Scenario) modelIdentity() (top, costs string) {
	top, costs = s.Topology, s.Costs
	switch {
	case s.TopologyFile != nil:
		top = "sha256:" + s.TopologyFile.SHA256
	case s.model.topologyHash != "":
		top += "@" + s.model.topologyHash
	}
	if s.CostsFile != nil {
		costs = "sha256:" + s.CostsFile.SHA256
	}
	if len(s.model.profileHashes) > 0 {
		costs = fmt.Sprintf("%s@%s", costs, strings.Join(s.model.profileHashes, ","))
	}
	return top, costs
}
