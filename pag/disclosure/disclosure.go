// SPDX-License-Identifier: Apache-2.0

// Package disclosure estimates PAG's privacy against a coalition of curious nodes: the probability that the coalition
// can link updates to one interaction A -> B, given its share of all nodes.
//
// Updates are public; only their senders and receivers are private. The coalition observes all links and tests which
// updates produce an observed hash. It may include B's other predecessors, B's monitors (each designated for some
// predecessors) and B's successors. From their protocol state (see package sethash) it tries to obtain one of three
// things: the interaction's secret; B's key and the lifted hash that monitors share; or the sets of a successor and of
// all other predecessors, whose difference is the target set.
//
// Published holds the paper's values. They are lower than those of Faithful because they ignore that cofactors are
// integers: two monitors obtain the key from the greatest common divisor of their cofactors, so more monitors weaken
// privacy.
package disclosure

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
)

// Model is a variant of the protocol.
type Model int

// The variants of the protocol for which disclosure is estimated.
const (
	// Minimum is the disclosure that no protocol can avoid: A or B belongs to the coalition.
	Minimum Model = iota
	// Faithful is the protocol as published. The round key is a product of primes, and each cofactor is a divisor of
	// that key.
	Faithful
	// Independent uses scalars in a prime-order group and a key that is independent of the secrets, like sethash's
	// ristretto255.
	Independent
	// Proof replaces the key and the cofactors with a zero-knowledge proof that a node forwards the updates that it
	// received.
	Proof
	// NumModels is the number of models.
	NumModels
)

func (m Model) String() string {
	return [NumModels]string{"minimum", "faithful", "independent key", "proof"}[m]
}

// Neighbourhood describes the gossip and monitoring graphs around an interaction.
type Neighbourhood struct {
	// Successors is the number of successors per node, and thus the mean number of predecessors. It is at least 1.
	Successors int
	// Monitors is the number of monitors per node. It is at least 1.
	Monitors int
	// Nodes is the total number of nodes. Each draws its successors independently, so the number of predecessors
	// varies. 0 selects a regular graph, in which every node has Successors predecessors.
	Nodes int
}

// maxPredecessors bounds a node's predecessors in the estimate. With a mean of 10, the probability of exceeding it is
// below 10^-28.
const maxPredecessors = 64

// Estimate samples random interactions, in which each node belongs to the coalition with probability perMille/1000. It
// returns the number of interactions disclosed under each model.
func Estimate(n Neighbourhood, perMille, interactions int, r *rand.Rand) ([NumModels]int, error) {
	var found [NumModels]int
	if n.Successors < 1 || n.Successors > maxPredecessors || n.Monitors < 1 || n.Monitors > 64 ||
		n.Nodes != 0 && n.Nodes < n.Successors+2 {
		return found, fmt.Errorf("a neighbourhood of %+v: successors and monitors must be 1 to 64, "+
			"nodes 0 or at least successors+2", n)
	}
	if perMille < 0 || perMille > 1000 {
		return found, fmt.Errorf("a coalition of %d per mille of the nodes: must be 0 to 1000", perMille)
	}
	for range interactions {
		c := randomCoalition(n, perMille, r)
		for m := range NumModels {
			if c.hasEndpoint || c.discloses(m) {
				found[m]++
			}
		}
	}
	return found, nil
}

// coalition records which nodes around one interaction A -> B belong to the coalition. The uint64 fields are bit sets.
type coalition struct {
	hasEndpoint bool // A or B is in the coalition
	// predecessorCount is the number of B's predecessors, and targetIndex is A's index among them.
	predecessorCount, targetIndex int
	otherPredecessorMask          uint64 // B's other predecessors that are in the coalition
	monitorMask                   uint64 // B's monitors that are in the coalition
	designatedMonitorMask         uint64 // predecessors whose designated monitor is in the coalition
	hasSuccessor                  bool   // a successor of B is in the coalition
}

func randomCoalition(n Neighbourhood, perMille int, r *rand.Rand) coalition {
	member := func() bool { return r.IntN(1000) < perMille }
	c := coalition{predecessorCount: n.Successors}
	if n.Nodes > 0 {
		c.predecessorCount = 1
		for range n.Nodes - 2 {
			if r.IntN(n.Nodes-1) < n.Successors && c.predecessorCount < maxPredecessors {
				c.predecessorCount++
			}
		}
	}
	c.targetIndex = r.IntN(c.predecessorCount)
	a, b := member(), member()
	c.hasEndpoint = a || b
	for i := range n.Monitors {
		if member() {
			c.monitorMask |= 1 << i
		}
	}
	for j := range c.predecessorCount {
		if j != c.targetIndex && member() {
			c.otherPredecessorMask |= 1 << j
		}
		if c.monitorMask>>(j%n.Monitors)&1 != 0 {
			c.designatedMonitorMask |= 1 << j
		}
	}
	for range n.Successors {
		if member() {
			c.hasSuccessor = true
		}
	}
	return c
}

func (c *coalition) discloses(m Model) bool {
	switch m {
	case Faithful:
		secret, key := c.recoverableExponents()
		return secret || key && c.monitorMask != 0
	case Independent:
		// The coalition obtains B's round key from a successor, or by combining a predecessor's secret with the
		// matching cofactor. To use the key it also needs the lifted hash, which every monitor has.
		key := c.hasSuccessor || c.otherPredecessorMask&c.designatedMonitorMask != 0
		return key && c.monitorMask != 0 || c.learnsByElimination()
	case Proof:
		return c.learnsByElimination()
	}
	return false
}

// learnsByElimination reports whether the coalition includes a successor of B and all of B's predecessors except A. It
// can then compute A's updates by subtracting the other predecessors' updates from those that B forwards.
func (c *coalition) learnsByElimination() bool {
	return c.hasSuccessor && bits.OnesCount64(c.otherPredecessorMask) == c.predecessorCount-1
}

// recoverableExponents reports whether the coalition can compute the interaction's secret and B's key. It holds
// products of distinct primes, which are modelled as sets. Division and greatest common divisors give it all
// differences, intersections and unions of these sets.
func (c *coalition) recoverableExponents() (secret, key bool) {
	all := ^uint64(0) >> (64 - c.predecessorCount)
	target := uint64(1) << c.targetIndex
	// together is the union of all known sets. smallest is the smallest set of primes that the coalition can derive and
	// that contains the target secret.
	together, smallest := uint64(0), all
	know := func(set uint64) {
		together |= set
		if set&target != 0 {
			smallest &= set
		} else {
			smallest &^= set
		}
	}
	for j := range c.predecessorCount {
		if c.otherPredecessorMask>>j&1 != 0 {
			know(1 << j)
		}
		if c.designatedMonitorMask>>j&1 != 0 {
			know(all &^ (1 << j))
		}
	}
	if c.hasSuccessor {
		know(all)
	}
	return together&target != 0 && smallest == target, together == all
}

// Claim is a point of a published curve: a coalition of Coalition per cent of the nodes discloses Found per cent of the
// interactions.
type Claim struct{ Coalition, Found float64 }

// Published returns the curve of the authors for PAG with 3 or 5 monitors, or nil.
func Published(monitors int) []Claim {
	switch monitors {
	case 3:
		return []Claim{
			{1, 2.0}, {5, 10.0}, {10, 20.6}, {15, 31.9}, {20, 43.3}, {30, 64.3}, {40, 79.9}, {50, 89.3}, {60, 94.1},
		}
	case 5:
		return []Claim{
			{1, 2.0}, {5, 9.8}, {10, 19.1}, {15, 28.1}, {20, 37.1}, {30, 54.9}, {40, 71.4}, {50, 84.5}, {60, 92.7},
		}
	}
	return nil
}
