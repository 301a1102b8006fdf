// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// featureOdds holds the probability, in percent, that a schedule includes each feature. Features are drawn
// independently.
//
// Some invariants apply only when certain features occur together, which would be rare with uniform probabilities.
// There are therefore several strategies that differ only in their featureOdds.
type featureOdds struct {
	readers, twoFaults, diskLoss, reconfiguration, edge, gateways, sharedChannel, timedClient int
	// byzantinePercent is the probability that a schedule has Byzantine replicas. They all run the same attack, which is
	// drawn from the field attacks.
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
		readers: 40, twoFaults: 50, diskLoss: 40, reconfiguration: 30, edge: 50, gateways: 30, sharedChannel: 30,
		timedClient: 30, byzantinePercent: 70, faultPercent: 40, mutePercent: 50, loadDuration: 8 * time.Second,
		attacks: []string{stealth.Censor, stealth.Omit, stealth.SlowDown},
	}
	portalsOdds = featureOdds{
		readers: 15, twoFaults: 25, diskLoss: 30, reconfiguration: 25, edge: 50, sharedChannel: 20, byzantinePercent: 50,
		faultPercent: 50, mutePercent: 50, loadDuration: 8 * time.Second, attacks: []string{stealth.Censor, stealth.Omit, stealth.SlowDown},
	}
	readersOdds = featureOdds{
		readers: 100, twoFaults: 80, diskLoss: 70, reconfiguration: 10, edge: 50, gateways: 10, sharedChannel: 10,
		timedClient: 5, byzantinePercent: 50, faultPercent: 80, loadDuration: 7 * time.Second, attacks: []string{stealth.Omit},
	}
	// The load outlasts the liveness bound, because a censored client is often served once the others stop sending.
	censorshipOdds = featureOdds{
		readers: 5, twoFaults: 30, diskLoss: 10, reconfiguration: 10, edge: 50, gateways: 10, sharedChannel: 20,
		timedClient: 5, byzantinePercent: 100, faultPercent: 10, loadDuration: maxTimelyWait + 10*time.Second, attacks: []string{stealth.Censor},
	}
	stableLeaderOdds = featureOdds{
		readers: 5, twoFaults: 15, edge: 80, gateways: 10, sharedChannel: 15, timedClient: 95, loadDuration: 24 * time.Second,
	}
	slowLeaderOdds = featureOdds{
		readers: 5, twoFaults: 10, edge: 100, gateways: 5, sharedChannel: 10, timedClient: 90, byzantinePercent: 100,
		loadDuration: 16 * time.Second, attacks: []string{stealth.SlowDown},
	}
)

// drawCombinedSchedule returns a schedule that combines features according to st.odds. The schedule has default
// timeouts, a light open-loop load and a network that is timely after GST.
func (sp *Space) drawCombinedSchedule(seed int64, st Strategy) Schedule {
	o, d, s := st.odds, sp.stream(seed, "features"), sp.newScenario(seed, st)
	if d.percent(o.twoFaults) {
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

	s.Options.Set[edge.Name] = strconv.FormatBool(d.percent(o.edge))
	if d.percent(o.sharedChannel) {
		s.Topology, s.Transport = oneOf(d, sharedChannels...), "tcp"
	}
	if d.percent(o.gateways) && sp.customApp == "" {
		s.Gateways = new(scenario.Gateways)
		s.Gateways.SetDefaults()
		s.Gateways.Count = int(d.between(1, 3))
	}
	if st.Name == portalsStrategy {
		sp.drawPortals(s, horizon, sp.stream(seed, "portals"))
	}
	if d.percent(o.readers) {
		s.Gossip = followersOf(1, d.IntN(2))
		s.Options.Set[scenario.BlockOption], s.Options.Set[certificatesOption] = "1", deployedCertificates
	}
	if d.percent(o.reconfiguration) {
		s.Membership = drawReconfigurations(s, sp.entry, 1, horizon, sp.stream(seed, "members"))
	}
	sp.applyFixedOptions(&s.Options)
	f := faultDraw{draw: sp.stream(seed, "faults"), s: s, horizon: horizon}
	if d.percent(o.byzantinePercent) && !sp.benign {
		f.byzantine = sp.addColluders(s, oneOf(d, o.attacks...), sp.stream(seed, "adversaries"))
	}
	if d.percent(o.timedClient) {
		addTimedClient(s, f.byzantine, sp.stream(seed, "timed client"))
	}
	// Count how many more replicas may be faulty. Exceeding f would void the guarantees of an XFT protocol (anarchy).
	spare := s.F - len(f.byzantine)
	if d.percent(o.diskLoss) && !sp.benign && (spare > 0 || d.oneIn(4)) {
		f.loseDisk(spare)
		spare--
	}
	if d.percent(o.faultPercent) {
		f.addSlowLinks()
	}
	if d.percent(o.faultPercent) && !s.Volatile() && (spare > 0 || sp.entry.FaultModel != protocols.CrossFault) {
		if d.percent(o.mutePercent) {
			f.muteReplica()
		} else {
			f.addLateFailover()
		}
	}
	if st.Name == portalsStrategy && !sp.benign {
		sp.maybeMakePortalByzantine(s, horizon, sp.stream(seed, "hostile portal"))
	}
	f.sort()
	return sp.newSchedule(seed, st, s)
}

// durationBetween draws a time from lo to hi in whole milliseconds.
func (d draw) durationBetween(lo, hi time.Duration) strict.Duration {
	return strict.Duration(time.Duration(d.between(lo.Milliseconds(), hi.Milliseconds())) * time.Millisecond)
}

// loseDisk wipes a replica's disk early in the run. The parameter spare is the number of further replicas that may be
// faulty. If spare is 0, the victim is a replica that is already Byzantine. If spare exceeds 1, the messages from one
// peer to the victim are usually held back, so the victim has to recover with incomplete information.
func (f *faultDraw) loseDisk(spare int) {
	pair := f.Perm(f.s.N)
	if spare == 0 {
		pair[0] = oneOf(f.draw, f.byzantine...)
	}
	wipe := scenario.Fault{
		Kind: "crash", Disk: "wipe", Nodes: nodes(pair[:1]), At: f.durationBetween(0, f.horizon/4),
		For: f.durationBetween(time.Millisecond, f.horizon/16),
	}
	f.s.Faults = append(f.s.Faults, wipe)
	if spare > 1 && !f.oneIn(4) {
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "clog", From: nodes(pair[1:2]), To: wipe.Nodes, At: wipe.At, For: wipe.For + f.durationBetween(f.horizon/16, f.horizon/2),
		})
	}
}

// addSlowLinks delays the messages of a few replicas to some others, by less than the default timeouts.
func (f *faultDraw) addSlowLinks() {
	for _, from := range f.subset(f.s.N, 2) {
		to := slices.DeleteFunc(f.Perm(f.s.N), func(r int) bool { return r == from })
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "slow-link", From: nodes([]int{from}), To: nodes(to[:f.between(1, int64(len(to)))]),
			For: strict.Duration(f.horizon), Delay: f.durationBetween(time.Millisecond, 200*time.Millisecond),
		})
	}
}

// muteReplica drops the outgoing messages of one of the lowest-numbered replicas for longer than a view change takes.
// The replica still receives proposals, so it may execute requests that it later has to roll back.
func (f *faultDraw) muteReplica() {
	at := f.durationBetween(0, f.horizon/2)
	f.s.Faults = append(f.s.Faults, scenario.Fault{
		Kind: "isolate", OneWay: true, Nodes: nodes([]int{f.IntN(f.s.F + 1)}), At: at, For: strict.Duration(f.horizon) - at,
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
