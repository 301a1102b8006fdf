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
		x.redirectClient(client)
	}
	held := x.holdsRequest(k) && !x.needsRetransmission(k)
	stalled := !x.isClientQueued(client, m, held)
	if stalled {
		x.detectCrash(k, time.Duration(m.Waited))
	}
	if x.clientMayBeInEarlierInstance(k) {
		x.redirectClient(client)
	}
	x.env.Send(client, &probe.Busy{Timestamp: m.Timestamp, Round: m.Round, Held: held, Stalled: stalled})
}

// clientMayBeInEarlierInstance reports whether a probing client may have missed the start of the current instance. This
// is a guess, because PROBE does not name the client's instance. It covers two cases: the client was idle when the
// current Backup started, or its request is in the init history.
func (x *Replica) clientMayBeInEarlierInstance(k protocols.RequestKey) bool {
	if _, served := x.current.lastExecuted[k.Client]; served || x.current.number <= 1 || x.current.stopped {
		return false
	}
	_, inherited := x.replyPositionOf(k)
	return x.inBackup() || inherited && x.adaptive()
}

// needsRetransmission reports whether the client must resend an executed request in order to get another reply. This
// happens only in kinds that cannot repeat a reply by themselves (Kind.Responds is false). Their Instance decides it in
// the optional method NeedsRetransmission.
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
		// The replies that different replicas resend may not match each other. Report a stall, so that the client
		// submits its request to the Backup again.
		return false
	}
	// The request may be queued behind stale requests for earlier instances.
	if !kind.Final && time.Duration(m.Waited) < x.remainingStaleRequestDelay() {
		return true
	}
	// A client sends its probe after its request, on the same link. So if the request was addressed to this replica and
	// has not arrived, it was lost.
	if !held && !kind.Final && (kind.Responds && !kind.Queues || x.batch != nil && x.env.Self() == 0) {
		return false
	}
	return !x.needsRetransmission(k) &&
		!x.load.progress.OnProbe(x.env.Now(), client, m, x.opt.maxClientTimeout)
}

// awaitsAbort reports whether the abort throttle of the last stopped instance has queued a client.
func (x *Replica) awaitsAbort(client protocols.NodeID) bool {
	if len(x.stoppedInstances) == 0 {
		return false
	}
	_, waits := x.stoppedInstances[len(x.stoppedInstances)-1].clientThrottle.waitingClients[client]
	return waits
}
