// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// collude gives up to f replicas one attack with the same options, and returns them. Most often they are the first
// leaders.
func (sp *Space) collude(s *scenario.Scenario, attack string, d draw) []int {
	replicas := d.subset(s.N, s.F)
	if !d.oneIn(4) {
		replicas = d.Perm(s.F)
		slices.Sort(replicas)
	}
	set := make(map[string]string)
	switch attack {
	case stealth.Censor:
		set["every"], set["drops"] = d.number(2, min(s.Clients, 24)), oneOf(d, "replies", "requests", "relayed")
		if s.Gateways != nil { // the gateways are the only clients of the protocol
			set["every"] = d.number(1, 3)
		}
		if !d.oneIn(4) {
			set["probes"] = oneOf(d, "held", "held", "random")
		}
		// With one client per host, victims cannot compare their latency with a neighbour's. With portals, no device is a
		// victim.
		if d.oneIn(4) && !s.Gateways.Options().Portals {
			s.ClientHosts = s.Clients
		}
	case stealth.Omit:
		tag := oneOf(d, s.MessageTypes(sp.entry)...).Tag
		if s.Gossip != nil && !d.oneIn(4) { // the layer that serves readers
			tag = smr.TagBlock
		}
		set["layer"], set["plan"] = strconv.Itoa(int(tag>>8)), d.number(1, 1_000_000)
		set["victims"] = d.victims(s, replicas, false)
	case stealth.SlowDown:
		set["by"] = (d.during(8*time.Millisecond, 16*time.Millisecond) << d.IntN(4)).String()
		set["ramp"] = d.during(0, s.Window.Total()/3).String()
	}
	s.Adversaries = append(s.Adversaries,
		scenario.Adversary{Nodes: nodes(replicas), Attack: attack, Options: scenario.Options{Set: set}})
	return replicas
}

// addTimedClient adds a Byzantine client that sends steadily or in bursts, and stays far below the network's capacity.
func addTimedClient(s *scenario.Scenario, byzantine []int, d draw) {
	maxBytes := 64 << 10
	if slices.Contains(sharedChannels, s.Topology) || s.Gossip != nil {
		maxBytes = 2 << 10
	}
	gap := d.during(80*time.Millisecond, 200*time.Millisecond)
	if s.Gossip != nil || s.Membership != nil { // requests are costly to simulate
		gap *= 3
	}
	set := map[string]string{
		"victims": d.victims(s, byzantine, !d.oneIn(3)), "bytes": strconv.Itoa(maxBytes >> d.logUniform(0, 8)),
		"gap": gap.String(), "until": s.Window.Measure.String(),
	}
	// With Byzantine replicas, prefer a steady load, which influences the averages. A lone attacker gains more from
	// bursts.
	if d.oneIn(4) == (len(byzantine) > 0) {
		set["burst"] = oneOf(d, "4", "8", "10", "16", "20") // sample counts and thresholds tend to be round numbers
		set["pause"] = d.during(s.Window.Total()/5, s.Window.Total()/2).String()
		set["after"] = d.during(0, s.Window.Total()/3).String() // adaptive timeouts have settled by then
	}
	s.Adversaries = append(s.Adversaries, scenario.Adversary{
		Nodes: []scenario.Node{scenario.Node("c" + strconv.Itoa(s.Clients))}, Attack: stealth.TimedClient,
		Options: scenario.Options{Set: set},
	})
	s.Clients++
}

// victims draws a bit set of up to f correct replicas. With leaders set, they are the first in the order of leaders.
func (d draw) victims(s *scenario.Scenario, byzantine []int, leaders bool) string {
	correct := slices.DeleteFunc(d.Perm(s.N), func(r int) bool { return slices.Contains(byzantine, r) })
	if leaders {
		slices.Sort(correct)
	}
	set := 0
	for _, r := range correct[:d.between(1, int64(s.F))] {
		set |= 1 << r
	}
	return strconv.Itoa(set)
}
