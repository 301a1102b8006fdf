// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Mistakes returns variants of HotStuff, Jolteon and Kauri, each with one injected bug.
func Mistakes() []zoo.Mistake {
	anyLink := func(o *Orderer) zoo.Rule {
		o.areConsecutive = func(uint64, uint64) bool { return true }
		return zoo.Rule{}
	}
	return []zoo.Mistake{
		{
			Name: "jolteon-any-link", Of: twoChain.observeShortTurns(withRoundRobin(Jolteon())), Wrong: "two certified blocks commit the first although their views are not consecutive",
			Breaks: "agreement", Source: "Bano et al., Twins, OPODIS 2021 (the first Fast-HotStuff)", NewReplica: twoChain.withBug(1, anyLink),
		},
		{
			Name: "jolteon-hidden-qc", Of: withRoundRobin(Jolteon()), Wrong: "replicas vote for a proposal after a TC although its QC is older than a QC reported in the TC",
			Breaks: "agreement", Source: zoo.Own, NewReplica: twoChain.withBug(0, acceptHiddenQC),
		},
		{
			Name: "jolteon-two-votes", Of: withRoundRobin(Jolteon()), Wrong: "a replica loses its last vote when it restarts",
			Breaks: "agreement", Source: zoo.Own, NewReplica: twoChain.withBug(0, omitVoteFromLog),
		},
		{
			Name: "hotstuff-parent-links", Of: threeChain.observeShortTurns(withRoundRobin(HotStuff())), Wrong: "three certified blocks commit the first although their views are not consecutive",
			Breaks: "agreement", Source: "relab/hotstuff, issue 249", NewReplica: threeChain.withBug(1, anyLink),
		},
		{
			Name: "hotstuff-short-turns", Of: threeChain.observeShortTurns(withRoundRobin(HotStuff())), Wrong: "the leader changes in every view, so three consecutive QCs need four consecutive correct leaders",
			Breaks: "liveness", Source: "Giridharan et al., BeeGees, PODC 2023", NewReplica: threeChain.withBug(1, func(*Orderer) zoo.Rule { return zoo.Rule{} }),
		},
		{
			Name: "hotstuff-no-lock", Of: withRoundRobin(HotStuff()), Wrong: "a replica votes for a block whose QC is older than its lock",
			Breaks: "agreement", Source: zoo.Own, NewReplica: threeChain.withBug(0, clearLock),
		},
		{
			Name: "hotstuff-two-phases", Of: withRoundRobin(HotStuff()), Wrong: "a replica locks on the highest QC that it has seen, and a leader does not collect the QCs of other replicas",
			Breaks: "liveness", Source: "Malkhi, Nayak: HotStuff-2, 2023", NewReplica: threeChain.withBug(0, lockAfterOnePhase),
		},
		{
			Name: "hotstuff-own-timers", Of: withRoundRobin(HotStuff()), Wrong: "a replica moves to the next leader when its own timer expires, without a TC",
			Breaks: "liveness", Source: "Guo et al., The Computer Journal, 2024", NewReplica: threeChain.withBug(0, leaveTurnWithoutTC),
		},
		{
			Name: "kauri-no-lock", Of: Kauri(), Wrong: "a replica votes for a block whose QC is older than its lock",
			Breaks: "agreement", Source: zoo.Own, NewReplica: kauriTree.withBug(0, clearLock),
		},
	}
}

// withRoundRobin makes round-robin leaders the default of a protocol's registry entry, and keeps randomized tests from
// changing that option. Several injected bugs, such as leader turns that are too short, cause failures only with
// round-robin.
func withRoundRobin(e protocols.Entry) protocols.Entry {
	o := &e.Options[slices.IndexFunc(e.Options, func(o protocols.Option) bool { return o.Name == "leaders" })]
	o.Default, o.Legacy, o.Weakens = int64(slices.Index(o.Choices, slots.RoundRobin)), "", true
	return e
}

// observeShortTurns makes the observers of a registry entry expect a new leader in every view.
func (k kind) observeShortTurns(e protocols.Entry) protocols.Entry {
	e.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
		r := k.rules(c)
		r.viewsPerTurn = 1
		return r.observers(correct)
	}
	return e
}

// withBug returns a constructor of replicas whose orderers break a rule. If the first argument is not 0, it overrides
// the number of views per leader turn.
func (k kind) withBug(turn uint64, rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		r := k.rules(c)
		if turn > 0 {
			r.viewsPerTurn = turn
		}
		o := newOrderer(c, r)
		return zoo.Replica(rule(o), o.Replica(o))
	}
}

func acceptHiddenQC(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		for _, x := range o.proposals {
			if !x.justified && x.m.TC.View+1 == x.View {
				x.justified, x.refused = true, false
				o.Step()
				return
			}
		}
	}}
}

func omitVoteFromLog(*Orderer) zoo.Rule {
	return zoo.Rule{Log: func(_ protocols.Env, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Promise); ok {
			short := *p
			short.Voted = Ref{}
			return &short
		}
		return m
	}}
}

// clearLock clears the lock after every step. The replica still rejects blocks that conflict with its committed chain.
func clearLock(o *Orderer) zoo.Rule { return zoo.Rule{After: func() { o.lockedView = 0 }} }

func lockAfterOnePhase(o *Orderer) zoo.Rule {
	return zoo.Rule{
		After: func() { o.lockedView, o.reportedQCView = max(o.lockedView, o.qc.Block.View), 0 },
		Send: func(env protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Timeout:
				return &Timeout{View: m.View, Signature: env.Auth().Sign(TagTimeout, timeoutSubject(env.Auth(), m.View, 0))}
			case *Sync:
				if m.TC.View > 0 || o.timedOutView >= o.view {
					return &Sync{TC: m.TC}
				}
			}
			return m
		},
	}
}

func leaveTurnWithoutTC(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		if o.Env != nil && o.timedOutView >= o.view {
			o.enterViewAfterTC(TC{View: o.timedOutView})
			o.Step()
		}
	}}
}
