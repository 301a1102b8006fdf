// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// faultChain draws faults that begin at critical moments of the protocol, each relative to an event or to the fault
// before it.
type faultChain struct {
	*faultDraw
	entry *protocols.Entry
	// order lists all replicas in the order in which they are hit. victims lists the correct ones that are left.
	order, victims []int
	// recovery is the event with which the last disk loss ends. It is nil before the first loss.
	recovery *scenario.Trigger
	// overlapIsAnarchy is set if a second victim at the same time would void the protocol's guarantees.
	overlapIsAnarchy bool
}

// chainFaults adds a chain of one to four faults. A disk is lost only after the previous loss has been repaired, so the
// chain needs one tolerated fault, however many disks it wipes.
func (sp *Space) chainFaults(f *faultDraw) {
	s := f.s
	delete(s.Options.Set, "log") // a replica without a log would be faulty after any crash
	sp.applyFixedOptions(&s.Options)
	if s.Volatile() {
		return
	}
	s.Faults = nil
	c := faultChain{faultDraw: f, entry: sp.entry, order: f.Perm(s.N)}
	if !f.oneIn(3) { // the replicas with the lowest IDs lead first, and form the first quorums
		quorum := sp.entry.QuorumSize(s.N, s.F)
		slices.SortStableFunc(c.order, func(a, b int) int { return min(a/quorum, 1) - min(b/quorum, 1) })
	}
	c.victims = slices.DeleteFunc(slices.Clone(c.order), func(r int) bool { return slices.Contains(f.byzantine, r) })
	c.overlapIsAnarchy = sp.entry.FaultModel == protocols.CrossFault && len(f.byzantine) > 0
	previous := scenario.Fault{}
	for range min(oneOf(f.draw, 1, 2, 2, 2, 3, 4), len(c.victims)) {
		previous = c.addFault(previous)
		if c.overlapIsAnarchy && previous.Disk != "wipe" {
			break
		}
	}
	chain := s.Faults
	if chain[0].On.Event == protocols.EventAccepted.String() && !f.oneIn(4) {
		bound := f.horizon / 16
		if sp.entry.FaultModel == protocols.CrossFault {
			bound = sp.deltaOf(s)
		}
		c.loseLastMessages(slices.Clone(chain), bound)
	}
	if len(f.byzantine) > 0 && !f.oneIn(3) { // the Byzantine replicas deny what they have signed so far
		s.Faults = append(s.Faults, scenario.Fault{
			Kind: "crash", Disk: "forget", Nodes: replicaNodes(f.byzantine), On: chain[0].On, For: strict.Duration(time.Microsecond),
		})
	}
}

// addFault adds the fault that follows the given one, and returns it.
func (c *faultChain) addFault(previous scenario.Fault) scenario.Fault {
	victim := c.victims[0]
	c.victims = c.victims[1:]
	fault := scenario.Fault{Nodes: replicaNodes([]int{victim}), At: c.shortDelay()}
	mayWipe := c.maxDiskLosses > 0 && (c.recovery == nil || c.oneIn(3))
	switch {
	case previous.Disk == "wipe" && c.oneIn(4): // during the recovery
		fault.On, mayWipe = previous.On, false
		fault.At += previous.At + previous.For
		if c.oneIn(2) || c.entry.FaultModel == protocols.CrossFault {
			fault.Nodes = previous.Nodes
		}
	case previous.Disk == "wipe":
		fault.On = c.recovery
	default:
		fault.On, mayWipe = c.drawMoment(victim, previous.On == nil), mayWipe && c.recovery == nil
	}
	// Most outages last long enough for the other replicas to continue without the victim.
	fault.For = c.horizonShare(8, 2)
	fault.Kind = oneOf(c.draw, "crash", "crash", "crash", "isolate", "pause")
	switch {
	case mayWipe && !c.oneIn(3):
		fault.Kind, fault.Disk, fault.For = "crash", "wipe", max(c.shortDelay(), strict.Duration(time.Microsecond))
		c.recovery = &scenario.Trigger{Event: protocols.EventProtocol.String(), Note: protocols.NoteRecovered, Node: fault.Nodes[0], Count: 1}
	case fault.Kind == "crash" && c.oneIn(3):
		fault.Disk, fault.For = "torn", strict.Duration(c.duration(0, c.horizon/8))
	}
	c.s.Faults = append(c.s.Faults, fault)
	return fault
}

// horizonShare draws a duration uniformly between two fractions of the safety phase, given by their denominators.
func (c *faultChain) horizonShare(lowest, highest time.Duration) strict.Duration {
	d := time.Duration(c.between(int64(c.horizon/lowest), int64(c.horizon/highest)))
	return strict.Duration(d.Truncate(time.Microsecond))
}

// shortDelay draws the time from an event to its fault.
func (c *faultChain) shortDelay() strict.Duration {
	if c.oneIn(2) {
		return 0
	}
	return strict.Duration(c.duration(time.Microsecond, c.horizon/64))
}

// drawMoment draws the event that triggers a fault. The first fault of a chain needs an event that occurs without any
// fault.
func (c *faultChain) drawMoment(victim int, isFirst bool) *scenario.Trigger {
	on := &scenario.Trigger{Event: protocols.EventAccepted.String(), Count: int(c.logUniform(1, 6))}
	switch {
	case isFirst && !c.oneIn(3), c.oneIn(6):
	case isFirst:
		on.Event = oneOf(c.draw, protocols.EventExecuted, protocols.EventExecuted, protocols.EventCheckpoint).String()
		on.Node = replicaNode(victim)
	case len(c.entry.Instances) > 0 && c.oneIn(2):
		reason := oneOf(c.draw, abstract.Panicked, abstract.Panicked, abstract.Complete)
		on.Event, on.Note = protocols.EventProtocol.String(), abstract.NoteStops+": "+abstract.ReasonName(reason)
	default:
		on.Event = oneOf(c.draw, protocols.EventViewChange, protocols.EventViewChange, protocols.EventNewView, protocols.EventTransfer).String()
		if c.oneIn(2) {
			on.Node, on.Count = replicaNode(victim), int(c.logUniform(1, 3))
		}
	}
	return on
}

// loseLastMessages drops the messages of the first two victims to the replicas outside one quorum, from the
// invocation of the request whose acceptance starts the chain. Only that quorum then knows the request when its members
// begin to fail. This models a send queue that a crash discards, so the loss is shorter than the synchrony bound.
func (c *faultChain) loseLastMessages(chain []scenario.Fault, bound time.Duration) {
	victims := slices.CompactFunc(chain[:min(2, len(chain))], func(a, b scenario.Fault) bool { return a.Nodes[0] == b.Nodes[0] })
	var outside []scenario.Node
	for _, r := range slices.Backward(c.order) {
		isVictim := slices.ContainsFunc(victims, func(f scenario.Fault) bool { return f.Nodes[0] == replicaNode(r) })
		if len(outside) < c.s.N-c.entry.QuorumSize(c.s.N, c.s.F) && !isVictim && !slices.Contains(c.byzantine, r) {
			outside = append(outside, replicaNode(r))
		}
	}
	if len(outside) == 0 {
		return
	}
	c.s.Transport = "datagram"
	for i, length := range []time.Duration{bound >> c.between(3, 6), bound * 9 / 10}[:len(victims)] {
		c.s.Faults = append(c.s.Faults, scenario.Fault{
			Kind: "loss", Loss: 1_000_000, From: victims[i].Nodes, To: outside, For: strict.Duration(length.Truncate(time.Microsecond)),
			On: &scenario.Trigger{Event: protocols.EventInvoked.String(), Count: chain[0].On.Count},
		})
	}
}
