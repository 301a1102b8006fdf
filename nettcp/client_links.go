// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Reach keeps this client process connected to another client process until the host stops. The other process, such as
// a gateway, must have an address. The nodes of the two processes can then exchange messages of protocols.ClassClient.
// Call Reach after Start. The returned function reports whether the connection is up.
func (h *Host) Reach(to protocols.NodeID) (connected func() bool, err error) {
	m := h.member(to)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.startupPhase < phaseConnecting:
		return nil, fmt.Errorf("nettcp: Reach must be called after Start")
	case !h.self.First.IsClient() || h.self.Address != "":
		return nil, fmt.Errorf("nettcp: the process of %s listens for connections; only clients without an address can call Reach", h.self)
	case m == nil || !m.First.IsClient() || m.Address == "":
		return nil, fmt.Errorf("nettcp: node %d is not a client with an address in the directory", to)
	case !h.usesClass(protocols.ClassClient):
		return nil, fmt.Errorf("nettcp: the table has no message of traffic class %s", protocols.ClassClient)
	}
	if p := h.clients[m.First]; p != nil {
		return p.isConnected, nil
	}
	return h.dialClient(m).isConnected, nil
}

// addClient creates the links to a client process. The caller holds h.mu.
func (h *Host) addClient(m *Member) *peer {
	p := newPeer(h, m)
	h.clients[m.First], h.clientList = p, append(h.clientList, p)
	p.startWriters(h)
	return p
}

// dialClient keeps a connection to a client process open until removeClient is called. The caller holds h.mu.
func (h *Host) dialClient(m *Member) *peer {
	p := h.addClient(m)
	p.isDialledClient = true
	h.spawn(func() { h.dialLoop(p, protocols.ClassClient) })
	return p
}

// removeClient closes the links to a client process and drops their queues. The caller holds h.mu.
func (h *Host) removeClient(p *peer, why error) {
	if h.clients[p.member.First] != p {
		return
	}
	p.membership.Store(peerRemoved)
	for _, k := range p.links {
		if k != nil {
			k.stopWriter()
			k.closeConns(why)
		}
	}
	delete(h.clients, p.member.First)
	h.clientList = slices.DeleteFunc(slices.Clone(h.clientList), func(q *peer) bool { return q == p })
}

// usesClassWith reports whether the host has a link to process m in traffic class c. Two client processes use only
// ClassClient.
func (h *Host) usesClassWith(m *Member, c protocols.Class) bool {
	return h.usesClass(c) && (c == protocols.ClassClient || m.First.IsReplica() || h.self.First.IsReplica())
}
