// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// featureOdds holds the probability, in percent, that a schedule includes each feature. Features are drawn
// independently.
//
// Some invariants apply only when certain features occur together, which would be rare with uniform probabilities.
// There are therefore several strategies that differ only in their featureOdds.
type featureOdds struct {
	readersPercent, twoFaultsPercent, diskLossPercent, reconfigPercent     int
	edgePercent, gatewaysPercent, sharedChannelPercent, timedClientPercent int
	// byzantinePercent is the probability that a schedule has Byzantine replicas. They all run the same attack, which is
	// drawn from the list featureOdds.attacks.
	byzantinePercent int
	attacks          []string
	// faultPercent is the probability that a schedule has slow links. A leader crash (failover) is drawn with the same
	// probability.
	faultPercent int
	// mutePercent is the probability that a leader crash, once drawn, is replaced by muting a replica (dropping its
	// outgoing messages).
	mutePercent int
	// loadDuration is the duration of the load.
	loadDuration time.Duration
}

var (
	combinedOdds = featureOdds{
		readersPercent: 40, twoFaultsPercent: 50, diskLossPercent: 40, reconfigPercent: 30, edgePercent: 50,
		gatewaysPercent: 30, sharedChannelPercent: 30, timedClientPercent: 30, byzantinePercent: 70,
		faultPercent: 40, mutePercent: 50, loadDuration: 8 * time.Second,
		attacks: []string{stealth.Censor, stealth.Omit, stealth.SlowDown},
	}
	portalsOdds = featureOdds{
		readersPercent: 15, twoFaultsPercent: 25, diskLossPercent: 30, reconfigPercent: 25, edgePercent: 50,
		sharedChannelPercent: 20, byzantinePercent: 50, faultPercent: 50, mutePercent: 50,
		loadDuration: 8 * time.Second, attacks: []string{stealth.Censor, stealth.Omit, stealth.SlowDown},
	}
	readersOdds = featureOdds{
		readersPercent: 100, twoFaultsPercent: 80, diskLossPercent: 70, reconfigPercent: 10, edgePercent: 50,
		gatewaysPercent: 10, sharedChannelPercent: 10, timedClientPercent: 5, byzantinePercent: 50, faultPercent: 80,
		loadDuration: 7 * time.Second, attacks: []string{stealth.Omit},
	}
	// The load outlasts the liveness bound, because a censored client is often served once the others stop sending.
	censorshipOdds = featureOdds{
		readersPercent: 5, twoFaultsPercent: 30, diskLossPercent: 10, reconfigPercent: 10, edgePercent: 50,
		gatewaysPercent: 10, sharedChannelPercent: 20, timedClientPercent: 5, byzantinePercent: 100,
		faultPercent: 10, loadDuration: maxTimelyWait + 10*time.Second, attacks: []string{stealth.Censor},
	}
	stableLeaderOdds = featureOdds{
		readersPercent: 5, twoFaultsPercent: 15, edgePercent: 80, gatewaysPercent: 10, sharedChannelPercent: 15,
		timedClientPercent: 95, loadDuration: 24 * time.Second,
	}
	slowLeaderOdds = featureOdds{
		readersPercent: 5, twoFaultsPercent: 10, edgePercent: 100, gatewaysPercent: 5, sharedChannelPercent: 10,
		timedClientPercent: 90, byzantinePercent: 100, loadDuration: 16 * time.Second,
		attacks: []string{stealth.SlowDown},
	}
)

// drawCombinedSchedule returns a schedule that combines features according to st.odds. The schedule has default
// timeouts, a light open-loop load and a network that is timely after GST.
func (sp *Space) drawCombinedSchedule(seed int64, st Strategy) Schedule {
	o, d, s := st.odds, sp.randomStream(seed, "features"), sp.newScenario(seed, st)
	if d.percentChance(o.twoFaultsPercent) {
		s.F = 2
	}
	s.N, s.Options.Set = sp.entry.Replicas(s.F), make(map[string]string)
	s.Topology, s.Transport, s.Costs = "lan-1ms", "stream", scenario.CostsNone
	s.Checks.Linearizability, s.Checks.Timely = false, true // histories are still checked against the agreed order
	s.Window = scenario.Window{Measure: strict.Duration(o.loadDuration)}
	horizon := min(o.loadDuration*3/4, 8*time.Second)

	s.Clients, s.ClientHosts = int(d.between(32, 64)), int(d.between(1, 2))
	if d.oneIn(4) {
		s.Clients = int(d.between(2, 8))
	}
	w := &s.Workload
	w.App, w.Kind, w.Keys = oneOf(d, sp.apps...), workloads.Open, 4
	w.Rate, w.Timeout = strict.Rate(d.logUniform(2, 8)*1e6), strict.Duration(time.Hour)

	s.Options.Set[edge.Name] = strconv.FormatBool(d.percentChance(o.edgePercent))
	if d.percentChance(o.sharedChannelPercent) {
		s.Topology, s.Transport = oneOf(d, sharedChannelTopologies...), "tcp"
	}
	if d.percentChance(o.gatewaysPercent) && sp.customApp == "" {
		s.Gateways = new(scenario.Gateways)
		s.Gateways.SetDefaults()
		s.Gateways.Count = int(d.between(1, 3))
	}
	if st.Name == portalsStrategy {
		sp.drawPortals(s, horizon, sp.randomStream(seed, "portals"))
	}
	if d.percentChance(o.readersPercent) {
		s.Gossip = newFollowerGossipSpec(1, d.IntN(2))
		s.Options.Set[scenario.BlockOption], s.Options.Set[certificatesOption] = "1", deployedCertificateCount
	}
	if d.percentChance(o.reconfigPercent) {
		s.Membership = drawReconfigurations(s, sp.entry, 1, horizon, sp.randomStream(seed, "members"))
	}
	sp.applyFixedOptions(&s.Options)
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: horizon}
	if d.percentChance(o.byzantinePercent) && !sp.benign {
		f.byzantine = sp.addColluders(s, oneOf(d, o.attacks...), sp.randomStream(seed, "adversaries"))
	} else if r := sp.randomStream(seed, "misroute"); o.byzantinePercent > 0 && !sp.benign && hasReaders(s) && r.oneIn(3) {
		f.byzantine = sp.addMisrouters(s, r)
	}
	if d.percentChance(o.timedClientPercent) {
		addTimedClient(s, f.byzantine, sp.randomStream(seed, "timed client"))
		if links := sp.randomStream(seed, "links"); s.Transport == "stream" && s.Gossip == nil && links.oneIn(3) {
			narrowReplicaLinks(s, links)
		}
	}
	// Count how many more replicas may be faulty. Exceeding f would void the guarantees of an XFT protocol (anarchy).
	spare := s.F - len(f.byzantine)
	if d.percentChance(o.diskLossPercent) && !sp.benign && (spare > 0 || d.oneIn(4)) {
		f.loseDisk(spare)
		spare--
	}
	if d.percentChance(o.faultPercent) {
		f.addSlowLinks()
	}
	if d.percentChance(o.faultPercent) && !s.Volatile() && (spare > 0 || sp.entry.FaultModel != protocols.CrossFault) {
		if d.percentChance(o.mutePercent) {
			f.muteReplica()
		} else {
			f.addLateFailover()
		}
	}
	if st.Name == portalsStrategy && !sp.benign {
		sp.maybeMakePortalByzantine(s, horizon, sp.randomStream(seed, "hostile portal"))
	}
	f.sortFaults()
	return sp.newSchedule(seed, st, s)
}

// durationBetween draws a time from lo to hi in whole milliseconds.
func (d draw) durationBetween(lo, hi time.Duration) strict.Duration {
	return strict.Duration(time.Duration(d.between(lo.Milliseconds(), hi.Milliseconds())) * time.Millisecond)
}

// loseDisk wipes a replica's disk early in the run. The parameter "spare" is the number of further replicas that may be
// faulty. If spare is 0, the victim is a replica that is already Byzantine. If spare exceeds 1, the messages from one
// peer to the victim are usually held back, so the victim has to recover with incomplete information.
func (f *faultDraw) loseDisk(spare int) {
	pair := f.Perm(f.s.N)
	if spare == 0 {
		pair[0] = oneOf(f.draw, f.byzantine...)
	}
	wipe := scenario.Fault{
		Kind: "crash", Disk: "wipe", Nodes: replicaNodes(pair[:1]), At: f.durationBetween(0, f.horizon/4),
		For: f.durationBetween(time.Millisecond, f.horizon/16),
	}
	f.s.Faults = append(f.s.Faults, wipe)
	if spare > 1 && !f.oneIn(4) {
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "clog", From: replicaNodes(pair[1:2]), To: wipe.Nodes, At: wipe.At, For: wipe.For + f.durationBetween(f.horizon/16, f.horizon/2),
		})
	}
}

// addSlowLinks delays the messages of a few replicas to some others, by less than the default timeouts.
func (f *faultDraw) addSlowLinks() {
	for _, from := range f.subset(f.s.N, 2) {
		to := slices.DeleteFunc(f.Perm(f.s.N), func(r int) bool { return r == from })
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "slow-link", From: replicaNodes([]int{from}), To: replicaNodes(to[:f.between(1, int64(len(to)))]),
			For: strict.Duration(f.horizon), Delay: f.durationBetween(time.Millisecond, 200*time.Millisecond),
		})
	}
}

// muteReplica drops the outgoing messages of one of the lowest-numbered replicas for longer than a view change takes.
// The replica still receives proposals, so it may execute requests that it later has to roll back.
func (f *faultDraw) muteReplica() {
	at := f.durationBetween(0, f.horizon/2)
	f.s.Faults = append(f.s.Faults, scenario.Fault{
		Kind: "isolate", OneWay: true, Nodes: replicaNodes([]int{f.IntN(f.s.F + 1)}), At: at, For: strict.Duration(f.horizon) - at,
	})
}

// addLateFailover crashes the leader late in the run, so that a view change has to preserve the state left by earlier
// faults.
func (f *faultDraw) addLateFailover() {
	at := f.durationBetween(f.horizon/2, f.horizon*3/4)
	f.s.Faults = append(f.s.Faults, scenario.Fault{
		Kind: "crash", Nodes: []scenario.Node{scenario.Primary}, At: at, For: strict.Duration(f.horizon) - at,
	})
}
