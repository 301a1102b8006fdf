// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// The helpers in this file are functions rather than methods, because every Orderer that embeds Base would export such
// methods.

// Core is the state behind a kit.Replica.
type Core struct {
	Base *Base
	// Orderer, if set, is the protocol's own orderer, which embeds Base. It is used instead of the kit's default
	// orderer.
	Orderer smr.Orderer
}

// Handle is embedded in kit.Replica. It gives the packages of this module access to the Core, and exports nothing.
type Handle struct{ c Core }

func (h *Handle) core() *Core { return &h.c }

// kitReplica stands for *kit.Replica, which this package cannot import.
type kitReplica interface{ core() *Core }

// CoreOf returns the Core of a kit.Replica.
func CoreOf(r kitReplica) *Core { return r.core() }

// Embed makes replica r use the orderer o and the Base b, which must be a field of o. It must be the first call in
// kit.Spec.New. The caller may adjust b.Config afterwards.
func Embed(r kitReplica, b *Base, o smr.Orderer) {
	b.Config = r.core().Base.Config
	*r.core() = Core{b, o}
}

// AddTimer registers the handler of a timer and returns its kind. Kinds count up from FirstTimer.
func AddTimer(b *Base, onExpiry func()) uint32 {
	b.timerHandlers = append(b.timerHandlers, onExpiry)
	return FirstTimer + uint32(len(b.timerHandlers)-1)
}

// Refuse asks the host to stop the replica, which cannot run as it is configured.
func Refuse(b *Base, reason string) {
	b.refusedToRun = true
	b.Env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: reason})
}

// Start implements protocols.Node.
func (b *Base) Start(env protocols.Env, boot protocols.Boot) {
	if b.protocol.Start(b.Open(env, boot)); !b.refusedToRun {
		view, leader := b.protocol.View()
		b.Started(boot, view, leader)
	}
}

// Receive implements protocols.Node.
func (b *Base) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if !b.Handle(e, m) && v.All() {
		b.protocol.Receive(e.From, m)
		b.Step()
	}
}

// Timeout implements protocols.Node.
func (b *Base) Timeout(t protocols.Timer) { b.Expire(t) }
