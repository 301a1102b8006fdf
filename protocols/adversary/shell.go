// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
)

// adversaryEnvLabel is the label of the sub-Env that gives an adversary its own timers and random numbers.
const adversaryEnvLabel = "adversary"

// startPollInterval is the delay by which an adversary's timer is postponed if it fires before the run has started.
const startPollInterval = 10 * time.Millisecond

// attacker implements an attack on one lane (event loop) of a node, until the node restarts. Its methods are called
// only inside the lane's handlers. For default implementations, embed the type [honest].
type attacker interface {
	// start is called before the node starts.
	start(l *lane)
	// send intercepts a message that the node sends to other nodes.
	send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage)
	// receive sees a message from another node before the node handles it.
	receive(l *lane, e *protocols.Envelope, m protocols.WireMessage)
	// timeout handles a timer of the adversary's own.
	timeout(l *lane, arg uint64)
}

// receiveFilter is an attacker that drops the messages of some senders.
type receiveFilter interface {
	accepts(l *lane, from protocols.NodeID) bool
}

// honest is an attacker that follows the protocol.
type honest struct{}

func (honest) start(*lane) {}
func (honest) send(_ *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	sendUnchanged(e, to, m)
}
func (honest) receive(*lane, *protocols.Envelope, protocols.WireMessage) {}
func (honest) timeout(*lane, uint64)                                     {}

// sendUnchanged sends a message as it is.
func sendUnchanged(e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch len(to) {
	case 0:
	case 1:
		e.Send(to[0], m)
	default:
		e.Multicast(to, m)
	}
}

// attackAdapter adapts an attacker to the interface protocols.Adversary.
type attackAdapter struct {
	cfg          *protocols.Config
	table        *protocols.MessageTable
	colluders    protocols.Group
	after, until time.Duration
	newAttacker  func() attacker
	lanes        map[int]*lane
	accomplices  *mutation.Accomplices // nil unless the host shares keys between Byzantine nodes
}

var (
	_ protocols.Adversary = (*attackAdapter)(nil)
	_ mutation.Colluder   = (*attackAdapter)(nil)
)

// Collude implements mutation.Colluder.
func (s *attackAdapter) Collude(a *mutation.Accomplices) { s.accomplices = a }

// Env implements protocols.Adversary. Each call starts a new incarnation of the lane.
func (s *attackAdapter) Env(index int, inner protocols.Env) protocols.Env {
	l := &lane{attackAdapter: s, root: inner, attacker: s.newAttacker(), envs: map[string]protocols.Env{inner.Path(): inner}}
	if _, ok := l.attacker.(interface{ mutates() }); ok {
		l.mutator = l.newMutator()
	}
	s.lanes[index] = l
	return &env{Env: inner, lane: l}
}

// Node implements protocols.Adversary.
func (s *attackAdapter) Node(index int, inner protocols.Node) protocols.Node {
	n := node{inner: inner, lane: s.lanes[index]}
	if c, ok := inner.(protocols.Client); ok {
		return &client{node: n, inner: c}
	}
	if f, ok := n.lane.attacker.(*forger); ok {
		f.ownNode = &deceivableNode{node: inner}
		n.inner = f.ownNode
	}
	return &n
}

// lane holds the attack's state for one lane (event loop) of the node. It is replaced when the node restarts.
type lane struct {
	*attackAdapter
	root      protocols.Env // the host's Env, which bypasses the attack
	attacker  attacker
	ownEnv    protocols.Env            // timers and randomness of the adversary
	envs      map[string]protocols.Env // the host's Env for each path
	mutator   *mutation.Mutator        // nil unless the attacker mutates messages
	startedAt protocols.Time
}

// sample offers a message as a source of values for mutants.
func (l *lane) sample(m protocols.WireMessage) {
	if l.mutator != nil {
		l.mutator.Sample(m, l.rand())
	}
}

func (l *lane) self() protocols.NodeID { return l.root.Self() }

// adversaryEnv is the adversary's own Env.
func (l *lane) adversaryEnv() protocols.Env {
	if l.ownEnv == nil {
		l.ownEnv = l.root.Sub(adversaryEnvLabel)
	}
	return l.ownEnv
}

func (l *lane) rand() *rand.Rand { return l.adversaryEnv().Rand() }

// chance returns true with probability permille/1,000.
func (l *lane) chance(permille int) bool {
	return permille >= 1000 || permille > 0 && l.rand().IntN(1000) < permille
}

// age returns the time since the node or the run started, whichever is later. The options "after" and "until" are
// compared with this time.
func (l *lane) age() time.Duration { return l.cfg.Age(l.root.Now().Sub(l.startedAt)) }

// isActive reports whether the node misbehaves now.
func (l *lane) isActive() bool {
	age := l.age()
	return age >= l.after && (l.until == 0 || age < l.until)
}

// isOutsider reports whether id is neither this node nor a colluding node, and so may be attacked.
func (l *lane) isOutsider(id protocols.NodeID) bool {
	return id != l.self() && l.colluders.Index(id) < 0
}

// isByzantine reports whether the host has named id as a Byzantine node, whichever attack it runs.
func (l *lane) isByzantine(id protocols.NodeID) bool {
	return l.accomplices != nil && slices.Contains(l.accomplices.Nodes, id)
}

// split partitions the receivers into those that the predicate accepts and those that it rejects. This node is left out
// of both groups.
func (l *lane) split(to protocols.Group, chosen func(protocols.NodeID) bool) (yes, no protocols.Group) {
	for _, id := range to {
		switch {
		case id == l.self():
		case chosen(id):
			yes = append(yes, id)
		default:
			no = append(no, id)
		}
	}
	return yes, no
}

// env wraps an Env so that the attacker intercepts outgoing messages.
type env struct {
	protocols.Env
	lane *lane
	subs map[string]*env
	auth protocols.Auth // the recording Auth, once it has been requested
}

var _ protocols.Tamper = (*env)(nil)

// Send implements protocols.Env.
func (e *env) Send(to protocols.NodeID, m protocols.WireMessage) {
	if to == e.Self() || !e.lane.isActive() {
		e.Env.Send(to, m)
		return
	}
	e.lane.sample(m)
	e.lane.attacker.send(e.lane, e.Env, protocols.Group{to}, m)
}

// Multicast implements protocols.Env.
func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) {
	if !e.lane.isActive() {
		e.Env.Multicast(to, m)
		return
	}
	e.lane.sample(m)
	e.lane.attacker.send(e.lane, e.Env, to, m)
}

// MulticastBad implements protocols.Tamper, so that adversaries can be nested.
func (e *env) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	if t, ok := e.Env.(protocols.Tamper); ok {
		t.MulticastBad(to, m, bad)
		return
	}
	e.Env.Multicast(to, m)
}

// Auth implements protocols.Env.
func (e *env) Auth() protocols.Auth {
	if e.lane.mutator == nil {
		return e.Env.Auth()
	}
	if e.auth == nil {
		var credulous func() bool
		if f, ok := e.lane.attacker.(*forger); ok {
			credulous = func() bool { return f.ownNode.isDeceived() }
		}
		e.auth = e.lane.mutator.Watch(e.Env.Auth(), e.Path(), credulous)
	}
	return e.auth
}

// Emit implements protocols.Env. Under the attack "forge" it drops EventUnfit, which would make the host stop the node.
// The event is expected there, because that attack corrupts the node's own log.
func (e *env) Emit(ev protocols.Event) {
	if _, forges := e.lane.attacker.(*forger); !forges || ev.Kind != protocols.EventUnfit {
		e.Env.Emit(ev)
	}
}

// NewState implements protocols.StateEnv.
func (e *env) NewState() protocols.State { return protocols.NewState(e.Env) }

// QueueDelay implements protocols.QueueEnv.
func (e *env) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Sub implements protocols.Env: the attacker also intercepts the messages of nested protocol instances.
func (e *env) Sub(label string) protocols.Env {
	if s := e.subs[label]; s != nil {
		return s
	}
	inner := e.Env.Sub(label)
	s := &env{Env: inner, lane: e.lane}
	e.lane.envs[inner.Path()] = inner
	if e.subs == nil {
		e.subs = make(map[string]*env)
	}
	e.subs[label] = s
	return s
}

// node wraps a Node so that the attacker sees incoming messages and gets its own timer events.
type node struct {
	inner protocols.Node
	lane  *lane
}

// Start implements protocols.Node. It passes e to the inner node unchanged, because the attack has already wrapped e.
func (n *node) Start(e protocols.Env, b protocols.Boot) {
	n.lane.startedAt = e.Now()
	n.lane.attacker.start(n.lane)
	n.inner.Start(e, b)
}

// Receive implements protocols.Node.
func (n *node) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if w, ok := m.(protocols.WireMessage); ok && !e.Local && n.lane.isActive() {
		if d, ok := n.lane.attacker.(receiveFilter); ok && !d.accepts(n.lane, e.From) {
			return
		}
		n.lane.sample(w)
		n.lane.attacker.receive(n.lane, e, w)
		if o, ok := n.lane.attacker.(*customAttacker); ok && o.ignores(e, w) {
			return
		}
	}
	n.inner.Receive(e, m, v)
}

// Timeout implements protocols.Node.
func (n *node) Timeout(t protocols.Timer) {
	if own := n.lane.ownEnv; own != nil && t.Path == own.Path() {
		if n.lane.age() < 0 {
			n.lane.setTimer(startPollInterval, t.Arg)
			return
		}
		n.lane.attacker.timeout(n.lane, t.Arg)
		return
	}
	n.inner.Timeout(t)
}

// client is like [node], but wraps a protocols.Client.
type client struct {
	node
	inner protocols.Client
}

// Invoke implements protocols.Client.
func (c *client) Invoke(id uint64, op []byte) { c.inner.Invoke(id, op) }

// setTimer schedules a call of attacker.timeout(arg) after d.
func (l *lane) setTimer(d time.Duration, arg uint64) { l.adversaryEnv().SetTimer(d, 0, arg) }
