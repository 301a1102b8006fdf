// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// Endpoint is the address of a node or client. Twins have separate endpoints with the same node id.
type Endpoint int32

// endpoint is an address: one replica, or one client of a pool. Twins are two
// endpoints with one NodeID.
type endpoint struct {
	id              protocols.NodeID
	clientIndex     int32 // index in the client pool
	proc            *proc
	host            *host
	pathTableOffset int32 // offset in pathTable.initialPaths of the paths that start at this place
	place           int32 // copy of host.place
	hostID          int32 // copy of host.id, which saves a cache miss
}

func (s *Sim) newEndpoint(id protocols.NodeID, p *proc, sub int32) endpoint {
	return endpoint{
		id: id, clientIndex: sub, proc: p, host: p.host, pathTableOffset: int32(p.host.place * s.paths.placeCount),
		place: int32(p.host.place), hostID: p.host.id,
	}
}

// nodeDirectory maps node ids to endpoints. It does not change after the run has started.
type nodeDirectory struct {
	byID     map[protocols.NodeID][]int32 // replicas and agents
	replicas [][]int32                    // the replicas of byID as a slice, for faster lookups
	clients  []idRange
}

// lookup returns the endpoints of a node id.
func (d *nodeDirectory) lookup(id protocols.NodeID) []int32 {
	if int(id) >= 0 && int(id) < len(d.replicas) {
		return d.replicas[id]
	}
	if eps, ok := d.byID[id]; ok {
		return eps
	}
	for i := range d.clients {
		if r := &d.clients[i]; id >= r.first && id < r.first+protocols.NodeID(r.count) {
			k := int(id - r.first)
			return r.endpoints[k : k+1 : k+1]
		}
	}
	return nil
}

// idRange maps the consecutive ids of a client process to their endpoints.
type idRange struct {
	first     protocols.NodeID
	count     int
	endpoints []int32
}
