// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Reach keeps this client process connected to another client process that has an address, such as a gateway, until the
// host stops. Their nodes can then exchange messages of protocols.ClassClient. Call it after Start. The returned
// function reports whether the connection is up.
func (h *Host) Reach(to protocols.NodeID) (connected func() bool, err error) {
	m := h.member(to)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.phase < connects:
		return nil, fmt.Errorf("nettcp: Reach must be called after Start")
	case !h.self.First.IsClient() || h.self.Address != "":
		return nil, fmt.Errorf("nettcp: the process of %s listens for connections; only clients without an address can call Reach", h.self)
	case m == nil || !m.First.IsClient() || m.Address == "":
		return nil, fmt.Errorf("nettcp: node %d is not a client with an address in the directory", to)
	case !h.uses(protocols.ClassClient):
		return nil, fmt.Errorf("nettcp: the table has no message of traffic class %s", protocols.ClassClient)
	}
	if p := h.clients[m.First]; p != nil {
		return p.connected, nil
	}
	p := &peer{member: m, way: h.shaper.way(m.First)}
	p.links[protocols.ClassClient] = newLink(h, p, protocols.ClassClient)
	h.clients[m.First], h.ranges = p, append(h.ranges, p)
	p.run(h)
	h.goRun(func() { h.dial(p, protocols.ClassClient) })
	return p.connected, nil
}
