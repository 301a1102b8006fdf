// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// onProbe handles PROBE. Every probe is answered, so that a client can tell a slow network from a stalled instance.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	if x.adaptive() && x.isSwitching() {
		x.redirect(client)
	}
	held := x.holdsRequest(k) && !x.needsRetransmission(k)
	stalled := !x.isClientQueued(client, m, held)
	if stalled {
		x.detectCrash(client, time.Duration(m.Waited))
	}
	if x.mayHaveMissedStart(k) {
		x.redirect(client)
	}
	x.env.Send(client, &probe.Busy{Timestamp: m.Timestamp, Round: m.Round, Held: held, Stalled: stalled})
}

// mayHaveMissedStart reports whether a probing client may still be in an earlier instance, which PROBE does not reveal.
// The client may have slept through the start of a Backup, or its request may be in the init history.
func (x *Replica) mayHaveMissedStart(k protocols.RequestKey) bool {
	if _, served := x.current.lastExecuted[k.Client]; served || x.current.number <= 1 || x.current.stopped {
		return false
	}
	_, inherited := x.replyPositionOf(k)
	return x.inBackup() || inherited && x.adaptive()
}

// needsRetransmission reports whether an executed request gets no further reply unless its client sends it again. An
// Instance that cannot repeat replies (Kind.Responds) reports this with an optional method.
func (x *Replica) needsRetransmission(k protocols.RequestKey) bool {
	if x.current.number == 0 || x.Stopped() || x.deferred.requests.has(k) || protocols.QueueDelay(x.env, k.Client) > 0 {
		return false
	}
	instance, ok := x.instance().(interface {
		NeedsRetransmission(protocols.RequestKey) bool
	})
	return ok && x.exec.ExecutedAt(k) > 0 && instance.NeedsRetransmission(k)
}

// holdsRequest reports whether a request is queued or in the local history. The inner protocol answers probes about its
// own queue.
func (x *Replica) holdsRequest(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done || x.pipeline.lastTimestamp[k.Client] >= k.Timestamp || x.deferred.requests.has(k) ||
		x.batch != nil && !x.current.stopped && x.batch.lastTimestamp[k.Client] >= k.Timestamp
}

// isClientQueued reports whether a probing client is merely queued: for admission, for an ABORT, or in an instance that
// serves requests in order. If the request has been executed, it also resends the reply.
func (x *Replica) isClientQueued(client protocols.NodeID, m *probe.Probe, held bool) bool {
	if x.epoch.ended || x.current.number == 0 {
		return false
	}
	if x.admission.has(client) || x.awaitsAbort(client) {
		return true
	}
	k, kind := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}, x.kindOf(x.current.number)
	idle := protocols.QueueDelay(x.env, client) == 0 // resend only if the first reply cannot still be queued
	if idle && x.resendCommittedReply(k) || x.current.stopped && !kind.Final {
		return false
	}
	if idle && !x.current.stopped && (kind.Final || kind.Responds) {
		if d, again, _ := x.Repeated(&protocols.Request{Client: client, Timestamp: m.Timestamp}); again {
			x.Respond(&d, true)
		}
	}
	if idle && held && kind.Final {
		// The repeated replies may not match. Report a stall, so that the client has its request ordered again.
		return false
	}
	// The request may be queued behind stale requests for earlier instances.
	if !kind.Final && time.Duration(m.Waited) < x.remainingStaleDelay() {
		return true
	}
	// A probe follows its request on the same link. If this replica should have received the request, it was lost.
	if !held && !kind.Final && (kind.Responds && !kind.Queues || x.batch != nil && x.env.Self() == 0) {
		return false
	}
	return !x.needsRetransmission(k) &&
		x.load.progress.Answer(x.env.Now(), m, x.opt.maxClientTimeout, true, false) != nil
}

// awaitsAbort reports whether the abort throttle of the last stopped instance has queued a client.
func (x *Replica) awaitsAbort(client protocols.NodeID) bool {
	if len(x.stoppedInstances) == 0 {
		return false
	}
	_, waits := x.stoppedInstances[len(x.stoppedInstances)-1].clientThrottle.waitingClients[client]
	return waits
}
