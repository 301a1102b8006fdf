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

// addColluders makes up to f replicas run the same attack with the same options, and returns their ids. In most
// schedules these replicas are the first f leaders.
func (sp *Space) addColluders(s *scenario.Scenario, attack string, d draw) []int {
	replicas := d.subset(s.N, s.F)
	if !d.oneIn(4) {
		replicas = d.Perm(s.F)
		slices.Sort(replicas)
	}
	set := make(map[string]string)
	switch attack {
	case stealth.Censor:
		set["every"], set["drops"] = d.intString(2, min(s.Clients, 24)), oneOf(d, "replies", "requests", "relayed")
		if s.Gateways != nil { // the gateways are the only clients of the protocol
			set["every"] = d.intString(1, 3)
		}
		if !d.oneIn(4) {
			set["probes"] = oneOf(d, "held", "held", "random")
		}
		// Sometimes give each client its own host, so that a censored client cannot compare its latency with the latency of
		// other clients on the same host. This would have no effect with portals, because the attack then censors portals
		// rather than devices.
		if d.oneIn(4) && !s.Gateways.Options().Portals {
			s.ClientHosts = s.Clients
		}
	case stealth.Omit:
		tag := oneOf(d, s.MessageTypes(sp.entry)...).Tag
		if s.Gossip != nil && !d.oneIn(4) { // attack the layer that sends blocks to followers
			tag = smr.TagBlock
		}
		set["layer"], set["plan"] = strconv.Itoa(int(tag>>8)), d.intString(1, 1_000_000)
		set["victims"] = d.victimMask(s, replicas, false)
	case stealth.SlowDown:
		set["by"] = (d.durationBetween(8*time.Millisecond, 16*time.Millisecond) << d.IntN(4)).String()
		set["ramp"] = d.durationBetween(0, s.Window.Total()/3).String()
	}
	s.Adversaries = append(s.Adversaries,
		scenario.Adversary{Nodes: replicaNodes(replicas), Attack: attack, Options: scenario.Options{Set: set}})
	return replicas
}

// addTimedClient adds a Byzantine client that sends steadily or in bursts, and stays far below the network's capacity.
func addTimedClient(s *scenario.Scenario, byzantine []int, d draw) {
	maxBytes := 64 << 10
	if slices.Contains(sharedChannelTopologies, s.Topology) || s.Gossip != nil {
		maxBytes = 2 << 10
	}
	gap := d.durationBetween(80*time.Millisecond, 200*time.Millisecond)
	if s.Gossip != nil || s.Membership != nil { // requests are costly to simulate with these features, so send fewer
		gap *= 3
	}
	set := map[string]string{
		"victims": d.victimMask(s, byzantine, !d.oneIn(3)), "bytes": strconv.Itoa(maxBytes >> d.logUniform(0, 8)),
		"gap": gap.String(), "until": s.Window.Measure.String(),
	}
	// If there are Byzantine replicas, the client usually sends steadily, which shifts the averages that the protocol
	// measures. Otherwise the client usually sends bursts, which are more effective for a lone attacker.
	if d.oneIn(4) == (len(byzantine) > 0) {
		// use burst sizes that protocols are likely to have as their sample counts or thresholds
		set["burst"] = oneOf(d, "4", "8", "10", "16", "20")
		set["pause"] = d.durationBetween(s.Window.Total()/5, s.Window.Total()/2).String()
		set["after"] = d.durationBetween(0, s.Window.Total()/3).String() // adaptive timeouts have settled by then
	}
	s.Adversaries = append(s.Adversaries, scenario.Adversary{
		Nodes: []scenario.Node{scenario.Node("c" + strconv.Itoa(s.Clients))}, Attack: stealth.TimedClient,
		Options: scenario.Options{Set: set},
	})
	s.Clients++
}

// narrowReplicaLinks gives the replicas much slower links than the clients, and enlarges the requests of the timed
// client that was added last. A request that every replica forwards to all others then takes up to a third of the
// links' time.
func narrowReplicaLinks(s *scenario.Scenario, d draw) {
	const timePerByte = 8 * time.Second / 25_000_000
	s.Topology, s.Transport = "lan-25mbit", oneOf(d, "stream", "tcp")
	bytes := int(d.logUniform(4<<10, 256<<10))
	forwardTime := time.Duration(bytes*(s.N-1)) * timePerByte
	set := s.Adversaries[len(s.Adversaries)-1].Options.Set
	set["bytes"], set["gap"] = strconv.Itoa(bytes), max(80*time.Millisecond, 3*forwardTime).Round(time.Millisecond).String()
}

// victimMask draws up to f correct replicas, and returns their bit mask as a decimal string. If "leaders" is true,
// victimMask picks the replicas with the lowest ids, which are the first to lead.
func (d draw) victimMask(s *scenario.Scenario, byzantine []int, leaders bool) string {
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
