// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// unpunishedAttacks are the gossip attacks that lead to no conviction. A false accusation only causes extra work, and a
// member that answers its monitors cannot be convicted for a missing message, because the network may have lost that
// message.
var unpunishedAttacks = []string{"no-ack", "false-accuser", "repeat"}

// newGossipChecker returns the observer that checks the gossip members, and passes the members' deliveries to that
// observer.
func (x *simulation) newGossipChecker() *observe.Gossip {
	s, a := x.s, x.Assembly.Gossip
	c := a.Config
	detectable := make(map[protocols.NodeID]bool)
	for i := range s.Adversaries {
		adv := &s.Adversaries[i]
		own := slices.ContainsFunc(s.Gossip.Attacks(), func(a protocols.Attack) bool { return a.Name == adv.Attack })
		for _, id := range assembly.NodeIDs(adv.Nodes) {
			// Require detection only for gossip-specific attacks, because generic attacks may have no visible effect.
			detectable[id] = own && !slices.Contains(unpunishedAttacks, adv.Attack) && len(adv.Options.Set) == 0
		}
	}
	g := observe.NewGossip(observe.GossipConfig{
		Start: c.Start, Round: c.Round, Successors: c.Successors, Monitors: c.Monitors, Window: c.Window, Expiry: c.Expiry,
		Members: c.Genesis.Members, Seed: c.Genesis.Seed, Make: s.Gossip.Make,
		Liar: x.Lies, Shows: func(id protocols.NodeID) bool { return detectable[id] },
		Troubles: disruptions(s), Calm: protocols.Time(CalmAt(s)),
		Epochs: func() (all []observe.GossipEpoch) {
			for _, e := range a.Registrar.Epochs() {
				all = append(all, toGossipEpoch(e))
			}
			return all
		},
		State: func(id protocols.NodeID) observe.GossipState {
			n := a.Members[id-scenario.FirstMember].(*pag.Node)
			return observe.GossipState{Epoch: toGossipEpoch(n.Epoch()), Away: n.Away()}
		},
	})
	c.Produce = func(_ protocols.NodeID, round uint64) [][]byte { return s.Gossip.Make(round) }
	c.Deliver = func(node protocols.NodeID, now protocols.Time, _ uint64, u *pag.Update) {
		g.Delivered(now, node, u.Created, u.Index, u.Payload)
	}
	return g
}

func toGossipEpoch(e *pag.Epoch) observe.GossipEpoch {
	return observe.GossipEpoch{Number: e.Number, First: e.First, Members: e.Members}
}

// disruptions lists the nodes that the scenario's faults prevent from gossiping, and the affected intervals.
func disruptions(s *scenario.Scenario) (out []observe.Trouble) {
	add := func(f *scenario.Fault, nodes []scenario.Node) {
		t := observe.Trouble{From: protocols.Time(f.At), Cut: f.Kind == "isolate"}
		if f.For > 0 {
			t.To = t.From.Add(f.For.Std())
		}
		for _, id := range assembly.NodeIDs(nodes) {
			t.Node = id
			out = append(out, t)
		}
	}
	allMembers := []scenario.Node{scenario.Members(0, s.Gossip.Nodes)}
	for i := range s.Faults {
		switch f := &s.Faults[i]; {
		case f.Kind == "clock" && f.Shape == "" && maxClockError(f, s.Window.Total()) <= s.Gossip.Round.Std()/40:
			// Ignore this clock fault, because two clocks with this error differ by at most a twentieth of a gossip round,
			// which gossip tolerates.
		case len(f.Nodes) > 0:
			add(f, f.Nodes)
		case len(f.Groups) > 0:
			for _, g := range f.Groups {
				add(f, g)
			}
		case len(f.From)+len(f.To) > 0:
			add(f, f.From)
			add(f, f.To)
		default:
			add(f, allMembers)
		}
	}
	return out
}

// maxClockError returns the largest error that a clock fault causes in a run of the given length.
func maxClockError(f *scenario.Fault, run time.Duration) time.Duration {
	return max(f.Offset.Std(), -f.Offset.Std()) + run*time.Duration(max(f.Drift, -f.Drift))/1_000_000
}
