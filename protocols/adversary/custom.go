// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Behaviour implements a protocol-specific attack for one incarnation of one lane (event loop) of a node. The common
// rules of the package apply: it sees only messages to and from other nodes, and only while the attack is active. It
// must itself spare colluding nodes (see Actor.Outsider). Its methods are called inside handlers. Embed Honest for
// default implementations.
//
// A Behaviour may also have a method Ignores(*protocols.Envelope, protocols.WireMessage) bool, which is called after
// Receive. If it returns true, the node does not get the message.
type Behaviour interface {
	// Start is called before the node starts.
	Start(a *Actor)
	// Send intercepts a message that the node sends to other nodes.
	Send(a *Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage)
	// Receive sees a message from another node before the node handles it.
	Receive(a *Actor, e *protocols.Envelope, m protocols.WireMessage)
	// Timeout handles the expiry of a timer that was set with Actor.SetTimer.
	Timeout(a *Actor, arg uint64)
}

// Own builds a protocol-specific attack from a [Behaviour]. Whenever the node starts, the attack calls the callback
// "begin" to create a Behaviour for each lane. Own adds the options "after" and "until" to the given options.
func Own(
	name, doc string, options []protocols.Option, table func() *protocols.MessageTable,
	begin func(c *protocols.Config, o protocols.Options) Behaviour,
) protocols.Attack {
	return protocols.Attack{
		Name: name, Doc: doc, Options: append(options, windowOptions()...),
		New: func(c *protocols.Config, o protocols.Options, peers protocols.Group) protocols.Adversary {
			return &attackAdapter{
				cfg: c, table: table(), colluders: peers, after: o.Duration("after"), until: o.Duration("until"),
				newAttacker: func() attacker { return &customAttacker{Behaviour: begin(c, o)} }, lanes: make(map[int]*lane),
			}
		},
	}
}

// Rate returns an attack's option "rate", in thousandths.
func Rate(permille int64, doc string) protocols.Option { return rateOption(permille, doc) }

// Actor is the node that a Behaviour controls.
type Actor struct{ l *lane }

// Self is the node's id.
func (a *Actor) Self() protocols.NodeID { return a.l.self() }

// Config returns the node's configuration.
func (a *Actor) Config() *protocols.Config { return a.l.cfg }

// Env returns the node's Env for the protocol instance at the given path, or nil if that path is not in use. Messages
// sent through this Env bypass the attack.
func (a *Actor) Env(path string) protocols.Env { return a.l.envs[path] }

// Now is the node's time.
func (a *Actor) Now() protocols.Time { return a.l.root.Now() }

// Rand is the adversary's own randomness.
func (a *Actor) Rand() *rand.Rand { return a.l.rand() }

// Chance returns true with probability permille/1,000.
func (a *Actor) Chance(permille int) bool { return a.l.chance(permille) }

// Outsider reports whether a node is outside the group of colluding nodes, and so may be attacked.
func (a *Actor) Outsider(id protocols.NodeID) bool { return a.l.isOutsider(id) }

// Split partitions the receivers into those that the given predicate accepts and those that it rejects. The attacking
// node is left out of both groups.
func (a *Actor) Split(to protocols.Group, chosen func(protocols.NodeID) bool) (yes, no protocols.Group) {
	return a.l.split(to, chosen)
}

// Pass sends a message as it is, from the given Env.
func (a *Actor) Pass(e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	sendUnchanged(e, to, m)
}

// SetTimer schedules a call of Behaviour.Timeout after d.
func (a *Actor) SetTimer(d time.Duration, arg uint64) { a.l.setTimer(d, arg) }

// Honest is a Behaviour that follows the protocol.
type Honest struct{}

// Start implements Behaviour.
func (Honest) Start(*Actor) {}

// Send implements Behaviour.
func (Honest) Send(_ *Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	sendUnchanged(e, to, m)
}

// Receive implements Behaviour.
func (Honest) Receive(*Actor, *protocols.Envelope, protocols.WireMessage) {}

// Timeout implements Behaviour.
func (Honest) Timeout(*Actor, uint64) {}

// customAttacker adapts a Behaviour to the attacker interface.
type customAttacker struct{ Behaviour }

func (o *customAttacker) start(l *lane) { o.Start(&Actor{l}) }
func (o *customAttacker) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	o.Send(&Actor{l}, e, to, m)
}

func (o *customAttacker) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	o.Receive(&Actor{l}, e, m)
}

func (o *customAttacker) ignores(e *protocols.Envelope, m protocols.WireMessage) bool {
	filter, ok := o.Behaviour.(interface {
		Ignores(*protocols.Envelope, protocols.WireMessage) bool
	})
	return ok && filter.Ignores(e, m)
}

func (o *customAttacker) timeout(l *lane, arg uint64) { o.Timeout(&Actor{l}, arg) }
