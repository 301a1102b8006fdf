// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols"
)

// hasReaders reports whether portals or followers read the blocks of a drawn scenario.
func hasReaders(s *scenario.Scenario) bool { return s.Gateways.Options().Portals || s.Gossip.Tiered() }

// drawForwarder sends the CONFIRMs through a forwarder in half of the schedules, unless the option is already set.
// Schedules have too few replicas to derive a forwarder.
func (sp *Space) drawForwarder(s *scenario.Scenario, d draw) {
	_, fixed := s.Options.Set[certroute.ForwarderOption]
	_, hasBlocks := s.Options.Set[scenario.BlockOption]
	declared := slices.ContainsFunc(sp.entry.Options, func(o protocols.Option) bool {
		return o.Name == certroute.ForwarderOption
	})
	if declared && !fixed && (hasBlocks || hasReaders(s)) && d.oneIn(2) {
		s.Options.Set[certroute.ForwarderOption] = "2"
	}
}

// addMisrouters makes up to f replicas attack the routing of certificates, and returns their ids. In most schedules,
// one of them is the forwarder of the first term.
func (sp *Space) addMisrouters(s *scenario.Scenario, d draw) []int {
	replicas, forwarder := d.subset(s.N, s.F), s.N-1
	if sp.entry.FaultModel == protocols.CrossFault {
		forwarder = s.F
	}
	if !slices.Contains(replicas, forwarder) && !d.oneIn(4) {
		replicas[0] = forwarder
		slices.Sort(replicas)
	}
	set := drawMisrouteOptions(d)
	if d.oneIn(2) {
		set["victims"] = d.victimMask(s, replicas, d.oneIn(2))
	}
	s.Adversaries = append(s.Adversaries,
		scenario.Adversary{Nodes: replicaNodes(replicas), Attack: stealth.Misroute, Options: scenario.Options{Set: set}})
	return replicas
}

func drawMisrouteOptions(d draw) map[string]string {
	return map[string]string{
		"treatment": oneOf(d, "withhold", "delay", "thin", "forge"), "leases": strconv.FormatBool(d.oneIn(3)),
		"by": (d.durationBetween(50*time.Millisecond, 100*time.Millisecond) << d.IntN(6)).String(),
	}
}
