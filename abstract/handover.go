// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// adaptiveBackup is implemented by a Backup that supports adaptive switching.
type adaptiveBackup interface {
	// Adaptive reports whether adaptive switching is enabled.
	Adaptive() bool
	// RecordsBatches reports whether histories and the total order include batch boundaries.
	RecordsBatches() bool
	// ContinuesBatch reports whether the inner protocol ordered the request at a position, which it is delivering, in
	// one batch with the preceding request.
	ContinuesBatch(position uint64) bool
	// Submit sends a command to the inner protocol, without retransmission. Once ordered, it is passed to
	// Replica.Ordered.
	Submit(command, instance uint64, payload []byte, init []Abort)
	// Leads reports whether a view change has made this replica the primary of the inner protocol.
	Leads() bool
	// Reply sends RESP, if possible in one message with the reply of the inner protocol.
	Reply(client protocols.NodeID, m *Resp)
}

// coordinator chooses the init history of a fast instance, and collects the votes that end a Backup. A fast instance
// needs every replica, so relying on this one costs no fault tolerance.
const coordinator protocols.NodeID = 0

const timerHandover uint32 = 0x4106

// handover is the state of adaptive switching between the stop of an instance and the start of the next one.
//
// Invariant: aborts[i] is nil or a well-formed ABORT signed by replica i.
type handover struct {
	aborts []*Abort // latest ABORT of each replica

	instance          uint64         // the stopped instance from which the replica is switching
	firstSentAt       protocols.Time // when this replica first sent its ABORT
	abortsRequestedAt protocols.Time // when this replica last requested the missing ABORTs
	hasQuorum         bool           // set once 2f+1 ABORTs have arrived
	deadline          protocols.Time // when to retransmit, or to skip the next instance
	retryInterval     time.Duration  // delay between retransmissions
	timer             protocols.TimerID
}

func (x *Replica) adaptive() bool { return x.adaptiveBackup != nil }

// scheduleHandover calls handOver after d, outside the current handler.
func (x *Replica) scheduleHandover(d time.Duration) {
	if x.adaptive() && !x.wal.replaying {
		x.env.CancelTimer(x.handover.timer)
		x.handover.timer = x.env.SetTimer(max(d, 1), timerHandover, 0)
	}
}

// onPeerAbort handles a peer's ABORT under adaptive switching.
func (x *Replica) onPeerAbort(from protocols.NodeID, m *Abort) {
	last := x.handover.aborts[from]
	if m.Replica != from || m.Instance == 0 || m.Next != m.Instance+1 || m.History.check() != nil ||
		last != nil && last.Instance > m.Instance {
		return
	}
	x.handover.aborts[from] = m
	if last != nil && last.Instance == m.Instance {
		// The peer has retransmitted its ABORT, so it still lacks ABORTs from other replicas.
		x.onWhere(from, &Where{Instance: m.Instance})
		x.onBackupAbort(from, m)
	}
	x.handOver()
	if m.Instance > x.current.number {
		x.requestLaterProof(from)
	}
}

// abortsOf returns the ABORTs received for an instance, sorted by replica.
func (h *handover) abortsOf(instance uint64) []*Abort {
	return slices.DeleteFunc(slices.Clone(h.aborts), func(a *Abort) bool { return a == nil || a.Instance != instance })
}

// anyReplicaAborted reports whether some replica has stopped a fast instance, which can then commit nothing more.
func (x *Replica) anyReplicaAborted(instance uint64) bool {
	return instance > 0 && !x.kindOf(instance).Final && len(x.handover.abortsOf(instance)) > 0
}

// handOver advances an adaptive switch. It sends this replica's ABORT to its peers and, once it has 2f+1 ABORTs, starts
// or skips the next instance.
func (x *Replica) handOver() {
	if x.epoch.ended || x.barrier.polling {
		return
	}
	if a := x.catchUp.adoption; a != nil {
		if x.anyReplicaAborted(a.instance) && a.instance > x.current.number {
			x.skipInstance(a.instance, a.proof)
		}
		return
	}
	if x.anyReplicaAborted(x.current.number) {
		x.Stop(Panicked)
	}
	own := x.currentInstanceIfStopped()
	if own == nil {
		return
	}
	h, now := &x.handover, x.env.Now()
	firstWait := 4 * x.opt.resendInterval * time.Duration(1+len(own.History.Entries)/entriesPerResendInterval)
	if h.instance != x.current.number {
		h.aborts[x.env.Self()] = x.signedAbort(own)
		h.instance, h.firstSentAt, h.hasQuorum, h.deadline = x.current.number, now, false, now
		h.retryInterval = firstWait
	}
	aborts, next := h.abortsOf(x.current.number), x.current.number+1
	enough := len(aborts) >= x.proofRules.size(x.cfg.F)
	if h.deadline == h.firstSentAt || !enough && now >= h.deadline {
		x.retransmit(func() { x.env.Multicast(x.cfg.Replicas, x.signedAbort(own)) })
	}
	for _, probed := range x.detector.probes {
		x.redirectClient(probed.Client)
	}
	x.detector.probes = nil
	if enough && !h.hasQuorum {
		h.retryInterval = min(h.retryInterval, 2*firstWait)
		h.hasQuorum, h.deadline = true, now.Add(x.handoverDelay(aborts)+1)
	}
	switch {
	case !enough:
		// Retransmissions of the ABORT back off. To notice a healed partition quickly, also poll the missing replicas
		// with PANIC, which is a small message.
		if now.Sub(h.firstSentAt) >= firstWait && now.Sub(h.abortsRequestedAt) >= x.opt.resendInterval &&
			!x.congested(h.abortsRequestedAt) {
			h.abortsRequestedAt = now
			x.env.Multicast(slices.DeleteFunc(slices.Clone(x.cfg.Replicas), func(id protocols.NodeID) bool {
				return slices.Contains(aborts, h.aborts[id])
			}), &Panic{Instance: x.current.number})
		}
		x.scheduleHandover(x.opt.resendInterval)
		return
	case x.kindOf(next).Final:
		if now >= h.deadline {
			x.retransmit(func() { x.adaptiveBackup.Submit(commandBegin, next, nil, x.buildProof(aborts)) })
		}
	case x.env.Self() == coordinator && len(aborts) == x.cfg.N && !x.isBarredFrom(next):
		proof := x.buildProof(aborts)
		x.env.Multicast(x.cfg.Replicas, &Here{Instance: next, Init: proof})
		x.initInstance(proof)
		return
	case now >= h.deadline && x.inBackup(): // all proofs of a Backup yield the same history
		x.initInstance(x.buildProof(aborts))
		return
	case now >= h.deadline || x.anyReplicaAborted(next):
		x.skipInstance(next, x.buildProof(aborts))
		return
	}
	x.scheduleHandover(h.deadline.Sub(now))
}

// retransmit calls send unless an earlier message is still queued, and backs off.
func (x *Replica) retransmit(send func()) {
	h, now := &x.handover, x.env.Now()
	if h.deadline == h.firstSentAt || !x.congested(now.Add(-h.retryInterval/2)) {
		send()
	}
	h.deadline = now.Add(h.retryInterval)
	h.retryInterval = backoff.Doubled(h.retryInterval, 1, max(x.opt.maxClientTimeout, h.retryInterval))
}

// handoverDelay is how long a replica that has just got 2f+1 ABORTs waits for the next instance to start.
func (x *Replica) handoverDelay(aborts []*Abort) time.Duration {
	exchange := min(x.env.Now().Sub(x.handover.firstSentAt), x.opt.maxClientTimeout)
	switch {
	case x.kindOf(x.current.number + 1).Final:
		// One BEGIN command suffices, so the signers of the ABORTs take turns to submit it.
		turn := slices.IndexFunc(aborts, func(a *Abort) bool { return a.Replica == x.env.Self() })
		return time.Duration(turn) * x.handover.retryInterval
	case x.inBackup(): // all replicas have just sent READY, but some may execute END later than others
		return x.votePeriod() + exchange
	}
	return 2 * (x.opt.resendInterval + exchange)
}

// buildProof builds a proof from the shortest histories, so that a Byzantine replica cannot make it too large to order.
func (x *Replica) buildProof(aborts []*Abort) []Abort {
	slices.SortStableFunc(aborts, func(a, b *Abort) int { return cmp.Compare(a.Msgsize(), b.Msgsize()) })
	proof := make([]Abort, x.proofRules.size(x.cfg.F))
	for i := range proof {
		proof[i] = *aborts[i]
	}
	slices.SortFunc(proof, func(a, b Abort) int { return cmp.Compare(a.Replica, b.Replica) })
	return compactProof(x.env.Auth(), proof)
}

// skipInstance stops a fast instance without starting it: its abort history is its init history.
func (x *Replica) skipInstance(instance uint64, proof []Abort) {
	x.stopOnPanic(x.env.Self(), &Panic{Instance: instance, Init: proof}, nil)
}
