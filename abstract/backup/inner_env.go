// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"time"

	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
)

// quiet is the environment of an inner node. Its events about executed requests
// and its results concern the inner order only, so that they are not passed on.
type quiet struct {
	protocols.Env
	done    func(protocols.Completion)
	observe func(kind protocols.EventKind, peer protocols.NodeID, note string)
}

// Emit implements protocols.Env.
func (q quiet) Emit(ev protocols.Event) {
	if q.observe != nil {
		q.observe(ev.Kind, ev.Peer, ev.Note)
	}
	if ev.Note == protocols.NoteRecovered { // the composition reports its own recovery
		return
	}
	switch ev.Kind {
	case protocols.EventExecuted, protocols.EventRolledBack, protocols.EventFinal, protocols.EventTransfer,
		protocols.EventInvoked, protocols.EventAccepted, protocols.EventDuplicate:
	default:
		q.Env.Emit(ev)
	}
}

// Complete implements protocols.Env.
func (q quiet) Complete(c protocols.Completion) { q.done(c) }

// Sub implements protocols.Env.
func (q quiet) Sub(label string) protocols.Env { return quiet{q.Env.Sub(label), q.done, q.observe} }

// QueueDelay implements protocols.QueueEnv.
func (q quiet) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(q.Env, to)
}

// Points implements protocols.PointEnv.
func (q quiet) Points() *protocols.Points { return protocols.PointsOf(q.Env) }

// NewState implements protocols.StateEnv.
func (q quiet) NewState() protocols.State { return protocols.NewState(q.Env) }

// replicaEnv is the environment of an inner replica.
type replicaEnv struct {
	quiet
	b    *instance
	auth protocols.Auth
}

func (b *instance) newEnv(env protocols.Env) *replicaEnv {
	auth := innerAuth{env.Auth(), b.Adaptive()}
	e := &replicaEnv{quiet{Env: env, observe: b.observe}, b, auth}
	if sums, ok := auth.Auth.(protocols.Aggregator); ok {
		e.auth = struct {
			innerAuth
			protocols.Aggregator
		}{auth, sums}
	}
	return e
}

// Auth implements protocols.Env.
func (e *replicaEnv) Auth() protocols.Auth { return e.auth }

// Sub implements protocols.Env.
func (e *replicaEnv) Sub(label string) protocols.Env { return e.b.newEnv(e.Env.Sub(label)) }

// Send implements protocols.Env. It drops replies to proxies.
func (e *replicaEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if _, ok := proxy.Replica(to); !ok {
		e.Env.Send(to, e.b.outbox.merge(to, m))
	}
}

type innerAuth struct {
	protocols.Auth
	proxies bool // are accepted
}

// VerifyPart implements protocols.Auth.
func (a innerAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	if a.proxies {
		p = proxy.Resolve(p)
	}
	return a.Auth.VerifyPart(p, index, size)
}

// Charge implements protocols.Auth. The order only hashes and stores an operation. Its execution by the service is
// charged to the replica of the composition.
func (a innerAuth) Charge(op protocols.Op, size int) {
	if op == protocols.OpApply {
		a.Auth.Charge(protocols.OpDigest, size)
		size = 0
	}
	a.Auth.Charge(op, size)
}
