// SPDX-License-Identifier: Apache-2.0

package enrol

import (
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	// MaxRelays is the number of relay slots.
	MaxRelays = 128
	// RelayIDs is the number of client ids of a relay. The first identifies the relay; the others submit transactions.
	RelayIDs = 64
	// FirstLeaf is the start of the range from which leaf ids are drawn at random.
	FirstLeaf protocols.NodeID = 1 << 29
	// LeafIDs is the size of the range of leaf ids.
	LeafIDs = 1 << 28

	firstRelayID = protocols.FirstClient + 40_000_000
	firstAgentID = protocols.FirstAgent + 8*protocols.MaxReplicas
)

// RelayID returns the first client id of the relay in a slot.
func RelayID(slot int) protocols.NodeID { return firstRelayID + protocols.NodeID(slot*RelayIDs) }

// Slot is the inverse of RelayID. ok is false for all other ids.
func Slot(id protocols.NodeID) (slot int, ok bool) {
	if id < firstRelayID || id >= RelayID(MaxRelays) || (id-firstRelayID)%RelayIDs != 0 {
		return 0, false
	}
	return int(id-firstRelayID) / RelayIDs, true
}

// AgentID returns the id of a replica's source agent: the node in the replica's process that passes the replica's
// blocks to the relays.
func AgentID(replica protocols.NodeID) protocols.NodeID { return firstAgentID + replica }

// IsAgent reports whether id is the id of a source agent.
func IsAgent(id protocols.NodeID) bool {
	return id >= firstAgentID && id < AgentID(protocols.MaxReplicas)
}

// Readers returns the followers that may read blocks from the replicas in the epoch of r: the relays and the members'
// source agents. If there are no relays, the result is empty, so that the replicas need not retain blocks.
func Readers(relays protocols.Group, r *epoch.Record) protocols.Group {
	if len(relays) == 0 {
		return nil
	}
	return slices.Concat(relays, Agents(r))
}

// Agents returns the [AgentID] of each member of the epoch r, in the order of r.Members.
func Agents(r *epoch.Record) protocols.Group {
	ids := make(protocols.Group, len(r.Members))
	for rank := range ids {
		ids[rank] = AgentID(r.Members[rank].ID)
	}
	return ids
}

// IsLeaf reports whether id is in the range of leaf ids.
func IsLeaf(id protocols.NodeID) bool { return id >= FirstLeaf && id < FirstLeaf+LeafIDs }

// Name returns the name that users see: relay-3, validator-1 or leaf-ID.
func Name(id protocols.NodeID) string {
	switch slot, isRelay := Slot(id); {
	case isRelay:
		return "relay-" + strconv.Itoa(slot)
	case IsLeaf(id):
		return "leaf-" + strconv.Itoa(int(id))
	case IsAgent(id):
		return "validator-" + strconv.Itoa(int(id-firstAgentID))
	}
	return id.Name()
}
