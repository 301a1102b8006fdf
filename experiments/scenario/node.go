// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Node names a node of the run in a fault or an adversary: a replica by its
// number, the replica that is primary at that moment as "primary", a client as
// "c" and its number, a gateway as "g" and its number, a member of the gossip as "m" and its
// number, or several as "m0-99".
type Node string

// Primary is the replica that leads when the fault strikes.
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
func (n Node) Client() (int, bool) { return n.after("c") }

// Gateway returns the number of a gateway.
func (n Node) Gateway() (int, bool) { return n.after("g") }

// Members returns the numbers of the members that a node names: from the first to before the
// end.
func (n Node) Members() (first, end int, ok bool) {
	if i, ok := n.after("m"); ok {
		return i, i + 1, i >= 0
	}
	from, to, ok := strings.Cut(string(n), "-")
	first, ok1 := Node(from).after("m")
	last, err := strict.ParseInt(to)
	return first, int(last) + 1, ok && ok1 && err == nil && first >= 0 && last >= 0 && last <= 1<<30
}

// IDs returns the ids of what a node names: several for members, and none for the primary. The ids of a
// gateway depend on the option edge; use Scenario.GatewayIDs for them.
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

// Members names the members of the gossip from one to before another.
func Members(first, end int) Node {
	if end == first+1 {
		return Node(fmt.Sprintf("m%d", first))
	}
	return Node(fmt.Sprintf("m%d-%d", first, end-1))
}

// single returns the nodes one by one that n names.
func (n Node) single() []Node {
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

func (n Node) after(prefix string) (int, bool) {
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
