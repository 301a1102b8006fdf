// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// shareKeys gives each adversary the keys of all Byzantine nodes, because the fault models assume a single adversary.
func (a *Assembly) shareKeys(onMutant func(protocols.WireMessage, string)) {
	// A client with another kind of adversary, such as a hostile portal, follows the protocol and keeps its keys.
	nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(a.adversaryOf)), func(id protocols.NodeID) bool {
		_, colludes := a.adversaryOf[id].(mutation.Colluder)
		return !colludes && !id.IsReplica()
	})
	keys := make(map[protocols.NodeID]auth.Keys)
	accomplices := &mutation.Accomplices{
		Nodes: nodes, OnMutant: onMutant,
		Auth: func(node protocols.NodeID, path string) protocols.Auth {
			if keys[node] == nil {
				keys[node] = netsim.KeysOf(&a.Kernel, node)
			}
			return auth.New(keys[node], path, nil)
		},
	}
	adversaries := slices.Collect(maps.Values(a.adversaryOf))
	for _, t := range a.twins {
		adversaries = append(adversaries, t.adversary)
	}
	for _, adversary := range adversaries {
		if c, ok := adversary.(mutation.Colluder); ok {
			c.Collude(accomplices)
		}
	}
}
