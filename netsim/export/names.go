// SPDX-License-Identifier: Apache-2.0

package export

import (
	"fmt"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// processes lists the processes of a run, indexed by Record.Process.
type processes []netsim.NodeInfo

// Introduce implements netsim.TraceIntroducer.
func (p *processes) Introduce(nodes []netsim.NodeInfo) { *p = nodes }

// info returns the description of a record's process, or nil if there is none.
func (p processes) info(r *netsim.Record) *netsim.NodeInfo {
	if r.Process < 0 || r.Process >= len(p) {
		return nil
	}
	return &p[r.Process]
}

// processName returns the display name of a record's process, such as "replica-0" or "client-0-to-15".
func (p processes) processName(r *netsim.Record) string {
	if r.Process < 0 {
		return nodeName(protocols.Nobody)
	}
	if p.info(r) != nil {
		return p.nameByIndex(r.Process)
	}
	return nodeName(r.Node)
}

// nameByIndex returns the display name of process i, which must exist.
func (p processes) nameByIndex(i int) string {
	n := &p[i]
	if n.Clients > 1 {
		return fmt.Sprintf("%s-to-%d", nodeName(n.ID), int(n.ID-protocols.FirstClient)+n.Clients-1)
	}
	return nodeName(n.ID)
}

// hasSeveralClients reports whether a record's process hosts several clients. If so, the process name does not identify
// the record's client.
func (p processes) hasSeveralClients(r *netsim.Record) bool {
	n := p.info(r)
	return n != nil && n.Clients > 1
}

// laneName returns the display name of a record's lane.
func (p processes) laneName(r *netsim.Record) string {
	if n := p.info(r); n != nil && r.Lane < len(n.Lanes) {
		return n.Lanes[r.Lane]
	}
	return fmt.Sprintf("lane%d", r.Lane)
}

// nodeName returns the display name of a node, such as "replica-0", or "network" for protocols.Nobody.
func nodeName(id protocols.NodeID) string {
	role, number := netsim.Role(id)
	if role == "" {
		return "network"
	}
	return fmt.Sprintf("%s-%d", role, number)
}

// recordName returns a record's event kind or message type, or else its record kind.
func recordName(r *netsim.Record) string {
	switch {
	case r.Event != nil:
		return r.Event.Kind.String()
	case r.Type != nil:
		return r.Type.Name
	default:
		return r.Kind.String()
	}
}
