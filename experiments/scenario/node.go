// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Node identifies the target of a fault or an adversary: a replica ("0"), the current primary ("primary"), a client
// ("c0"), a gateway ("g0"), a gossip member ("m0"), or a range of members ("m0-99").
type Node string

// Primary is the replica that is the leader when the fault begins.
const Primary Node = "primary"

// ParseScalar implements strict.Scalar.
func (n *Node) ParseScalar(text string) error {
	if text == string(Primary) {
		*n = Primary
		return nil
	}
	number := text
	if strings.HasPrefix(text, "c") || strings.HasPrefix(text, "g") || strings.HasPrefix(text, "m") {
		number = text[1:]
	}
	v, err := strict.ParseInt(number)
	if _, _, span := Node(text).Members(); !span && (err != nil || v < 0 || v > 1<<30) {
		return fmt.Errorf("%q is not a node; write a replica (0), a client (c0), a gateway (g0), members of the gossip (m0 or m0-99) or primary", text)
	}
	*n = Node(text)
	return nil
}

// Replica returns the number of a replica.
func (n Node) Replica() (int, bool) {
	v, err := strict.ParseInt(string(n))
	return int(v), err == nil
}

// Client returns the number of a client.
func (n Node) Client() (int, bool) { return n.numberAfter("c") }

// Gateway returns the number of a gateway.
func (n Node) Gateway() (int, bool) { return n.numberAfter("g") }

// Members returns the range [first, end) of the gossip members that n names.
func (n Node) Members() (first, end int, ok bool) {
	if i, ok := n.numberAfter("m"); ok {
		return i, i + 1, i >= 0
	}
	from, to, ok := strings.Cut(string(n), "-")
	first, ok1 := Node(from).numberAfter("m")
	last, err := strict.ParseInt(to)
	return first, int(last) + 1, ok && ok1 && err == nil && first >= 0 && last >= 0 && last <= 1<<30
}

// IDs returns the node ids that n names: several for a range of members, and none for Primary. The ids of a gateway
// depend on the option edge; use Scenario.GatewayIDs for them.
func (n Node) IDs() (ids []protocols.NodeID) {
	if i, ok := n.Replica(); ok {
		return append(ids, protocols.NodeID(i))
	}
	if i, ok := n.Client(); ok {
		return append(ids, protocols.FirstClient+protocols.NodeID(i))
	}
	if i, ok := n.Gateway(); ok {
		return append(ids, gateway.First+protocols.NodeID(i))
	}
	first, end, ok := n.Members()
	for i := first; ok && i < end; i++ {
		ids = append(ids, FirstMember+protocols.NodeID(i))
	}
	return ids
}

// Members returns the Node that names the gossip members in [first, end).
func Members(first, end int) Node {
	if end == first+1 {
		return Node(fmt.Sprintf("m%d", first))
	}
	return Node(fmt.Sprintf("m%d-%d", first, end-1))
}

// expand splits a range of members into individual nodes. Any other node is returned unchanged.
func (n Node) expand() []Node {
	first, end, ok := n.Members()
	if !ok {
		return []Node{n}
	}
	var all []Node
	for i := first; i < end; i++ {
		all = append(all, Node(fmt.Sprintf("m%d", i)))
	}
	return all
}

func (n Node) numberAfter(prefix string) (int, bool) {
	number, ok := strings.CutPrefix(string(n), prefix)
	if !ok {
		return 0, false
	}
	v, err := strict.ParseInt(number)
	return int(v), err == nil
}

// Base implements strict.Based.
func (n Node) Base() any {
	if i, ok := n.Replica(); ok {
		return int64(i)
	}
	return string(n)
}

// EncodeText implements strict.TextEncoder.
func (n Node) EncodeText() any { return n.Base() }

// JSONSchema implements strict.Schematic.
func (n Node) JSONSchema() map[string]any {
	return map[string]any{"anyOf": []any{
		map[string]any{"type": "integer", "minimum": 0},
		map[string]any{"type": "string", "pattern": "^([cgm][0-9]+|m[0-9]+-[0-9]+|primary)$"},
	}}
}
