// SPDX-License-Identifier: Apache-2.0

package zoo

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Rule is a node's deviation from the correct protocol during one incarnation. A nil function leaves the corresponding
// behaviour correct. The functions are called inside handlers, and must be deterministic, like the node itself.
type Rule struct {
	// Start is called before the node starts, and may change the log records of the node's earlier incarnations. env is
	// the node's undecorated Env.
	Start func(env protocols.Env, boot protocols.Boot) protocols.Boot
	// Receive intercepts incoming messages. The node handles only the messages that are passed to next.
	Receive func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message))
	// After is called at the end of every handler.
	After func()
	// Auth returns the cryptography that the node uses instead of its own.
	Auth func(inner protocols.Auth) protocols.Auth
	// Send returns the message to send instead of m, or nil to drop it. It must not modify m.
	Send func(env protocols.Env, to protocols.Group, m protocols.WireMessage) protocols.WireMessage
	// Log is like Send for log records. It applies to Env.Log, Env.LogLazily and Env.Compact.
	Log func(env protocols.Env, m protocols.WireMessage) protocols.WireMessage
	// Emit intercepts an event before observers see it.
	Emit func(env protocols.Env, ev *protocols.Event)
}

// Replica injects the bug that r describes into a replica. lanes holds the replica's nodes, one per event loop.
func Replica(r Rule, lanes ...protocols.Node) []protocols.Node {
	out := make([]protocols.Node, len(lanes))
	for i := range lanes {
		out[i] = &node{inner: lanes[i], rule: &r}
	}
	return out
}

// Client wraps a client with a rule.
func Client(r Rule, c protocols.Client) protocols.Client {
	return &client{node{inner: c, rule: &r}, c}
}

// node wraps a correct protocol node, and applies a Rule to it to inject a bug.
type node struct {
	inner protocols.Node
	rule  *Rule
}

var _ protocols.Bounded = (*node)(nil)

func (n *node) runAfterHook() {
	if n.rule.After != nil {
		n.rule.After()
	}
}

// Start implements protocols.Node.
func (n *node) Start(e protocols.Env, b protocols.Boot) {
	if n.rule.Start != nil {
		b = n.rule.Start(e, b)
	}
	n.inner.Start(&env{e, n.rule}, b)
	n.runAfterHook()
}

// Receive implements protocols.Node.
func (n *node) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if n.rule.Receive != nil {
		n.rule.Receive(e, m, func(m protocols.Message) { n.inner.Receive(e, m, v) })
	} else {
		n.inner.Receive(e, m, v)
	}
	n.runAfterHook()
}

// Timeout implements protocols.Node.
func (n *node) Timeout(t protocols.Timer) {
	n.inner.Timeout(t)
	n.runAfterHook()
}

// Bounds implements protocols.Bounded. It returns the inner node's bounds, if any.
func (n *node) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := n.inner.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}

// client wraps a correct protocol client, and applies a Rule to it to inject a bug.
type client struct {
	node
	inner protocols.Client
}

// Invoke implements protocols.Client.
func (c *client) Invoke(id uint64, op []byte) {
	c.inner.Invoke(id, op)
	c.runAfterHook()
}

// env decorates the Env of a node or of one of its inner instances.
type env struct {
	protocols.Env
	rule *Rule
}

var (
	_ protocols.Tamper   = (*env)(nil)
	_ protocols.StateEnv = (*env)(nil)
	_ protocols.PointEnv = (*env)(nil)
)

// Auth implements protocols.Env.
func (e *env) Auth() protocols.Auth {
	if e.rule.Auth == nil {
		return e.Env.Auth()
	}
	return e.rule.Auth(e.Env.Auth())
}

// Send implements protocols.Env.
func (e *env) Send(to protocols.NodeID, m protocols.WireMessage) {
	if e.rule.Send != nil {
		m = e.rule.Send(e.Env, protocols.Group{to}, m)
	}
	if m != nil {
		e.Env.Send(to, m)
	}
}

// Multicast implements protocols.Env.
func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) {
	if e.rule.Send != nil {
		m = e.rule.Send(e.Env, to, m)
	}
	if m != nil {
		e.Env.Multicast(to, m)
	}
}

// MulticastBad implements protocols.Tamper. It falls back to Multicast if the inner Env cannot tamper.
func (e *env) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	if t, ok := e.Env.(protocols.Tamper); ok {
		t.MulticastBad(to, m, bad)
		return
	}
	e.Env.Multicast(to, m)
}

func (e *env) logThroughRule(m protocols.WireMessage, log func(protocols.WireMessage)) {
	if e.rule.Log != nil {
		m = e.rule.Log(e.Env, m)
	}
	if m != nil {
		log(m)
	}
}

// Log implements protocols.Env.
func (e *env) Log(m protocols.WireMessage) { e.logThroughRule(m, e.Env.Log) }

// LogLazily implements protocols.Env.
func (e *env) LogLazily(m protocols.WireMessage) { e.logThroughRule(m, e.Env.LogLazily) }

// Compact implements protocols.Env.
func (e *env) Compact(m protocols.WireMessage) { e.logThroughRule(m, e.Env.Compact) }

// Emit implements protocols.Env.
func (e *env) Emit(ev protocols.Event) {
	if e.rule.Emit != nil {
		e.rule.Emit(e.Env, &ev)
	}
	e.Env.Emit(ev)
}

// Sub implements protocols.Env.
func (e *env) Sub(label string) protocols.Env { return &env{e.Env.Sub(label), e.rule} }

// QueueDelay implements protocols.QueueEnv.
func (e *env) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Points implements protocols.PointEnv.
func (e *env) Points() *protocols.Points { return protocols.PointsOf(e.Env) }

// NewState implements protocols.StateEnv.
func (e *env) NewState() protocols.State { return protocols.NewState(e.Env) }
