// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"maps"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// panicTable records each client's latest PANIC. The replica uses it to limit how long it defers a PANIC, and to detect
// starved clients. It holds at most maxTrackedClients entries.
type panicTable struct {
	byClient       map[protocols.NodeID]pendingPanic
	sweepThreshold int            // size at which expired entries are removed
	sweptAt        protocols.Time // when expired entries were last removed
}

// pendingPanic describes a request whose client has sent PANIC.
type pendingPanic struct {
	instance, timestamp uint64
	firstPanicAt        protocols.Time // arrival of the first PANIC for this request and instance
	expiresAt           protocols.Time // the client is presumed gone unless it panics again by this time
}

// record registers a PANIC, and reports whether it is the first for its request and instance. If the table is full, a
// new client is not stored and gets a zero entry.
func (t *panicTable) record(
	k protocols.RequestKey, instance uint64, now protocols.Time, opt *options,
) (p pendingPanic, first bool) {
	p, known := t.byClient[k.Client]
	if !known && len(t.byClient) >= t.sweepThreshold && now.Sub(t.sweptAt) >= opt.resendInterval {
		maps.DeleteFunc(t.byClient, func(_ protocols.NodeID, p pendingPanic) bool { return p.expiresAt < now })
		t.sweepThreshold, t.sweptAt = max(64, 2*len(t.byClient)), now
	}
	if !known && len(t.byClient) >= maxTrackedClients {
		return pendingPanic{}, true
	}
	if first = !known || p.timestamp != k.Timestamp || p.instance != instance; first {
		p = pendingPanic{instance: instance, timestamp: k.Timestamp, firstPanicAt: now}
	}
	p.expiresAt = now.Add(2 * opt.maxClientTimeout)
	t.byClient[k.Client] = p
	return p, first
}

// onPanic handles a client's PANIC: the replica stops the instance and signs its history. If it has not started the
// instance, it signs the init history from the attached proof, without executing it. Without a proof it signs nothing,
// because a shorter history could remove committed requests from the abort history.
func (x *Replica) onPanic(from protocols.NodeID, m *Panic) {
	if m.Timestamp == 0 {
		x.onConditionalPanic(from, m)
		return
	}
	k := protocols.RequestKey{Client: from, Timestamp: m.Timestamp}
	p, first := x.panics.record(k, m.Instance, x.env.Now(), &x.opt)
	urgent := m.Again && first // the client has evidence that the instance cannot commit its request
	if x.resendCommittedReply(k) && (urgent || !m.Again) {
		// The client commits once f+1 replicas have resent this reply, so the instance need not stop.
		return
	}
	if urgent {
		x.stopAndReply(from, m, nil)
	} else {
		x.stopAndReply(from, m, &p)
	}
}

// onConditionalPanic handles a PANIC without a timestamp, whose client suspects that a replica is down. The replica
// ignores it unless it also finds a peer silent, or has already stopped the instance.
func (x *Replica) onConditionalPanic(from protocols.NodeID, m *Panic) {
	switch {
	case m.Instance == 0 || x.kindOf(m.Instance).Final:
	case m.Instance < x.current.number || m.Instance == x.current.number && x.current.stopped:
		x.sendAbort(from, m.Instance, false)
	case x.hasSilentPeer():
		x.stopAndReply(from, m, nil)
	}
}

// hasSilentPeer reports whether some replica has been silent since the last Backup started, and for longer than
// queueing can explain. Only a Backup can commit requests then.
func (x *Replica) hasSilentPeer() bool {
	now := x.env.Now()
	for id, at := range x.lastReceivedAt {
		if protocols.NodeID(id) != x.env.Self() && at < x.backup.startedAt &&
			now.Sub(at) >= 2*x.opt.delta+x.staleTrafficDelay() {
			return true
		}
	}
	return false
}

// stopAndReply stops the instance that a PANIC names and answers the client. If p is not nil, the PANIC may be deferred
// instead; see shouldDeferPanic.
func (x *Replica) stopAndReply(from protocols.NodeID, m *Panic, p *pendingPanic) {
	if x.stopOnPanic(from, m, p) {
		x.sendAbort(from, m.Instance, m.Again)
	}
}

// stopOnPanic stops the instance that a PANIC names, if possible, and reports whether to answer the sender.
func (x *Replica) stopOnPanic(from protocols.NodeID, m *Panic, p *pendingPanic) bool {
	switch {
	case x.isBarredFrom(m.Instance):
		return false
	case m.Instance > x.current.number:
		if x.kindOf(m.Instance).Final {
			x.requestLaterProof(from)
			return false
		}
		if len(m.Init) == 0 {
			x.requestLaterProof(from)
			x.env.Send(from, &Where{Instance: x.current.number})
			return false
		}
		if m.Init[0].Next != m.Instance {
			return false
		}
		if x.staleTrafficDelay() > x.opt.delta && p != nil && x.shouldDeferPanic(m.Instance, p) {
			// Ignore the client's proof and wait for the one that the leader forwards. An instance that replicas start
			// with different proofs might commit nothing.
			return false
		}
		ih, err := x.verifyProof(m.Init)
		if err != nil {
			x.reportSuspect(from, err)
			return false
		}
		x.stopSupersededInstance(m.Init, &ih)
		x.cancelAdoption()
		x.current.number, x.current.proof, x.current.backupStreak = m.Instance, m.Init,
			x.backupStreakFromProof(m.Init)
		x.recordStop(&StoppedRecord{x.abortContents(ih, Panicked), m.Init})
		x.retryDeferred()
	case m.Instance == x.current.number && !x.current.stopped && !x.inBackup():
		if p != nil && x.shouldDeferPanic(m.Instance, p) {
			return false
		}
		x.Stop(Panicked)
	}
	return true
}

// shouldDeferPanic reports whether to ignore a PANIC because its client may just be queued behind many others, which an
// abort would delay further. This applies only to instances with a leader, and only if a checkpoint became stable
// recently or stale traffic explains why none did. A PANIC is deferred for at most two client timeouts (four in a
// monitored instance) plus the delay of stale traffic, because a Byzantine leader may serve all clients but one.
func (x *Replica) shouldDeferPanic(instance uint64, p *pendingPanic) bool {
	kind, now, staleDelay := x.kindOf(instance), x.env.Now(), x.staleTrafficDelay()
	timeout := kind.baseTimeout(x.cfg, x.opt.delta)
	if !kind.Queues || p.timestamp == 0 {
		return false
	}
	waited := now.Sub(p.firstPanicAt)
	// After an overload, the replicas start the instance at different times, which delays its first checkpoint.
	starting := staleDelay > x.opt.delta && now.Sub(x.current.startedAt) < 4*timeout
	if instance == x.current.number && x.isInstanceMonitored() && waited < 4*timeout+staleDelay &&
		(starting || x.isDrainingBacklog(waited, timeout)) {
		return true
	}
	if waited >= 2*timeout+staleDelay {
		return false
	}
	return instance > x.current.number || now.Sub(x.checkpoints.stableAt) < timeout/2 ||
		now.Sub(x.current.startedAt) < staleDelay
}

// isInstanceMonitored reports whether the replicas themselves abort the current instance if it is slow or unfair, so
// that they can defer PANICs for longer. An Instance reports this with an optional method.
func (x *Replica) isInstanceMonitored() bool {
	instance, ok := x.instance().(interface{ Monitored() bool })
	return ok && instance.Monitored()
}

// isDrainingBacklog reports whether the current instance is working through its queue in order. That requires a
// recently executed request, no sign that newer requests have overtaken one of age waited, and a stable checkpoint
// within two timeouts. Two timeouts are allowed because CHECKPOINTs may queue behind a burst of requests.
func (x *Replica) isDrainingBacklog(waited, timeout time.Duration) bool {
	now := x.env.Now()
	return x.load.progress.Within(now, timeout/2) && !x.load.progress.Overtaken(now, waited) &&
		now.Sub(x.checkpoints.stableAt) < 2*timeout
}

// isClientWaiting reports whether a client has panicked recently for a request that is still not executed.
func (x *Replica) isClientWaiting(c protocols.NodeID, p pendingPanic) bool {
	_, _, done := x.exec.Lookup(protocols.RequestKey{Client: c, Timestamp: p.timestamp})
	return !done && p.expiresAt >= x.env.Now()
}

// anyClientWaiting reports whether isClientWaiting holds for any client.
func (x *Replica) anyClientWaiting() bool {
	for c, p := range x.panics.byClient { //lint:allow determinism any will do
		if x.isClientWaiting(c, p) {
			return true
		}
	}
	return false
}

// otherClientsWaiting is like anyClientWaiting, but ignores the client that was served last. That client's PANIC is no
// sign of a second client: even a sole client panics once another replica has stopped the instance.
func (x *Replica) otherClientsWaiting() bool {
	for c, p := range x.panics.byClient { //lint:allow determinism any will do
		if a, ok := x.current.lastExecuted[c]; x.isClientWaiting(c, p) && (!ok || a.position != x.history.len()) {
			return true
		}
	}
	return false
}
