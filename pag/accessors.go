// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Lists reports, for each update, whether it is in the buffermap of a KeyResponse addressed to this node. A buffermap
// entry cannot be computed without the update's content, so a source can use Lists to find out which updates of other
// sources have spread.
func (n *Node) Lists(k *KeyResponse, updates []*Update) []bool {
	listed := make([]bool, len(updates))
	if k.Exchange.From != n.self || len(k.Owned) == 0 {
		return listed
	}
	list := scratchPool.Get().(*scratchLists)
	defer list.release()
	for _, u := range updates {
		list.updates = append(list.updates, u.buffermapInput(n.auth, n.Scheme))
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

// Members returns the members of the current epoch. The slice must not be changed.
func (n *Node) Members() []protocols.NodeID {
	if p := n.plan(n.round); p != nil {
		return p.Members
	}
	return n.plans[len(n.plans)-1].Members
}

// Sources returns the sources of the current round, or nil if the node lacks that round's epoch.
func (n *Node) Sources() []protocols.NodeID {
	if p := n.plan(n.round); p != nil {
		return p.Sources
	}
	return nil
}

// Epoch returns the latest epoch that the node has accepted. It may not have begun yet.
func (n *Node) Epoch() *Epoch { return n.plans[len(n.plans)-1].Epoch }

// Away reports whether the node is inactive: it does not gossip until an epoch that admits it begins.
func (n *Node) Away() bool { return n.inactive }
