// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/faultmodel"
	"github.com/edgebft/edgebft/protocols"
)

// faultModelNote names the protocols with weaker fault models, which need fewer replicas and messages.
func (b *builder) faultModelNote() string {
	if b.data.Catalog == nil {
		return ""
	}
	names := map[protocols.FaultModel]*orderedSet{}
	for _, g := range b.groups {
		if e, instances, err := b.data.Catalog.Select(g.Scenario.Selection()); err == nil {
			model := faultmodel.Of(b.data.Catalog.Registry, e, instances)
			if names[model] == nil {
				names[model] = newOrderedSet()
			}
			names[model].add(b.label(e.Name))
		}
	}
	if len(names) < 2 {
		return ""
	}
	var parts []string
	if s := names[protocols.Crash]; s != nil {
		parts = append(parts, "crash faults only for "+strings.Join(s.list, ", "))
	}
	if s := names[protocols.CrossFault]; s != nil {
		parts = append(parts, "cross fault tolerance (XFT) for "+strings.Join(s.list, ", "))
	}
	if names[protocols.Byzantine] != nil {
		parts = append(parts, "Byzantine for the others")
	}
	return "Fault models differ: " + strings.Join(parts, "; ") + "."
}

// toleratedFaultsNote lists how many faults f each protocol tolerates. It uses the largest cluster size n at which the
// protocols have different values of f.
func (b *builder) toleratedFaultsNote() string {
	names := map[int]map[int]*orderedSet{} // by n and f
	for _, g := range b.groups {
		n, f := g.Scenario.N, g.Scenario.F
		if names[n] == nil {
			names[n] = map[int]*orderedSet{}
		}
		if names[n][f] == nil {
			names[n][f] = newOrderedSet()
		}
		names[n][f].add(b.label(protocolOf(g.Scenario)))
	}
	for _, n := range slices.Backward(sortedKeys(names)) {
		var parts []string
		lists := newOrderedSet()
		for _, f := range sortedKeys(names[n]) {
			list := strings.Join(names[n][f].list, ", ")
			lists.add(list)
			parts = append(parts, fmt.Sprintf("f = %d for %s", f, list))
		}
		if len(lists.list) > 1 {
			return fmt.Sprintf("Tolerated faults at n = %d: %s.", n, strings.Join(parts, "; "))
		}
	}
	return ""
}
