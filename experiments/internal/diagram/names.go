// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// parseNodes returns the distinct nodes of a list of names, in the order of the list.
func parseNodes(names []string) ([]protocols.NodeID, error) {
	var nodes []protocols.NodeID
	for _, name := range names {
		if first, end, ok := scenario.Node(name).Members(); ok && end-first > maxNodes {
			return nil, fmt.Errorf("%s names %d nodes, and the limit is %d", name, end-first, maxNodes)
		}
		ids := nodeIDs(name)
		if len(ids) == 0 {
			return nil, fmt.Errorf("%q is not a valid node; write a replica (0), a client (c0), a gateway (g0), "+
				"an agent (a0), gossip members (m0 or m0-5), source or registrar", name)
		}
		for _, id := range ids {
			if !slices.Contains(nodes, id) {
				nodes = append(nodes, id)
			}
		}
	}
	return nodes, nil
}

// nodeIDs returns the nodes that a name denotes, or nil if the name is invalid.
func nodeIDs(name string) []protocols.NodeID {
	switch name {
	case "source":
		return []protocols.NodeID{scenario.SourceID}
	case "registrar":
		return []protocols.NodeID{scenario.RegistrarID}
	}
	if digits, ok := strings.CutPrefix(name, "a"); ok {
		if n, err := strconv.ParseUint(digits, 10, 30); err == nil {
			return []protocols.NodeID{protocols.FirstAgent + protocols.NodeID(n)}
		}
	}
	if prefix, digits, ok := strings.Cut(name, "."); ok { // "g0.1" is client 1 of gateway g0 (gateway option "edge")
		index, ok := scenario.Node(prefix).Gateway()
		ids := (&gateway.Options{Edge: true}).IDs(index)
		if k, err := strconv.Atoi(digits); ok && err == nil && k >= 0 && k < len(ids) {
			return ids[k : k+1]
		}
	}
	var node scenario.Node
	if node.ParseScalar(name) != nil {
		return nil
	}
	return node.IDs()
}

// longName returns the label of a node's line, such as "replica 2" or "client c0".
func longName(id protocols.NodeID) string {
	switch index, client := gateway.Locate(id); {
	case id == scenario.SourceID:
		return "source"
	case id == scenario.RegistrarID:
		return "registrar"
	case id >= scenario.FirstMember:
		return fmt.Sprintf("member m%d", id-scenario.FirstMember)
	case index >= 0 && index < gateway.MaxCount && id != gateway.First+protocols.NodeID(index):
		return fmt.Sprintf("gateway g%d.%d", index, client)
	case id.IsClient() && id >= gateway.First:
		return fmt.Sprintf("gateway g%d", id-gateway.First)
	}
	role, _ := netsim.Role(id)
	return cmp.Or(role, "node") + " " + id.Name()
}

// shortName returns the name of a node as Options.Nodes accepts it, such as "2" or "c0".
func shortName(id protocols.NodeID) string {
	name := longName(id)
	return name[strings.IndexByte(name, ' ')+1:]
}

// routineEvents lists the events that are drawn only on request, because they mainly serve the safety checkers.
// "appended" and "returns" are emitted by package abstract.
var routineEvents = []string{"invoked", "final", "duplicate", "appended", "returns"}

// eventName returns the name by which an event is selected. For a protocol-specific event, the name is the event's note
// up to the first colon. For any other event, the name is the event's kind.
func eventName(e *protocols.Event) string {
	if name, _, _ := strings.Cut(e.Note, ":"); e.Kind == protocols.EventProtocol && name != "" {
		return name
	}
	return e.Kind.String()
}

// eventLabel returns the text that is drawn for an event of a node.
func eventLabel(node protocols.NodeID, e *protocols.Event) string {
	label := e.Kind.String()
	switch e.Kind {
	case protocols.EventProtocol:
		return cmp.Or(e.Note, label)
	case protocols.EventExecuted:
		label = "executes " + shortName(e.Client)
	case protocols.EventAccepted:
		label = "accepts"
	case protocols.EventCommitted:
		label = fmt.Sprintf("commits %d", e.Seq)
	case protocols.EventRolledBack:
		label = "rolls back"
	case protocols.EventViewChange:
		label = fmt.Sprintf("to view %d", e.View)
	case protocols.EventNewView:
		label = fmt.Sprintf("in view %d", e.View)
	case protocols.EventTransfer:
		label = "state transfer"
	case protocols.EventSuspect:
		if e.Peer == protocols.Nobody || e.Peer == node { // Peer is the node itself if a primary suspects its own view
			return cmp.Or(e.Note, label)
		}
		label = "suspects " + shortName(e.Peer)
	}
	if e.Note != "" {
		label += ": " + e.Note
	}
	return label
}
