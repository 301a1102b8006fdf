// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Lists reports which of some updates the buffermap of a KeyResponse to this node has. A node
// that lists an update has its content. So a node that embeds a source sees which updates of other sources
// have spread.
func (n *Node) Lists(k *KeyResponse, updates []*Update) []bool {
	listed := make([]bool, len(updates))
	if k.Exchange.From != n.self || len(k.Owned) == 0 {
		return listed
	}
	list := rooms.Get().(*room)
	defer list.free()
	for _, u := range updates {
		list.updates = append(list.updates, u.buffered(n.auth, n.Scheme))
	}
	own, err := n.Buffermap.Append(nil, k.Secret, list.updates...)
	if err != nil {
		return listed
	}
	places, err := sethash.Match(n.Buffermap, k.Owned, own)
	for i := range places {
		listed[i] = err == nil && places[i] >= 0
	}
	return listed
}

// Members returns those of the present epoch. The slice must not be changed.
func (n *Node) Members() []protocols.NodeID {
	if p := n.plan(n.round); p != nil {
		return p.Members
	}
	return n.plans[len(n.plans)-1].Members
}

// Sources returns those of the present round; none if the node does not know its epoch.
func (n *Node) Sources() []protocols.NodeID {
	if p := n.plan(n.round); p != nil {
		return p.Sources
	}
	return nil
}

// Epoch returns the latest epoch that the node knows; it may not have begun.
func (n *Node) Epoch() *Epoch { return n.plans[len(n.plans)-1].Epoch }

// Away reports whether the node takes part in nothing until an epoch begins that has it as a member.
func (n *Node) Away() bool { return n.away }
