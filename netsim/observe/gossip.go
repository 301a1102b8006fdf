// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Invariants of an accountable gossip.
const (
	// Innocence: no correct node is ever convicted of cheating, nor of silence if it was there and had
	// monitors that could hear it.
	Innocence = "innocence"
	// Accountability: a node that deviates is convicted, at most two rounds after.
	Accountability = "accountability"
	// Content: what is delivered is what the source made, once, as long as it is of use.
	Content = "content"
	// Delivery: without troubles nearly all members get all content.
	Delivery = "delivery"
	// Membership: all nodes know the same epochs, no node is excluded without a cause, cheaters stay
	// out, and nodes that were away come back.
	Membership = "membership"
)

// GossipConfig says what a Gossip judges, in numbers and ids alone.
type GossipConfig struct {
	// Start is when round 0 begins, Round how long a round is.
	Start protocols.Time
	Round time.Duration
	// Successors that each member serves in Window rounds, Monitors who watch over it, and Expiry,
	// the rounds for which content is of use.
	Successors, Monitors, Window, Expiry int
	// Members of the first epoch, and the seed of all.
	Members []protocols.NodeID
	Seed    protocols.Digest
	// Make returns the content of a round.
	Make func(round uint64) [][]byte
	// Liar reports whether a node deviates, and Shows whether that must be found out.
	Liar, Shows func(protocols.NodeID) bool
	// Troubles are what happens to members, Calm when the last of them is over that ends.
	Troubles []Trouble
	Calm     protocols.Time
	// Epochs returns those that were announced, the first one included; State what a member knows in
	// the end.
	Epochs func() []GossipEpoch
	State  func(protocols.NodeID) GossipState
}

// Trouble keeps a node from doing its part for a while, or for good if To is 0.
type Trouble struct {
	Node     protocols.NodeID
	From, To protocols.Time
	// Cut says that its links are broken, and nothing else is wrong with it. Nobody may take that for more than
	// silence, so it has to be a member again afterwards.
	Cut bool
}

// GossipEpoch is a membership from a round on.
type GossipEpoch struct {
	Number, First uint64
	Members       []protocols.NodeID
}

// GossipState is the latest epoch that a member knows, and whether it stands aside.
type GossipState struct {
	Epoch GossipEpoch
	Away  bool
}

// Gossip is the observer of members. It never judges those who lie.
type Gossip struct {
	cfg       GossipConfig
	found     *findings
	convicted map[protocols.NodeID][]conviction
	had       map[delivery]bool
	got       map[uint64]int // deliveries to those who count, by the round of creation
	counted   map[protocols.NodeID]bool
}

type conviction struct {
	kind  string
	round uint64
	at    protocols.Time
}

type delivery struct {
	node  protocols.NodeID
	round uint64
	index uint32
}

// NewGossip returns an observer.
func NewGossip(cfg GossipConfig) *Gossip {
	g := &Gossip{
		cfg: cfg, found: newFindings(), convicted: make(map[protocols.NodeID][]conviction), had: make(map[delivery]bool),
		got: make(map[uint64]int), counted: make(map[protocols.NodeID]bool),
	}
	for _, id := range cfg.Members {
		g.counted[id] = !cfg.Liar(id) && !g.troubled(id, 0, math.MaxInt64)
	}
	return g
}

// begins is when a round does.
func (g *Gossip) begins(round uint64) protocols.Time {
	return g.cfg.Start.Add(time.Duration(round) * g.cfg.Round)
}

// troubled reports whether something befell a node between two times.
func (g *Gossip) troubled(id protocols.NodeID, from, to protocols.Time) bool {
	return slices.ContainsFunc(g.cfg.Troubles, func(x Trouble) bool {
		return x.Node == id && x.From <= to && (x.To == 0 || x.To >= from)
	})
}

// recovery is how many rounds after its trouble a node may still be out: its monitors look
// back on that time, it is evicted, stays out while monitors may still ask about it, asks to come back, and
// learns of the epoch that lets it in.
const recovery = 14

// Observe implements protocols.Observer.
func (g *Gossip) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	// A source convicts members too.
	if ev.Kind != protocols.EventSuspect || !slices.Contains(g.cfg.Members, ev.Peer) || g.cfg.Liar(node) {
		return
	}
	known := slices.ContainsFunc(g.convicted[ev.Peer], func(c conviction) bool { return c.kind == ev.Note && c.round == ev.Seq })
	if known {
		return
	}
	g.found.saw(Innocence)
	c := conviction{ev.Note, ev.Seq, at}
	g.convicted[ev.Peer] = append(g.convicted[ev.Peer], c)
	if g.cfg.Liar(ev.Peer) {
		return
	}
	switch {
	case !silence(c.kind):
		g.found.violate(Innocence, at, ev.Peer, "the member is correct, but %d convicts it of %s in round %d", node, c.kind, c.round)
	case !g.excused(ev.Peer, c.round):
		g.found.violate(Innocence, at, ev.Peer, "the member was reachable, but %d convicts it of %s in round %d", node, c.kind, c.round)
	}
}

// silence reports whether a conviction is about something that was not done or did not arrive.
func silence(kind string) bool { return kind == "refusal" || kind == "unresponsive" }

// excused reports whether a correct node may look silent in a round: it had trouble of its own, or
// most of its monitors lied or had some.
func (g *Gossip) excused(id protocols.NodeID, round uint64) bool {
	from, to := g.begins(round).Add(-recovery*g.cfg.Round), g.begins(round+4)
	if g.troubled(id, from, to) {
		return true
	}
	members := g.cfg.Members
	for _, e := range g.cfg.Epochs() {
		if e.First <= round {
			members = e.Members
		}
	}
	lost := 0
	for _, m := range monitors(g.cfg.Seed, members, g.cfg.Monitors, id) {
		if g.cfg.Liar(m) || g.troubled(m, from, to) {
			lost++
		}
	}
	return 2*lost >= g.cfg.Monitors
}

// Delivered is told of each update that a member receives.
func (g *Gossip) Delivered(at protocols.Time, node protocols.NodeID, created uint64, index uint32, payload []byte) {
	if g.cfg.Liar(node) {
		return
	}
	g.found.saw(Content)
	d := delivery{node, created, index}
	made := g.cfg.Make(created)
	switch {
	case int(index) >= len(made) || !bytes.Equal(made[index], payload):
		g.found.violate(Content, at, node, "update %d of round %d differs from the source's update", index, created)
	case at > g.begins(created+uint64(g.cfg.Expiry)+3):
		g.found.violate(Content, at, node, "update %d of round %d comes %s after it was made", index, created, at.Sub(g.begins(created)))
	case g.had[d]:
		g.found.violate(Content, at, node, "update %d of round %d is delivered a second time", index, created)
	}
	g.had[d] = true
	if g.counted[node] {
		g.got[created]++
	}
}

// Restarted tells that a member begins a new life, which remembers nothing.
func (g *Gossip) Restarted(node protocols.NodeID) {
	for d := range g.had {
		if d.node == node {
			delete(g.had, d)
		}
	}
}

// Stopped gives the host a reason to stop.
func (g *Gossip) Stopped() string {
	if len(g.found.list) == 0 {
		return ""
	}
	return g.found.list[0].Invariant + ": " + g.found.list[0].Detail
}

// Finish implements protocols.Observer.
func (g *Gossip) Finish(at protocols.Time) []protocols.Violation {
	if len(g.found.list) == 0 {
		g.accountable(at)
		g.membership(at)
		g.delivery(at)
	}
	return append([]protocols.Violation(nil), g.found.list...)
}

// accountable looks for liars that got away, or were found too late.
func (g *Gossip) accountable(at protocols.Time) {
	if at < g.begins(uint64(g.cfg.Expiry)+recovery) {
		return // a node that had nothing to forward yet has kept nothing back
	}
	for _, id := range g.cfg.Members {
		if !g.cfg.Liar(id) || !g.cfg.Shows(id) || g.troubled(id, 0, at) || g.unwatched(id) {
			continue
		}
		list := g.convicted[id]
		if len(list) == 0 {
			g.found.violate(Accountability, at, id, "the member deviates and is never convicted")
			continue
		}
		if first := list[0]; first.at > g.begins(first.round+3).Add(g.cfg.Round/10) {
			g.found.violate(Accountability, first.at, id, "its offence in round %d is proved in the round that began at %s", first.round, time.Duration(g.begins(uint64(first.at.Sub(g.cfg.Start)/g.cfg.Round))))
		}
	}
}

// unwatched reports whether most monitors of a node lied or had trouble at some time.
func (g *Gossip) unwatched(id protocols.NodeID) bool {
	lost := 0
	for _, m := range monitors(g.cfg.Seed, g.cfg.Members, g.cfg.Monitors, id) {
		if g.cfg.Liar(m) || g.troubled(m, 0, math.MaxInt64) {
			lost++
		}
	}
	return 2*lost >= g.cfg.Monitors
}

// membership judges the epochs.
func (g *Gossip) membership(at protocols.Time) {
	epochs := g.cfg.Epochs()
	for i := 1; i < len(epochs); i++ {
		a, b := &epochs[i-1], &epochs[i]
		if b.Number != a.Number+1 || b.First < a.First {
			g.found.violate(Membership, at, protocols.Nobody, "epoch %d from round %d on follows epoch %d from round %d on", b.Number, b.First, a.Number, a.First)
		}
		for _, id := range a.Members {
			if !slices.Contains(b.Members, id) && len(g.convicted[id]) == 0 && !g.troubled(id, 0, g.begins(b.First)) {
				g.found.violate(Membership, at, id, "epoch %d excludes the member without cause", b.Number)
			}
		}
		for _, id := range b.Members {
			if !slices.Contains(a.Members, id) && g.barred(id, a.First) {
				g.found.violate(Membership, at, id, "epoch %d readmits a member that was convicted of %s", b.Number, g.convicted[id][0].kind)
			}
		}
	}
	last := epochs[len(epochs)-1]
	for _, id := range g.cfg.Members {
		quiet := !g.troubled(id, at.Add(-recovery*g.cfg.Round), at)
		if g.cfg.Liar(id) || !quiet || g.barred(id, math.MaxInt64) && !g.onlyCut(id) {
			continue
		}
		s := g.cfg.State(id)
		switch {
		case !slices.Contains(last.Members, id):
			g.found.violate(Membership, at, id, "the node has been fault-free for %d rounds but is not a member", recovery)
		case s.Away || s.Epoch.Number != last.Number || !slices.Equal(s.Epoch.Members, last.Members):
			g.found.violate(Membership, at, id, "the member is in epoch %d (standing aside: %v); the current epoch is %d", s.Epoch.Number, s.Away, last.Number)
		}
	}
}

// onlyCut reports whether broken links were all that befell a node.
func (g *Gossip) onlyCut(id protocols.NodeID) bool {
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

// barred reports whether a node was convicted of more than having been away before a round.
func (g *Gossip) barred(id protocols.NodeID, before uint64) bool {
	return slices.ContainsFunc(g.convicted[id], func(c conviction) bool { return c.kind != "unresponsive" && c.round < before })
}

// epidemic is the share s of the members, in per mille, that an epidemic reaches in which each infects
// so many others: s = 1 - e^(-fWs). From the last one on it is nearly all.
var epidemic = [...]int{0, 0, 797, 940, 980, 993, 997}

// spread is by how many per mille what reaches a few members may fall short of that.
const spread = 150

// delivery compares what spread in the calm with an epidemic.
func (g *Gossip) delivery(at protocols.Time) {
	expected := epidemic[min(g.cfg.Successors*g.cfg.Window, len(epidemic)-1)]
	members := 0
	for _, id := range g.cfg.Members {
		if g.counted[id] {
			members++
		}
	}
	got, due := 0, 0
	for round := uint64(0); g.begins(round+uint64(g.cfg.Expiry)+1) <= at; round++ {
		if g.begins(round) >= g.cfg.Calm.Add(recovery*g.cfg.Round) {
			got += g.got[round]
			due += members * len(g.cfg.Make(round))
		}
	}
	if due == 0 {
		return
	}
	g.found.saw(Delivery)
	if share := 1000 * got / due; share < expected-spread {
		g.found.violate(Delivery, at, protocols.Nobody, "%d per mille of the updates created after GST reached the fault-free members; %d are expected", share, expected)
	}
}
