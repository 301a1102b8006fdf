// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Local measures gossip among real processes in the same way as Meter measures a simulation. Times and rounds count
// from the start of the load; the first round begins one round after that.
type Local struct {
	meter    *Meter
	from, to Counters
}

// NewLocal returns a Local for a scenario with gossip.
func NewLocal(s *scenario.Scenario) (*Local, error) {
	c, err := s.Gossip.Config(s.Seed)
	if err != nil {
		return nil, err
	}
	var named protocols.Group
	for i := range s.Adversaries {
		named = append(named, assembly.NodeIDs(s.Adversaries[i].Nodes)...)
	}
	deviates := func(id protocols.NodeID) bool {
		return memberIndexOf(id) >= 0 && (memberIndexOf(id) < s.Gossip.Riders() || named.Index(id) >= 0)
	}
	members := s.Gossip.Nodes + s.Gossip.Leaves
	g := NewMeter(s, &assembly.Gossip{Config: c, Members: make([]protocols.Node, members)}, deviates)
	counters := func() Counters {
		return Counters{
			wireBytes: make([]int64, members), publishedSizeBits: make([]int64, members),
			followers: followerCounters{relaysByStatus: make(map[string]int64)},
		}
	}
	return &Local{meter: g, from: counters(), to: counters()}, nil
}

// Deliver records that a member received an update. The last two arguments are the rounds of its creation and arrival.
func (l *Local) Deliver(member int, at time.Duration, created, in uint64) {
	l.meter.onDelivered(scenario.FirstMember+protocols.NodeID(member), protocols.Time(at), in, &pag.Update{Created: created})
}

// Certified records when the block that ends at a height was first certified. Call it before Applied.
func (l *Local) Certified(at time.Duration, height uint64) {
	l.meter.blocks.recordCertificate(protocols.Time(at), height)
}

// Applied records when a relay or leaf reached a height. For each member, call it in ascending order of height.
func (l *Local) Applied(member int, at time.Duration, height uint64) {
	l.meter.onAdvanced(member, protocols.Time(at), height)
}

// Deviates reports whether a member is a free rider or runs another attack.
func (l *Local) Deviates(member int) bool {
	return l.meter.isByzantine(scenario.FirstMember + protocols.NodeID(member))
}

// Blame records a proof of misbehaviour against member. The parameter "by" is the member that found the proof.
func (l *Local) Blame(by, member int, at time.Duration, kind string, round uint64) {
	l.meter.Observe(protocols.Time(at), scenario.FirstMember+protocols.NodeID(by), &protocols.Event{
		Kind: protocols.EventSuspect, Peer: scenario.FirstMember + protocols.NodeID(member), Seq: round, Note: kind,
	})
}

// Count records a member's cumulative counters at the start of the window, or at the end of the window if "end" is
// true. "wire" is the number of bytes on the wire, and "cpu" is the CPU time in ns. The last two arguments are the
// member's own traffic counts: "encoded" uses the actual message sizes, and "published" uses the sizes of the PAG
// authors' simulator (pag.PublishedSizes). The index after the last member denotes the source.
func (l *Local) Count(end bool, member int, wire, cpu int64, encoded, published *pag.Traffic) {
	c := &l.from
	if end {
		c = &l.to
	}
	c.updateCopiesSent += encoded.Copies
	switch {
	case member == len(c.wireBytes):
		c.sourceBytes = wire
	case l.meter.isMeasured[member]:
		c.wireBytes[member], c.publishedSizeBits[member] = wire, int64(published.Published())
		c.cpuNanos += cpu
		c.encodedTraffic.Add(encoded)
		c.publishedSizeTraffic.Add(published)
	}
}

// Convicted records that a validator has a proof against a relay.
func (l *Local) Convicted(member int, kind string) {
	id := scenario.FirstMember + protocols.NodeID(member)
	if _, known := l.meter.proofs[id]; !known {
		l.meter.proofs[id], l.meter.accused = proof{kind: kind}, append(l.meter.accused, id)
	}
}

// CountFollower is like [Local.Count], but for a relay or a leaf. It also records the counters in the follower's
// status.
func (l *Local) CountFollower(end bool, member int, wire int64, s *follow.Status, encoded *pag.Traffic) {
	if !l.meter.isMeasured[member] {
		return
	}
	l.Count(end, member, wire, 0, encoded, new(pag.Traffic))
	t := &l.from.followers
	if end {
		t = &l.to.followers
	}
	if t.stateTransfers += s.Transfers; member >= l.meter.spec.Nodes {
		t.peerSwitches += s.Switches
		return
	}
	t.gossipedBlocks, t.pulledBlocks = t.gossipedBlocks+s.Offered, t.pulledBlocks+s.Pulled
	t.relaysByStatus[s.Standing]++
}

// CountValidator adds the bytes that a replica's process sent in the window.
func (l *Local) CountValidator(sent int64) {
	l.to.sourceBytes += sent
	l.to.followers.validatorBytes += sent
	l.to.followers.validatorHostCount++
}

// Report fills in the gossip section of the result, and adds any violations.
func (l *Local) Report(r *result.Result, window time.Duration, evicted int) {
	l.meter.Report(r, l.from, l.to, window, !l.meter.spec.Tiered())
	if l.meter.spec.Tiered() {
		r.Gossip.Followers = l.meter.reportFollowers(&l.from, &l.to, window, false)
	}
	r.Gossip.Verdicts.Evicted = int64(evicted)
	for _, v := range l.meter.Finish(0) {
		r.Safety.Violations = append(r.Safety.Violations, result.Violation{Invariant: v.Invariant, AtS: result.Seconds(v.At), Node: int(v.Node), Detail: v.Detail})
	}
}
