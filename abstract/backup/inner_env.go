// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"time"

	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
)

// innerEnv is the environment of an inner replica or client. It hides execution events and completions from the host,
// because they concern the order log, not the service.
type innerEnv struct {
	protocols.Env
	onComplete func(protocols.Completion)
	onEvent    func(kind protocols.EventKind, peer protocols.NodeID, note string)
}

// Emit implements protocols.Env.
func (q innerEnv) Emit(ev protocols.Event) {
	if q.onEvent != nil {
		q.onEvent(ev.Kind, ev.Peer, ev.Note)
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
func (q innerEnv) Complete(c protocols.Completion) { q.onComplete(c) }

// Sub implements protocols.Env.
func (q innerEnv) Sub(label string) protocols.Env {
	return innerEnv{q.Env.Sub(label), q.onComplete, q.onEvent}
}

// QueueDelay implements protocols.QueueEnv.
func (q innerEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(q.Env, to)
}

// Points implements protocols.PointEnv.
func (q innerEnv) Points() *protocols.Points { return protocols.PointsOf(q.Env) }

// NewState implements protocols.StateEnv.
func (q innerEnv) NewState() protocols.State { return protocols.NewState(q.Env) }

// replicaEnv is the environment of an inner replica.
type replicaEnv struct {
	innerEnv
	backup *instance
	auth   protocols.Auth
}

func (b *instance) newEnv(env protocols.Env) *replicaEnv {
	auth := innerAuth{env.Auth(), b.Adaptive()}
	e := &replicaEnv{innerEnv{Env: env, onEvent: b.onInnerEvent}, b, auth}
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
func (e *replicaEnv) Sub(label string) protocols.Env { return e.backup.newEnv(e.Env.Sub(label)) }

// Send implements protocols.Env. It drops replies to proxies, the client ids under which replicas submit commands.
func (e *replicaEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if _, ok := proxy.Replica(to); !ok {
		e.Env.Send(to, e.backup.outbox.merge(to, m))
	}
}

type innerAuth struct {
	protocols.Auth
	acceptProxies bool // accept requests from the replicas' proxies
}

// VerifyPart implements protocols.Auth.
func (a innerAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	if a.acceptProxies {
		p = proxy.Resolve(p)
	}
	return a.Auth.VerifyPart(p, index, size)
}

// Charge implements protocols.Auth. It charges applying an operation as hashing, because the order log only hashes and
// stores it. The outer replica is charged for the execution.
func (a innerAuth) Charge(op protocols.Op, size int) {
	if op == protocols.OpApply {
		a.Auth.Charge(protocols.OpDigest, size)
		size = 0
	}
	a.Auth.Charge(op, size)
}
