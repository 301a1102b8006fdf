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

// Models.
const (
	// Minimum is what no protocol can avoid: A or B belongs to the coalition.
	Minimum Model = iota
	// Faithful is the published protocol, with a product of primes as key and cofactors that
	// divide it.
	Faithful
	// Independent has scalars in a group of prime order, and a key that does not depend on the
	// secrets: what sethash calls ristretto255.
	Independent
	// Proof has neither key nor cofactors but a proof in zero knowledge that a node forwards
	// what it received.
	Proof
	// NumModels counts them.
	NumModels
)

func (m Model) String() string {
	return [NumModels]string{"minimum", "faithful", "independent key", "proof"}[m]
}

// Neighbourhood describes what is around an interaction.
type Neighbourhood struct {
	// Successors of a node, as many as it has predecessors on average, at least 1.
	Successors int
	// Monitors of a node, at least 1.
	Monitors int
	// Nodes, if not 0, is how many there are, each of which chooses its successors by itself, so
	// that the number of predecessors varies. With 0 every node has as many as successors.
	Nodes int
}

// maxPredecessors bounds their number in the estimate. With 10 on average more than that have
// a chance of 10^-28.
const maxPredecessors = 64

// Estimate plays a number of interactions, each amid other nodes of which every one belongs to
// the coalition with a probability of perMille/1000, and returns how many of them the coalition
// finds out under each model.
func Estimate(n Neighbourhood, perMille, interactions int, r *rand.Rand) ([NumModels]int, error) {
	var found [NumModels]int
	if n.Successors < 1 || n.Successors > maxPredecessors || n.Monitors < 1 || n.Monitors > 64 || n.Nodes != 0 && n.Nodes < n.Successors+2 {
		return found, fmt.Errorf("a neighbourhood of %+v: successors and monitors must be 1 to 64, nodes 0 or at least successors+2", n)
	}
	if perMille < 0 || perMille > 1000 {
		return found, fmt.Errorf("a coalition of %d per mille of the nodes: must be 0 to 1000", perMille)
	}
	for range interactions {
		c := draw(n, perMille, r)
		for m := range NumModels {
			if c.ends || c.discloses(m) {
				found[m]++
			}
		}
	}
	return found, nil
}

// coalition says where around one interaction its members are. Sets of predecessors and of
// monitors are bits.
type coalition struct {
	ends bool // A or B is one
	// predecessors is how many B has, target the place of A among them.
	predecessors, target int
	members              uint64 // other predecessors that are members
	monitors             uint64 // monitors that are
	designated           uint64 // predecessors whose designated monitor is one
	successor            bool   // at least one is
}

func draw(n Neighbourhood, perMille int, r *rand.Rand) coalition {
	member := func() bool { return r.IntN(1000) < perMille }
	c := coalition{predecessors: n.Successors}
	if n.Nodes > 0 {
		c.predecessors = 1
		for range n.Nodes - 2 {
			if r.IntN(n.Nodes-1) < n.Successors && c.predecessors < maxPredecessors {
				c.predecessors++
			}
		}
	}
	c.target = r.IntN(c.predecessors)
	a, b := member(), member()
	c.ends = a || b
	for i := range n.Monitors {
		if member() {
			c.monitors |= 1 << i
		}
	}
	for j := range c.predecessors {
		if j != c.target && member() {
			c.members |= 1 << j
		}
		if c.monitors>>(j%n.Monitors)&1 != 0 {
			c.designated |= 1 << j
		}
	}
	for range n.Successors {
		if member() {
			c.successor = true
		}
	}
	return c
}

func (c *coalition) discloses(m Model) bool {
	switch m {
	case Faithful:
		secret, key := c.factors()
		return secret || key && c.monitors != 0
	case Independent:
		// A secret and its cofactor give the key, any monitor the lifted hash.
		key := c.successor || c.members&c.designated != 0
		return key && c.monitors != 0 || c.eliminates()
	case Proof:
		return c.eliminates()
	}
	return false
}

// eliminates reports whether all other predecessors and a successor are members.
func (c *coalition) eliminates() bool {
	return c.successor && bits.OnesCount64(c.members) == c.predecessors-1
}

// factors reports whether the coalition can compute the secret of the interaction, and the key.
// It has products of different primes, and gets from them whatever division and greatest common
// divisors give: with products as sets of primes, every set that differences, intersections
// and unions give.
func (c *coalition) factors() (secret, key bool) {
	all := ^uint64(0) >> (64 - c.predecessors)
	target := uint64(1) << c.target
	together, smallest := uint64(0), all // smallest is that of the sets with the target
	know := func(set uint64) {
		together |= set
		if set&target != 0 {
			smallest &= set
		} else {
			smallest &^= set
		}
	}
	for j := range c.predecessors {
		if c.members>>j&1 != 0 {
			know(1 << j)
		}
		if c.designated>>j&1 != 0 {
			know(all &^ (1 << j))
		}
	}
	if c.successor {
		know(all)
	}
	return together&target != 0 && smallest == target, together == all
}

// Claim is a point of a published curve: interactions found out, in per cent, for a coalition
// of so many per cent of the nodes.
type Claim struct{ Coalition, Found float64 }

// Published returns the curve of the authors for PAG with 3 or 5 monitors, or nil.
func Published(monitors int) []Claim {
	switch monitors {
	case 3:
		return []Claim{{1, 2.0}, {5, 10.0}, {10, 20.6}, {15, 31.9}, {20, 43.3}, {30, 64.3}, {40, 79.9}, {50, 89.3}, {60, 94.1}}
	case 5:
		return []Claim{{1, 2.0}, {5, 9.8}, {10, 19.1}, {15, 28.1}, {20, 37.1}, {30, 54.9}, {40, 71.4}, {50, 84.5}, {60, 92.7}}
	}
	return nil
}
