// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"fmt"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/followers"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Meter observes a simulation, and measures how content is delivered to gossip members, and which members are
// convicted. A scenario without gossip has a nil Meter, which counts and reports nothing.
type Meter struct {
	*assembly.Gossip
	spec                 *scenario.Gossip
	firstRound, endRound uint64 // the measured rounds are [firstRound, endRound)
	isMeasured           []bool // by member: included in the statistics
	isStopped            []bool // by member: stopped by an injected fault
	isByzantine          func(protocols.NodeID) bool

	deliveriesByMember []int64 // for updates of the measured rounds
	deliveriesByRound  []int64 // deliveries, by the round in which the update was created
	deliveriesByDelay  []int64 // indexed by the delay in rounds
	delays             *hdrhistogram.Histogram
	maxDelayNanos      int64 // in ns
	proofs             map[protocols.NodeID]proof
	accused            []protocols.NodeID // in the order of the first proof
	blocks             blockLog
	reachedHeights     []uint64 // the last block delivered to each relay and leaf
}

// proof is the first proof of misbehaviour against a member.
type proof struct {
	kind                  string
	round, detectionRound uint64
	// roundScale is the round length at detection, as a multiple of the scenario's round length. It is valid only if
	// hasTrustedTime is set.
	roundScale uint64
	// hasTrustedTime is false if only deviating members found the proof, because their detection times cannot be trusted.
	hasTrustedTime bool
}

// NewMeter returns a Meter, or nil for a scenario without gossip.
func NewMeter(s *scenario.Scenario, a *assembly.Gossip, deviates func(protocols.NodeID) bool) *Meter {
	if a == nil {
		return nil
	}
	members := s.Gossip.Nodes + s.Gossip.Leaves
	g := &Meter{
		Gossip: a, spec: s.Gossip, isByzantine: deviates, proofs: make(map[protocols.NodeID]proof),
		isMeasured: make([]bool, members), isStopped: make([]bool, members), deliveriesByMember: make([]int64, members),
		deliveriesByDelay: make([]int64, s.Gossip.Useful()+2),
	}
	g.firstRound, g.endRound = s.Gossip.Measured(s.Window)
	g.delays = hdrhistogram.New(1, int64(max(s.Gossip.Round, s.Gossip.MaxRound))*int64(s.Gossip.Useful()+2), 3)
	for i := range s.Faults {
		if f := &s.Faults[i]; slices.Contains([]string{"crash", "pause", "isolate", "leave"}, f.Kind) {
			for _, id := range assembly.NodeIDs(f.Nodes) {
				if m := memberIndexOf(id); m >= 0 {
					g.isStopped[m] = true
				}
			}
		}
	}
	for i := range g.isMeasured {
		g.isMeasured[i] = !g.isStopped[i] && !deviates(scenario.FirstMember+protocols.NodeID(i))
	}
	if g.spec.Blocks() {
		g.blocks.requestsPerBlock = int64(s.Options.Resolved.Int(scenario.BlockOption))
	}
	if g.spec.Tiered() {
		g.reachedHeights = make([]uint64, members)
		return g
	}
	g.Config.Metered = true
	if g.Blocks != nil {
		g.Blocks.Applied = g.onApplied
	} else {
		g.Config.Produce, g.Config.Deliver = g.produceUpdates, g.onDelivered
	}
	if g.spec.Way == scenario.WayPAG {
		g.Config.Sizes = pag.PublishedSizes()
	}
	return g
}

// memberIndexOf returns the number of a member, or -1.
func memberIndexOf(id protocols.NodeID) int {
	if id >= scenario.FirstMember && id < scenario.SourceID {
		return int(id - scenario.FirstMember)
	}
	return -1
}

func (g *Meter) produceUpdates(_ protocols.NodeID, round uint64) [][]byte { return g.spec.Make(round) }

func (g *Meter) onDelivered(node protocols.NodeID, now protocols.Time, round uint64, u *pag.Update) {
	m := memberIndexOf(node)
	if m < 0 || !g.isMeasured[m] {
		return
	}
	// Because of clock skew, the receiver may still be in the round before the update's creation.
	g.recordDelivery(m, u.Created, max(round, u.Created)-u.Created, now-g.roundStart(u.Created))
}

// recordDelivery records that member m received an update. The parameter "created" is the round in which the update was
// created. "rounds" is the delivery delay in rounds, and "took" is the same delay as a duration.
func (g *Meter) recordDelivery(m int, created, rounds uint64, took protocols.Time) {
	for uint64(len(g.deliveriesByRound)) <= created {
		g.deliveriesByRound = append(g.deliveriesByRound, 0)
	}
	g.deliveriesByRound[created]++
	if created < g.firstRound || created >= g.endRound {
		return
	}
	g.deliveriesByMember[m]++
	g.deliveriesByDelay[min(rounds, uint64(len(g.deliveriesByDelay)-1))]++
	delay := max(int64(took), 1)
	g.maxDelayNanos = max(g.maxDelayNanos, delay)
	_ = g.delays.RecordValue(min(delay, g.delays.HighestTrackableValue())) // clamped, so it cannot fail
}

// roundStart returns the start time of a round.
func (g *Meter) roundStart(round uint64) protocols.Time {
	return g.Config.Start.Add(time.Duration(round) * g.Config.Round)
}

// Observe implements protocols.Observer. It records certified and applied blocks, and the first proof against each
// member.
func (g *Meter) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if e.Kind == protocols.EventProtocol && e.Note == followers.NoteApplied {
		g.onAdvanced(memberIndexOf(node), at, e.Index)
	}
	if g.spec.Blocks() && node.IsReplica() && !g.isByzantine(node) && e.Kind == protocols.EventProtocol &&
		e.Note == smr.Certified {
		g.blocks.recordCertificate(at, e.Index)
	}
	if e.Kind != protocols.EventSuspect || memberIndexOf(node) < 0 || g.isByzantine(node) {
		return
	}
	if _, known := g.proofs[e.Peer]; !known && memberIndexOf(e.Peer) >= 0 {
		g.proofs[e.Peer] = proof{
			kind: e.Note, round: e.Seq, detectionRound: uint64(at.Sub(g.Config.Start) / g.roundLength()),
			roundScale: uint64(g.roundLength() / g.Config.Round), hasTrustedTime: true,
		}
		// The proof is about a forged block, certificate, epoch link or state, so it refers to no gossip round.
		if g.spec.Tiered() && e.Path == follow.Path {
			g.proofs[e.Peer] = proof{kind: "forgery", detectionRound: g.roundOf(at)}
		}
		g.accused = append(g.accused, e.Peer)
	}
}

// Finish implements protocols.Observer. A correct member must never be convicted of cheating; however, if too many
// messages get lost, it may be convicted of not responding.
func (g *Meter) Finish(at protocols.Time) (found []protocols.Violation) {
	if n := g.blocks.divergedAtHeight; n > 0 {
		found = append(found, protocols.Violation{Invariant: "root", At: at, Detail: fmt.Sprintf("members have different states after %d requests", n)})
	}
	for _, id := range g.accused {
		if p := g.proofs[id]; !g.isByzantine(id) && p.kind != pag.Refusal.String() && p.kind != pag.Unresponsive.String() {
			found = append(found, protocols.Violation{Invariant: "accountability", At: g.roundStart(p.detectionRound), Node: id, Detail: "a correct member was convicted of " + p.kind})
		}
	}
	return found
}

// trafficReporter reports the traffic that a node has sent. The nodes of every dissemination protocol implement it.
type trafficReporter interface{ Encoded() pag.Traffic }

func trafficReporterOf(n protocols.Node) trafficReporter {
	if m, ok := n.(pag.Member); ok {
		return m.Gossip()
	}
	return n.(trafficReporter)
}

// Counters holds the cumulative counters of the measured members.
type Counters struct {
	wireBytes                            []int64 // bytes on the link, by member
	publishedSizeBits                    []int64 // bits with the message sizes of pag.PublishedSizes, by member
	encodedTraffic, publishedSizeTraffic pag.Traffic
	sourceBytes, cpuNanos                int64
	updateCopiesSent                     uint64 // update copies sent, including by the source
	blockPieces                          uint64 // block pieces
	followers                            followerCounters
}

func (g *Meter) Count(st *netsim.Stats) (c Counters) {
	if g == nil {
		return c
	}
	c.wireBytes, c.publishedSizeBits = make([]int64, len(g.Members)), make([]int64, len(g.Members))
	for i := range st.Nodes {
		n := &st.Nodes[i]
		wire := wireBytes(n)
		switch m := memberIndexOf(n.ID); {
		case n.ID == scenario.SourceID:
			c.sourceBytes = wire
		// This node injects blocks into the gossip, but also acts as a client. Count only its gossip traffic.
		case g.Blocks != nil && n.ID >= scenario.FirstValidator && n.ID < scenario.FirstValidator+protocols.NodeID(len(g.Sources)):
			c.sourceBytes += int64(n.Sent[protocols.ClassGossip].Wire)
		case enrol.IsAgent(n.ID):
			c.sourceBytes += wire
		case m >= 0 && g.isMeasured[m]:
			c.wireBytes[m] = wire
			c.cpuNanos += n.CPU
		}
	}
	if g.Followers != nil {
		g.addFollowerCounters(&c, st)
		return c
	}
	for i, n := range g.Members {
		s := trafficReporterOf(n)
		t := s.Encoded()
		c.updateCopiesSent += t.Copies
		if !g.isMeasured[i] {
			continue
		}
		c.encodedTraffic.Add(&t)
		if p, ok := s.(*pag.Node); ok {
			t := p.Traffic()
			c.publishedSizeBits[i] = int64(t.Published())
			c.publishedSizeTraffic.Add(&t)
		}
	}
	for _, n := range g.Sources {
		t := trafficReporterOf(n).Encoded()
		c.updateCopiesSent += t.Copies
		if v, ok := n.(*blocks.Validator); ok {
			c.blockPieces = max(c.blockPieces, v.Pieces())
		}
	}
	return c
}

// Report fills in the gossip section of the result.
func (g *Meter) Report(r *result.Result, from, to Counters, window time.Duration, charged bool) {
	if g == nil {
		return
	}
	counted, evicted := int64(0), g.countEvicted()
	for _, c := range g.isMeasured {
		if c {
			counted++
		}
	}
	rounds := int64(g.endRound - g.firstRound)
	out := &result.Gossip{Way: g.spec.Way, Members: len(g.isMeasured), Counted: int(counted), Rounds: rounds, Updates: rounds * int64(g.spec.Updates)}
	if g.spec.Blocks() {
		out.Updates = g.countMeasuredBlocks()
		out.Blocks = g.reportBlocks(int64(to.blockPieces - from.blockPieces))
	}
	r.Gossip = out
	g.reportCoverage(out, counted)

	us := int64(window / time.Microsecond)
	kbps := func(bits int64) result.Fixed { return result.FixedRatio(bits*1000, us) }
	share := func(a, b uint64) result.Fixed {
		return result.FixedRatio(int64(b-a)*1000, us*counted)
	}
	causes := func(a, b *pag.Traffic) result.CausesKbps {
		return result.CausesKbps{
			Payload: share(a.Payload, b.Payload), Buffermap: share(a.Buffermap, b.Buffermap), Signatures: share(a.Exchange, b.Exchange),
			Monitoring: share(a.Monitoring, b.Monitoring), Disputes: share(a.Extra, b.Extra),
		}
	}
	sent := func(from, to []int64, unit int64) (u result.UploadKbps) {
		var list []int64
		sum := int64(0)
		for i, counts := range g.isMeasured {
			if counts {
				list = append(list, (to[i]-from[i])*unit)
				sum += (to[i] - from[i]) * unit
			}
		}
		if len(list) == 0 {
			return result.UploadKbps{Mean: result.None, P1: result.None, P50: result.None, P99: result.None, Max: result.None}
		}
		slices.Sort(list)
		at := func(percent int) result.Fixed { return kbps(list[(len(list)-1)*percent/100]) }
		u = result.UploadKbps{Mean: kbps(sum / int64(len(list))), P1: at(1), P50: at(50), P99: at(99), Max: at(100)}
		for i := range 21 {
			u.Twentieths = append(u.Twentieths, at(5*i))
		}
		return u
	}
	out.Upload, out.Causes = sent(from.wireBytes, to.wireBytes, 8), causes(&from.encodedTraffic, &to.encodedTraffic)
	c := &out.Causes
	c.Transport = result.None
	if counted > 0 {
		c.Transport = out.Upload.Mean - c.Payload - c.Buffermap - c.Signatures - c.Monitoring - c.Disputes
	}
	if g.spec.Way == scenario.WayPAG && !g.spec.Tiered() {
		u, c := sent(from.publishedSizeBits, to.publishedSizeBits, 1), causes(&from.publishedSizeTraffic, &to.publishedSizeTraffic)
		c.Disputes = 0 // the bandwidth figures in the PAG paper exclude disputes
		out.Published, out.PublishedCauses = &u, &c
	}
	out.SourceKbps = kbps((to.sourceBytes - from.sourceBytes) * 8)
	passed := int64(window / g.Config.Round) // rounds in the window
	travelled := passed * int64(g.spec.Updates)
	if g.Blocks != nil {
		travelled = out.Blocks.Pieces
	}
	out.Copies = result.FixedRatio(int64(to.updateCopiesSent-from.updateCopiesSent), max(travelled, 1)*int64(g.spec.Nodes-evicted))
	if g.spec.Tiered() {
		out.Copies = result.None
	}
	if g.Followers != nil {
		out.Followers = g.reportFollowers(&from, &to, window, charged)
		if g.Followers.SharesExecution() {
			r.Labels = append(r.Labels, "leaves share one execution of the blocks, and each is charged its CPU cost")
		}
	}
	if charged {
		ms := result.FixedRatio(to.cpuNanos-from.cpuNanos, passed*counted*int64(time.Millisecond))
		out.CPUMS = &ms
	}
	out.Verdicts, out.Exclusion = g.countVerdicts(int64(evicted)), g.exclusionDelay()
}

// reportCoverage fills in how many members the updates reached, and how quickly.
func (g *Meter) reportCoverage(out *result.Gossip, counted int64) {
	minDeliveries, sum := out.Updates, int64(0)
	for i, counts := range g.isMeasured {
		if counts {
			minDeliveries, sum = min(minDeliveries, g.deliveriesByMember[i]), sum+g.deliveriesByMember[i]
		}
	}
	due := out.Updates * counted
	out.Delivery = result.Delivery{Mean: result.FixedRatio(sum, due), Least: result.FixedRatio(minDeliveries, out.Updates)}
	reached := int64(0)
	out.Reached = []result.Fixed{}
	for _, percent := range []int{50, 90, 99, 100} {
		out.Coverage = append(out.Coverage, result.Coverage{Percent: percent})
	}
	for i, n := range g.deliveriesByDelay {
		reached += n
		if due > 0 {
			out.Reached = append(out.Reached, result.FixedRatio(reached, due))
		}
		for j := range out.Coverage {
			if c := &out.Coverage[j]; c.Rounds == nil && reached*100 >= due*int64(c.Percent) && due > 0 {
				rounds := int64(i) + 1
				// c.Percent is a share of the expected deliveries, but the histogram holds only the actual deliveries, so
				// rescale the percentile.
				ms := result.Millis(min(result.Quantile(g.delays, (due*int64(c.Percent)*10+sum-1)/max(sum, 1)), g.maxDelayNanos))
				c.Rounds, c.MS = &rounds, &ms
			}
		}
	}
	last := uint64(0) // the number of rounds whose updates have expired
	if n := len(g.deliveriesByRound); n > g.spec.Useful()+1 {
		last = uint64(n - g.spec.Useful() - 1)
	}
	for round := range last {
		out.Timeline = append(out.Timeline, result.GossipRound{Round: int64(round), Delivery: result.FixedRatio(g.deliveriesByRound[round], counted*g.producedInRound(round))})
	}
}

// countVerdicts counts correct, wrongful and missed convictions, and computes the detection delay.
func (g *Meter) countVerdicts(evicted int64) result.Verdicts {
	v := result.Verdicts{Kinds: make(map[string]int64), Evicted: evicted}
	for _, proved := range g.convictions() {
		if _, known := g.proofs[proved.Node]; !known && memberIndexOf(proved.Node) >= 0 {
			g.proofs[proved.Node] = proof{kind: proved.Offence.String(), round: proved.Round}
			g.accused = append(g.accused, proved.Node)
		}
	}
	delay, longest, timed := int64(0), int64(0), int64(0)
	for _, id := range g.accused {
		p := g.proofs[id]
		v.Kinds[p.kind]++
		if !g.isByzantine(id) && (!g.isStopped[memberIndexOf(id)] || p.kind != pag.Unresponsive.String()) {
			v.Wrong++
			continue
		}
		v.Right++
		if !p.hasTrustedTime {
			continue
		}
		timed++
		took := int64(max(p.detectionRound, p.round) - p.round)
		delay, longest = delay+took, max(longest, took)
	}
	if timed > 0 {
		v.Delay = &result.DetectionRounds{Mean: result.FixedRatio(delay, timed), Max: longest}
	}
	for i := range g.isMeasured {
		id := scenario.FirstMember + protocols.NodeID(i)
		if _, known := g.proofs[id]; g.isByzantine(id) && !known {
			v.Missed++
		}
	}
	return v
}
