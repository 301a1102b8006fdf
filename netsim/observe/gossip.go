// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Invariants of accountable gossip.
const (
	// Innocence requires that a correct node is never convicted of cheating. It may be convicted of an omission only if
	// it, or at least half of its monitors, had a fault.
	Innocence = "innocence"
	// Accountability requires that a node that deviates is convicted within two rounds.
	Accountability = "accountability"
	// Content requires that each delivered update matches the source's, is delivered once, and has not expired.
	Content = "content"
	// Delivery requires that, without faults, nearly all members receive all updates.
	Delivery = "delivery"
	// Membership requires that all nodes agree on the epochs, no node is excluded without cause, cheaters stay
	// excluded, and nodes that were unreachable are readmitted.
	Membership = "membership"
)

// GossipConfig configures a Gossip. It uses only numbers and IDs, and no types of the gossip protocol.
type GossipConfig struct {
	// Start is when round 0 begins, and Round is the length of a round.
	Start protocols.Time
	Round time.Duration
	// Successors is the number of members to which an update is forwarded per round, and Window the number of rounds
	// for which it is forwarded. Monitors is the number of monitors per member. Expiry is an update's lifetime in
	// rounds.
	Successors, Monitors, Window, Expiry int
	// Members are the members of the first epoch. Seed is the public seed of all epochs.
	Members []protocols.NodeID
	Seed    protocols.Digest
	// Make returns the updates that the source creates in a round.
	Make func(round uint64) [][]byte
	// Liar reports whether a node deviates from the protocol, and Shows whether its deviation must be detected.
	Liar, Shows func(protocols.NodeID) bool
	// Troubles are the injected faults. Calm is when the last temporary fault ends.
	Troubles []Trouble
	Calm     protocols.Time
	// Epochs returns all announced epochs, including the first. State returns a member's state at the end of the run.
	Epochs func() []GossipEpoch
	State  func(protocols.NodeID) GossipState
}

// Trouble is a benign fault of a node between the times From and To. It is permanent if To is 0.
type Trouble struct {
	Node     protocols.NodeID
	From, To protocols.Time
	// Cut is set if the fault is only a partition. The node may be convicted only as unresponsive, and must be
	// readmitted afterwards.
	Cut bool
}

// GossipEpoch is the membership that applies from round First on.
type GossipEpoch struct {
	Number, First uint64
	Members       []protocols.NodeID
}

// GossipState is a member's latest epoch, and whether the member has suspended its participation (Away).
type GossipState struct {
	Epoch GossipEpoch
	Away  bool
}

// Gossip is an observer that checks the invariants of accountable gossip. It ignores events from Byzantine members.
type Gossip struct {
	cfg            GossipConfig
	findings       *findings
	convictions    map[protocols.NodeID][]conviction
	delivered      map[deliveryKey]bool
	deliveryCounts map[uint64]int // deliveries to fault-free members, keyed by the update's round
	faultFree      map[protocols.NodeID]bool
}

type conviction struct {
	kind  string
	round uint64
	at    protocols.Time
}

type deliveryKey struct {
	node  protocols.NodeID
	round uint64
	index uint32
}

// NewGossip returns an observer.
func NewGossip(cfg GossipConfig) *Gossip {
	g := &Gossip{
		cfg: cfg, findings: newFindings(), convictions: make(map[protocols.NodeID][]conviction),
		delivered:      make(map[deliveryKey]bool),
		deliveryCounts: make(map[uint64]int), faultFree: make(map[protocols.NodeID]bool),
	}
	for _, id := range cfg.Members {
		g.faultFree[id] = !cfg.Liar(id) && !g.hadFault(id, 0, math.MaxInt64)
	}
	return g
}

// roundStart returns the time at which a round begins.
func (g *Gossip) roundStart(round uint64) protocols.Time {
	return g.cfg.Start.Add(time.Duration(round) * g.cfg.Round)
}

// hadFault reports whether a node had a benign fault between two times.
func (g *Gossip) hadFault(id protocols.NodeID, from, to protocols.Time) bool {
	return slices.ContainsFunc(g.cfg.Troubles, func(x Trouble) bool {
		return x.Node == id && x.From <= to && (x.To == 0 || x.To >= from)
	})
}

// maxRoundsToRejoin is the number of gossip rounds for which a node may remain excluded after its fault has ended. It
// allows for this sequence: the node's monitors audit the faulty period and evict the node; the node waits until that
// period is too old to be queried; it asks to rejoin; and it receives the epoch that readmits it.
const maxRoundsToRejoin = 14

// Observe implements protocols.Observer.
func (g *Gossip) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	// The convicting node need not be a member, because the source of the updates also convicts.
	if ev.Kind != protocols.EventSuspect || !slices.Contains(g.cfg.Members, ev.Peer) || g.cfg.Liar(node) {
		return
	}
	known := slices.ContainsFunc(g.convictions[ev.Peer], func(c conviction) bool {
		return c.kind == ev.Note && c.round == ev.Seq
	})
	if known {
		return
	}
	g.findings.markChecked(Innocence)
	c := conviction{ev.Note, ev.Seq, at}
	g.convictions[ev.Peer] = append(g.convictions[ev.Peer], c)
	if g.cfg.Liar(ev.Peer) {
		return
	}
	switch {
	case !isOmission(c.kind):
		g.findings.addViolation(Innocence, at, ev.Peer, "the member is correct, but %d convicts it of %s in round %d",
			node, c.kind, c.round)
	case !g.mayBeConvictedOfOmission(ev.Peer, c.round):
		g.findings.addViolation(Innocence, at, ev.Peer,
			"the member was reachable, but %d convicts it of %s in round %d",
			node, c.kind, c.round)
	}
}

// isOmission reports whether a kind of conviction is for a message that was not sent or did not arrive.
func isOmission(kind string) bool { return kind == "refusal" || kind == "unresponsive" }

// mayBeConvictedOfOmission reports whether a correct node may be convicted of an omission in a round, because the node
// or at least half of its monitors were faulty.
func (g *Gossip) mayBeConvictedOfOmission(id protocols.NodeID, round uint64) bool {
	from, to := g.roundStart(round).Add(-maxRoundsToRejoin*g.cfg.Round), g.roundStart(round+4)
	if g.hadFault(id, from, to) {
		return true
	}
	members := g.cfg.Members
	for _, e := range g.cfg.Epochs() {
		if e.First <= round {
			members = e.Members
		}
	}
	lost := 0
	for _, m := range monitorsOf(g.cfg.Seed, members, g.cfg.Monitors, id) {
		if g.cfg.Liar(m) || g.hadFault(m, from, to) {
			lost++
		}
	}
	return 2*lost >= g.cfg.Monitors
}

// Delivered checks an update that was delivered to a member. The host calls it for every delivery.
func (g *Gossip) Delivered(at protocols.Time, node protocols.NodeID, created uint64, index uint32, payload []byte) {
	if g.cfg.Liar(node) {
		return
	}
	g.findings.markChecked(Content)
	d := deliveryKey{node, created, index}
	made := g.cfg.Make(created)
	switch {
	case int(index) >= len(made) || !bytes.Equal(made[index], payload):
		g.findings.addViolation(Content, at, node, "update %d of round %d differs from the source's update", index,
			created)
	case at > g.roundStart(created+uint64(g.cfg.Expiry)+3):
		g.findings.addViolation(Content, at, node, "update %d of round %d comes %s after it was made",
			index, created, at.Sub(g.roundStart(created)))
	case g.delivered[d]:
		g.findings.addViolation(Content, at, node, "update %d of round %d is delivered a second time", index, created)
	}
	g.delivered[d] = true
	if g.faultFree[node] {
		g.deliveryCounts[created]++
	}
}

// Restarted records that a member has restarted and lost its state, so that updates may be delivered to it again.
func (g *Gossip) Restarted(node protocols.NodeID) {
	for d := range g.delivered {
		if d.node == node {
			delete(g.delivered, d)
		}
	}
}

// Stopped returns the first violation as a reason to stop the run, or "" if there is none.
func (g *Gossip) Stopped() string {
	if len(g.findings.violations) == 0 {
		return ""
	}
	return g.findings.violations[0].Invariant + ": " + g.findings.violations[0].Detail
}

// Finish implements protocols.Observer.
func (g *Gossip) Finish(at protocols.Time) []protocols.Violation {
	if len(g.findings.violations) == 0 {
		g.checkAccountability(at)
		g.checkMembership(at)
		g.checkDelivery(at)
	}
	return append([]protocols.Violation(nil), g.findings.violations...)
}

// checkAccountability reports deviating members that were convicted late or never.
func (g *Gossip) checkAccountability(at protocols.Time) {
	if at < g.roundStart(uint64(g.cfg.Expiry)+maxRoundsToRejoin) {
		return // in so short a run, a Byzantine node may have had no chance to withhold an update
	}
	for _, id := range g.cfg.Members {
		if !g.cfg.Liar(id) || !g.cfg.Shows(id) || g.hadFault(id, 0, at) || g.lacksCorrectMonitorMajority(id) {
			continue
		}
		list := g.convictions[id]
		if len(list) == 0 {
			g.findings.addViolation(Accountability, at, id, "the member deviates and is never convicted")
			continue
		}
		if first := list[0]; first.at > g.roundStart(first.round+3).Add(g.cfg.Round/10) {
			g.findings.addViolation(Accountability, first.at, id,
				"its offence in round %d is proved in the round that began at %s", first.round,
				time.Duration(g.roundStart(uint64(first.at.Sub(g.cfg.Start)/g.cfg.Round))))
		}
	}
}

// lacksCorrectMonitorMajority reports whether at least half of a node's monitors were Byzantine or had a fault at some
// time.
func (g *Gossip) lacksCorrectMonitorMajority(id protocols.NodeID) bool {
	lost := 0
	for _, m := range monitorsOf(g.cfg.Seed, g.cfg.Members, g.cfg.Monitors, id) {
		if g.cfg.Liar(m) || g.hadFault(m, 0, math.MaxInt64) {
			lost++
		}
	}
	return 2*lost >= g.cfg.Monitors
}

// checkMembership checks the sequence of epochs and the members' final states.
func (g *Gossip) checkMembership(at protocols.Time) {
	epochs := g.cfg.Epochs()
	for i := 1; i < len(epochs); i++ {
		a, b := &epochs[i-1], &epochs[i]
		if b.Number != a.Number+1 || b.First < a.First {
			g.findings.addViolation(Membership, at, protocols.Nobody,
				"epoch %d from round %d on follows epoch %d from round %d on", b.Number, b.First, a.Number, a.First)
		}
		for _, id := range a.Members {
			if !slices.Contains(b.Members, id) && len(g.convictions[id]) == 0 &&
				!g.hadFault(id, 0, g.roundStart(b.First)) {
				g.findings.addViolation(Membership, at, id, "epoch %d excludes the member without cause", b.Number)
			}
		}
		for _, id := range b.Members {
			if !slices.Contains(a.Members, id) && g.isBanned(id, a.First) {
				g.findings.addViolation(Membership, at, id, "epoch %d readmits a member that was convicted of %s",
					b.Number, g.convictions[id][0].kind)
			}
		}
	}
	last := epochs[len(epochs)-1]
	for _, id := range g.cfg.Members {
		quiet := !g.hadFault(id, at.Add(-maxRoundsToRejoin*g.cfg.Round), at)
		if g.cfg.Liar(id) || !quiet || g.isBanned(id, math.MaxInt64) && !g.hadOnlyPartitionFaults(id) {
			continue
		}
		s := g.cfg.State(id)
		switch {
		case !slices.Contains(last.Members, id):
			g.findings.addViolation(Membership, at, id,
				"the node has been fault-free for %d rounds but is not a member",
				maxRoundsToRejoin)
		case s.Away || s.Epoch.Number != last.Number || !slices.Equal(s.Epoch.Members, last.Members):
			g.findings.addViolation(Membership, at, id,
				"the member is in epoch %d (suspended: %v); the current epoch is %d", s.Epoch.Number, s.Away,
				last.Number)
		}
	}
}

// hadOnlyPartitionFaults reports whether a node had faults and all of them were partitions.
func (g *Gossip) hadOnlyPartitionFaults(id protocols.NodeID) bool {
	cut := false
	for _, x := range g.cfg.Troubles {
		if x.Node == id {
			if !x.Cut {
				return false
			}
			cut = true
		}
	}
	return cut
}

// isBanned reports whether a node was convicted, before the given round, of an offence other than being unresponsive.
func (g *Gossip) isBanned(id protocols.NodeID, before uint64) bool {
	return slices.ContainsFunc(g.convictions[id], func(c conviction) bool {
		return c.kind != "unresponsive" && c.round < before
	})
}

// epidemicCoverage gives, for each fan-out k, the share s of members that an epidemic reaches, in per mille. It solves
// s = 1 - e^(-ks). Larger fan-outs use the last element.
var epidemicCoverage = [...]int{0, 0, 797, 940, 980, 993, 997}

// coverageTolerance is how far, in per mille, the coverage of a small group may fall below epidemicCoverage.
const coverageTolerance = 150

// checkDelivery compares the coverage of the updates created after GST with epidemicCoverage.
func (g *Gossip) checkDelivery(at protocols.Time) {
	expected := epidemicCoverage[min(g.cfg.Successors*g.cfg.Window, len(epidemicCoverage)-1)]
	members := 0
	for _, id := range g.cfg.Members {
		if g.faultFree[id] {
			members++
		}
	}
	got, due := 0, 0
	for round := uint64(0); g.roundStart(round+uint64(g.cfg.Expiry)+1) <= at; round++ {
		if g.roundStart(round) >= g.cfg.Calm.Add(maxRoundsToRejoin*g.cfg.Round) {
			got += g.deliveryCounts[round]
			due += members * len(g.cfg.Make(round))
		}
	}
	if due == 0 {
		return
	}
	g.findings.markChecked(Delivery)
	if share := 1000 * got / due; share < expected-coverageTolerance {
		g.findings.addViolation(Delivery, at, protocols.Nobody,
			"%d per mille of the updates created after GST reached the fault-free members; %d are expected", share,
			expected)
	}
}
