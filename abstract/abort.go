// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// maxStoppedInstances is how many stopped instances a replica retains. Clients of older ones are redirected with HERE.
const maxStoppedInstances = 8

// retainedInstance is a stopped instance that the replica keeps in order to answer PANICs. Its history never changes,
// so one signed ABORT serves all clients.
type retainedInstance struct {
	StoppedInstance
	abort              *Abort
	peerResendThrottle resendThrottle // limits how often the ABORT is sent to other replicas
	clientThrottle     *abortThrottle
}

// Stop permanently stops the current instance at this replica, which then executes no more requests in it and answers
// with ABORT.
func (x *Replica) Stop(r Reason) {
	if x.current.stopped || x.current.number == 0 || x.epoch.ended {
		return
	}
	// Pending requests must be in the ABORT, because this replica may already have forwarded them.
	x.drainPipeline()
	if !x.adaptive() {
		x.raiseQuotaAfterContention()
	} else if !x.inBackup() && x.current.startedAt != distantPast &&
		x.env.Now().Sub(x.current.startedAt) >= x.maxHoldTime() {
		x.current.backupStreak = 0
	}
	if r = x.instance().Why(r); r == LowLoad && x.otherClientsWaiting() {
		r = Panicked // other clients are waiting, so the load is not low
	}
	x.stop(r)
}

func (x *Replica) stop(r Reason) {
	from := 0
	if x.inBackup() {
		// All correct replicas end a Backup with the same history. They sign only the part from the last checkpoint on,
		// so that their ABORTs match.
		x.markStable(x.history.len(), true)
		from = x.history.stableIndex
		x.backup.lastHistory = committedHistory{x.current.number, x.history.len(), x.History(), x.exec.Executed()}
	}
	x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(x.history.export(from), r)})
}

// abortContents returns the contents of the current instance's ABORT for the given history and reason.
func (x *Replica) abortContents(h History, r Reason) StoppedInstance {
	return StoppedInstance{Instance: x.current.number, History: h, Reason: r, Streak: x.current.backupStreak}
}

// recordStop logs r and marks the current instance as stopped. If r has a history, the replica retains it for its
// ABORT; otherwise it signs no ABORT for this instance.
func (x *Replica) recordStop(r *StoppedRecord) {
	x.log(r)
	x.current.stopped = true
	x.restartAdmission()
	if len(r.History.Stable) == 0 {
		return
	}
	x.scheduleHandover(0)
	if len(x.stoppedInstances) == maxStoppedInstances {
		x.stoppedInstances = slices.Delete(x.stoppedInstances, 0, 1)
	}
	x.stoppedInstances = append(x.stoppedInstances, retainedInstance{
		StoppedInstance: r.StoppedInstance, peerResendThrottle: x.newResendThrottle(),
		clientThrottle: x.newAbortThrottle(&r.History),
	})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: r.Instance, Index: r.History.Len(),
		Note:    NoteStops + ": " + ReasonName(r.Reason),
		Numbers: protocols.InstanceEnded{Instance: r.Instance, Reason: ReasonName(r.Reason), History: r.History.Len()},
	})
}

// stopSupersededInstance stops the current instance because the proof starts a later one. If the current instance is a
// Backup, this replica has not finished it, and must not sign its incomplete local history. If the proof consists of
// that Backup's ABORTs, the replica signs ih, the history extracted from them. Otherwise it signs no ABORT for the
// Backup.
func (x *Replica) stopSupersededInstance(proof []Abort, ih *History) {
	switch {
	case x.current.stopped || x.current.number == 0:
	case !x.inBackup():
		x.Stop(Overtaken)
	case proof[0].Instance == x.current.number:
		x.current.backupStreak = weakQuorumValue(proof, x.cfg.F, streakOf)
		x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(*ih, Complete)})
	default:
		x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(History{}, Overtaken)})
	}
}

// currentInstanceIfStopped returns the current instance if this replica has stopped it with a history, and nil
// otherwise.
func (x *Replica) currentInstanceIfStopped() *retainedInstance {
	if n := len(x.stoppedInstances); x.current.stopped && n > 0 &&
		x.stoppedInstances[n-1].Instance == x.current.number {
		return &x.stoppedInstances[n-1]
	}
	return nil
}

// sendAbort answers a client that addressed a stopped instance. It sends ABORT while that instance is current, and HERE
// afterwards. If the client asks again, too few replicas may have sent HERE, so it gets the ABORT as well, or the proof
// of the current instance if the ABORT has been pruned.
func (x *Replica) sendAbort(to protocols.NodeID, instance uint64, again bool) {
	i := slices.IndexFunc(x.stoppedInstances, func(f retainedInstance) bool { return f.Instance == instance })
	switch {
	case x.adaptive():
		// The replicas start the next instance themselves, so the client does not need the abort history.
		if instance < x.current.number || x.currentInstanceIfStopped() != nil {
			x.redirectClient(to)
		}
	case instance < x.current.number && (!again || x.admission.has(to)):
		x.redirectClient(to)
	case i >= 0:
		f := &x.stoppedInstances[i]
		// The client still lacks 2f+1 ABORTs, perhaps because a replica lags behind in the Backup. Send this ABORT to
		// the replicas too: a lagging replica signs its own once it has f+1 matching ones.
		if x.kindOf(instance).Final && f.peerResendThrottle.allow(x) {
			x.env.Multicast(x.cfg.Replicas, x.signedAbort(f))
		}
		if !f.clientThrottle.shouldDefer(x, to, f) {
			x.budget.Send(to, x.signedAbort(f), instance, 0)
		}
		// Send HERE as well, or the client might get a quorum of neither ABORTs nor HEREs.
		if instance < x.current.number {
			x.redirectClient(to)
		}
	case instance+1 < x.provenInstance() && len(x.admission.clients) > 0 &&
		x.env.Now().Sub(x.panics.byClient[to].firstPanicAt) < maxTimeoutFactor*x.opt.maxClientTimeout:
		// f+1 correct replicas are beyond the client's instance. Their HEREs suffice to redirect the client, unless
		// some of them have lost their disks. Omit the proof, because sending it to many clients would saturate the
		// network.
		x.redirectClient(to)
	case instance < x.provenInstance():
		x.sendProof(to)
	}
}

// signedAbort returns the ABORT of a stopped instance, signing it on first use.
func (x *Replica) signedAbort(f *retainedInstance) *Abort {
	if f.abort == nil {
		auth := x.env.Auth()
		a := &Abort{
			Instance: f.Instance, Next: f.Instance + 1, Replica: x.env.Self(), History: f.History, Reason: f.Reason,
			Streak: f.Streak,
		}
		a.Signature = auth.Sign(TagAbort, a.Digest(auth))
		f.abort = a
	}
	return f.abort
}

// onBackupAbort handles a peer's ABORT for a Backup. An idle inner protocol may leave a correct replica behind
// indefinitely, although a client needs that replica's ABORT. All correct replicas end a Backup with the same history,
// so this replica signs a history once f+1 peers have signed it.
func (x *Replica) onBackupAbort(from protocols.NodeID, m *Abort) {
	if x.barrier.polling || m.Replica != from || m.History.check() != nil || m.Instance < max(x.current.number, 1) ||
		m.Instance == x.current.number && x.current.stopped && !x.missedBackupRequests() ||
		!x.kindOf(m.Instance).Final {
		return
	}
	x.backup.peerAborts[from] = m
	equal := 0
	for _, o := range x.backup.peerAborts {
		if o != nil && o.Instance == m.Instance && o.Reason == m.Reason && o.Streak == m.Streak &&
			m.History.equal(&o.History) {
			equal++
		}
	}
	if equal < protocols.WeakQuorum(x.cfg.F) {
		return
	}
	if !x.current.stopped && x.current.number > 0 && !x.inBackup() {
		x.Stop(Overtaken)
	}
	if x.current.number != m.Instance {
		x.current.number, x.current.proof = m.Instance, nil
	}
	x.cancelAdoption()
	x.current.backupStreak = m.Streak
	x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(m.History, m.Reason)})
	x.retryDeferred()
}
