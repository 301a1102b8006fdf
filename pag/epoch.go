// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Relations holds the public parameters of the gossip and monitoring graphs.
type Relations struct {
	// Successors is the number of nodes that a member serves in a round (f). Monitors is the number of monitors per
	// member (f_m). Targets is the number of members that a source serves in a round (f_src).
	Successors, Monitors, Targets int
	// Regular gives every node as many predecessors as successors. Otherwise successors
	// are drawn independently, and the number of predecessors is nearly Poisson.
	Regular bool
}

// MaxRelations bounds each of the numbers in Relations.
const MaxRelations = 16

func (r *Relations) check(e *Epoch) error {
	for _, x := range []struct {
		name string
		n    int
	}{{"successors", r.Successors}, {"monitors", r.Monitors}, {"targets of a source", r.Targets}} {
		if x.n < 1 || x.n > MaxRelations {
			return fmt.Errorf("pag: %d %s; must be 1 to %d", x.n, x.name, MaxRelations)
		}
		if x.n >= len(e.Members) {
			return fmt.Errorf("pag: epoch %d has %d members; with %d %s it needs at least %d", e.Number,
				len(e.Members), x.n, x.name, x.n+1)
		}
	}
	for i, list := range [][]protocols.NodeID{e.Members, e.Sources, e.Joined} {
		for j := 1; j < len(list); j++ {
			if list[j-1] >= list[j] {
				return fmt.Errorf("pag: epoch %d: %s are not in ascending order at index %d: %d, %d", e.Number,
					[...]string{"members", "sources", "joined nodes"}[i], j, list[j-1], list[j])
			}
		}
	}
	for _, s := range e.Sources {
		if _, member := slices.BinarySearch(e.Members, s); member {
			return fmt.Errorf("pag: epoch %d: source %d is a member too; a source has no monitors", e.Number, s)
		}
	}
	for _, id := range e.Joined {
		if !e.has(id) {
			return fmt.Errorf("pag: epoch %d: %d joined, and is neither member nor source", e.Number, id)
		}
	}
	if len(e.Members) > protocols.MaxReplicas {
		return errors.New("pag: too many members")
	}
	return nil
}

func (e *Epoch) equal(o *Epoch) bool {
	return e == o || e.Number == o.Number && e.First == o.First && e.Seed == o.Seed &&
		slices.Equal(e.Members, o.Members) && slices.Equal(e.Sources, o.Sources) &&
		slices.Equal(e.Joined, o.Joined)
}
