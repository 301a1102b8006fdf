// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Notes of the events that report the active instance; the event's View is its number.
const (
	NoteBegins = "begins"
	NoteStops  = "stops"
	// NoteReturns: Index requests of the local history are in the next init history, too; later requests are rolled
	// back.
	NoteReturns = "returns"
	// NoteLost: the replica lost its disk; see barrier.
	NoteLost = protocols.NoteLost
	// NoteStaysOut: the replica may have taken part in this instance before it lost its disk, and does
	// not do so now.
	NoteStaysOut = "stays out"
	// noteRestartsStopped: the replica restarted after it had stopped this instance.
	noteRestartsStopped = "restarts between instances"
)

// former is an instance that this replica has stopped. Its history never changes, so
// one signed ABORT serves all clients.
type former struct {
	StoppedInstance
	abort *Abort
	told  repeater // of the ABORT to the other replicas
	crowd *crowd
}

// onPanic handles PANIC: stop the instance and sign what was executed. A replica that
// has not seen the instance begin takes the history from the proof that comes with the
// message, and without one stays silent: an ABORT with less could outvote what the instance
// before has committed. It does not touch the service for that.
func (x *Replica) onPanic(from protocols.NodeID, m *Panic) {
	if m.Timestamp == 0 {
		x.onConditionalPanic(from, m)
		return
	}
	k := protocols.RequestKey{Client: from, Timestamp: m.Timestamp}
	p, first := x.notePanic(k, m.Instance)
	sure := m.Again && first // that waiting does not help
	if x.recall(k) && (sure || !m.Again) {
		return // with f+1 such answers it need not stop anything
	}
	if sure {
		x.stopFor(from, m, nil)
	} else {
		x.stopFor(from, m, &p)
	}
}

// stopFor stops the instance that a PANIC names, and answers the client. If p is set, the client may only be waiting
// in a queue, and the instance may continue.
func (x *Replica) stopFor(from protocols.NodeID, m *Panic, p *openPanic) {
	if x.stopInstance(from, m, p) {
		x.sendAbort(from, m.Instance, m.Again)
	}
}

// stopInstance is stopFor without the answer, and reports whether one is due.
func (x *Replica) stopInstance(from protocols.NodeID, m *Panic, p *openPanic) bool {
	switch {
	case x.bars(m.Instance):
		return false
	case m.Instance > x.number:
		if x.kindOf(m.Instance).Final {
			x.ask(from)
			return false
		}
		if len(m.Init) == 0 {
			x.ask(from)
			x.env.Send(from, &Where{Instance: x.number})
			return false
		}
		if m.Init[0].Next != m.Instance {
			return false
		}
		if x.crowdDelay() > x.opt.delta && p != nil && x.queues(m.Instance, p) {
			return false // the one that orders brings its own proof: with another one nothing could be committed
		}
		ih, err := x.proofs.check(x.env.Auth(), x.env.Path(), m.Init, x.cfg.N, x.cfg.F)
		if err != nil {
			x.refuse(from, err)
			return false
		}
		x.overtaken(m.Init, &ih)
		x.abandon()
		x.number, x.proof, x.streak = m.Instance, m.Init, x.streakAfter(m.Init)
		x.leave(&StoppedRecord{x.ended(ih, Panicked), m.Init})
		x.release()
	case m.Instance == x.number && !x.stopped && !x.kindOf(x.number).Final:
		if p != nil && x.queues(m.Instance, p) {
			return false
		}
		x.Stop(Panicked)
	}
	return true
}

// refuse notes an invalid proof.
func (x *Replica) refuse(from protocols.NodeID, err error) {
	x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
}

// Stop permanently stops the current instance at this replica, which then executes no more requests in it and answers
// with ABORT.
func (x *Replica) Stop(r Reason) {
	if x.stopped || x.number == 0 || x.gone {
		return
	}
	x.drain() // other replicas may have got these requests from this one
	if !x.adaptive() {
		x.skipShortBackups()
	} else if !x.kindOf(x.number).Final && x.begunAt != longAgo && x.env.Now().Sub(x.begunAt) >= x.maxHold() {
		x.streak = 0
	}
	if r = x.slot().Why(r); r == LowLoad && x.othersWait() {
		r = Panicked // the client that is served is not the only one that asks
	}
	x.stop(r)
}

func (x *Replica) stop(r Reason) {
	from := 0
	if x.kindOf(x.number).Final {
		// All correct replicas have the same history here, and sign the same of it: what
		// follows its last checkpoint.
		x.settle(x.lh.len(), true)
		from = x.lh.stable
		x.ending = ending{x.number, x.lh.len(), x.History(), x.exec.Executed()}
	}
	x.leave(&StoppedRecord{StoppedInstance: x.ended(x.lh.history(from), r)})
}

// ended describes the end of the present instance.
func (x *Replica) ended(h History, r Reason) StoppedInstance {
	return StoppedInstance{Instance: x.number, History: h, Reason: r, Streak: x.streak}
}

// leave ends the present instance for this replica as the record says. Without a history it
// has nothing to sign.
func (x *Replica) leave(r *StoppedRecord) {
	x.log(r)
	x.stopped = true
	x.dissolve()
	if len(r.History.Stable) == 0 {
		return
	}
	x.scheduleHandover(0)
	if len(x.former) == maxFormer {
		x.former = slices.Delete(x.former, 0, 1)
	}
	x.former = append(x.former, former{StoppedInstance: r.StoppedInstance, told: x.pause(), crowd: x.gather(&r.History)})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: r.Instance, Index: r.History.Len(), Note: NoteStops + ": " + ReasonName(r.Reason),
		Numbers: protocols.InstanceEnded{Instance: r.Instance, Reason: ReasonName(r.Reason), History: r.History.Len()},
	})
}

// overtaken stops what is before the instance that begins with a proof. A Backup that did
// not complete here has no history that this replica could sign, but the proof, if it is
// that instance's, says what the others have signed, and this replica signs the same.
func (x *Replica) overtaken(proof []Abort, ih *History) {
	switch {
	case x.stopped || x.number == 0:
	case !x.kindOf(x.number).Final:
		x.Stop(Overtaken)
	case proof[0].Instance == x.number:
		x.streak = claimed(proof, x.cfg.F, streakOf)
		x.leave(&StoppedRecord{StoppedInstance: x.ended(*ih, Complete)})
	default:
		x.leave(&StoppedRecord{StoppedInstance: x.ended(History{}, Overtaken)})
	}
}

func streakOf(a *Abort) uint32 { return a.Streak }

// sendAbort answers a client of a stopped instance: with ABORT as long as it is the present
// one, and later with the number of that. If this was not enough for the client, since too few
// replicas are so far, all of them get it ABORT, or, where that is not kept any more, the proof
// of the present instance.
func (x *Replica) sendAbort(to protocols.NodeID, instance uint64, again bool) {
	i := slices.IndexFunc(x.former, func(f former) bool { return f.Instance == instance })
	switch {
	case x.adaptive(): // replicas start the next instance, so clients need no history
		if instance < x.number || x.lastStopped() != nil {
			x.redirect(to)
		}
	case instance < x.number && (!again || x.lobby.has(to)):
		x.redirect(to)
	case i >= 0:
		f := &x.former[i]
		if x.kindOf(instance).Final && f.told.due(x) { // a client still needs it, so another replica may lack its own
			x.env.Multicast(x.cfg.Replicas, x.signed(f))
		}
		if !f.crowd.defers(x, to, f) {
			x.budget.Send(to, x.signed(f), instance, 0)
		}
		if instance < x.number { // also after an ABORT, or the client might get too few of either kind
			x.redirect(to)
		}
	case instance+1 < x.provenInstance() && len(x.lobby.order) > 0 && x.env.Now().Sub(x.openPanics[to].since) < maxStretch*x.opt.clientMost:
		// f+1 correct replicas are past that instance, so HERE suffices unless some have lost their disks. Proofs for
		// many clients would fill the network.
		x.redirect(to)
	case instance < x.provenInstance():
		x.sendProof(to)
	}
}

func (x *Replica) signed(f *former) *Abort {
	if f.abort == nil {
		auth := x.env.Auth()
		a := &Abort{Instance: f.Instance, Next: f.Instance + 1, Replica: x.env.Self(), History: f.History, Reason: f.Reason, Streak: f.Streak}
		a.Signature = auth.Sign(TagAbort, a.Digest(auth))
		f.abort = a
	}
	return f.abort
}

// begin starts the instance that a proof leads to, now or when what its init history
// needs has come. A Backup begins by its total order only: see Ordered.
func (x *Replica) begin(proof []Abort) {
	if !x.kindOf(proof[0].Next).Final {
		x.open(proof)
	}
}

func (x *Replica) open(proof []Abort) {
	instance := proof[0].Next
	if instance <= x.number || x.bars(instance) || x.adoption != nil && x.adoption.instance >= instance {
		return
	}
	ih, err := x.proofs.check(x.env.Auth(), x.env.Path(), proof, x.cfg.N, x.cfg.F)
	if err != nil {
		x.refuse(protocols.Nobody, err)
		return
	}
	x.overtaken(proof, &ih)
	x.adopt(proof, ih)
}

// begins makes the instance of the adopted history the present one.
func (x *Replica) begins(proof []Abort) {
	after := x.kindOf(proof[0].Instance)
	x.number, x.proof, x.stopped = proof[0].Next, proof, false
	x.streak = x.streakAfter(proof)
	x.begun, x.initDigest, x.initIndex = x.lh.len(), x.History(), x.exec.Executed()
	x.follows()
	x.place.fresh, x.wentOn, x.begunAt, x.agreedAt = 0, false, x.env.Now(), longAgo
	clear(x.answers)
	clear(x.peers)
	x.asked.interval.Reset()
	x.asked.next = min(x.asked.next, x.asked.sent.Add(x.opt.resend))
	if after.Final || x.kindOf(x.number).Final {
		// One history has come out of the Backup, or goes into it, at all correct replicas.
		x.finalize()
	}
	if x.Full() { // it cannot order anything
		x.begunAt = longAgo
	}
	if x.kindOf(x.number).Final {
		x.backupAt, x.wasted = x.env.Now(), x.wasted/2
		x.readiness.next = 0
	}
	x.announce()
	x.slot().Begin(false)
	x.dissolve()
	x.save()
	if x.overcrowded() || x.aborted(x.number) {
		x.Stop(Panicked)
	}
}

func (x *Replica) announce() {
	out := x.bars(x.number)
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: x.number, Index: x.begun, Note: NoteBegins + ": " + x.kindOf(x.number).Name,
		Numbers: protocols.InstanceBegun{Instance: x.number, Out: out},
	})
	if out {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.number, Note: NoteStaysOut})
	}
}

// streakAfter counts the Backup instances in a row before the one that a proof begins; see
// endRow.
func (x *Replica) streakAfter(proof []Abort) uint32 {
	s := claimed(proof, x.cfg.F, streakOf)
	if x.kindOf(proof[0].Instance).Final {
		s++
	}
	return s
}

// Streak is the number of consecutive Backup instances before this one.
func (x *Replica) Streak() uint32 { return x.streak }

// Reasoned reports whether f+1 of the ABORTs that started the current instance give this reason, so that at least one
// correct replica did.
func (x *Replica) Reasoned(r Reason) bool {
	n := 0
	for i := range x.proof {
		if x.proof[i].Reason == r {
			n++
		}
	}
	return n >= protocols.WeakQuorum(x.cfg.F)
}

// onAbort handles ABORT of another replica for a Backup. The inner protocol may leave a
// correct replica behind for as long as nothing is ordered, and a client may need the ABORT of
// just that one. The histories of correct replicas are the same there, so what f+1 have
// signed this one signs too.
func (x *Replica) onAbort(from protocols.NodeID, m *Abort) {
	if x.barrier.up || m.Replica != from || m.History.check() != nil || m.Instance < max(x.number, 1) || m.Instance == x.number && x.stopped && !x.lost() || !x.kindOf(m.Instance).Final {
		return
	}
	x.completed[from] = m
	equal := 0
	for _, o := range x.completed {
		if o != nil && o.Instance == m.Instance && o.Reason == m.Reason && o.Streak == m.Streak && m.History.equal(&o.History) {
			equal++
		}
	}
	if equal < protocols.WeakQuorum(x.cfg.F) {
		return
	}
	if !x.stopped && x.number > 0 && !x.kindOf(x.number).Final {
		x.Stop(Overtaken)
	}
	if x.number != m.Instance {
		x.number, x.proof = m.Instance, nil
	}
	x.abandon()
	x.streak = m.Streak
	x.leave(&StoppedRecord{StoppedInstance: x.ended(m.History, m.Reason)})
	x.release()
}

// ask asks a replica that seems to be further than this one, or all if a client is, for the
// proof of its instance.
func (x *Replica) ask(who protocols.NodeID) {
	if !x.asked.due(x) {
		return
	}
	if who.IsReplica() {
		x.env.Send(who, &Where{Instance: x.number})
		return
	}
	x.env.Multicast(x.cfg.Replicas, &Where{Instance: x.number})
}

// onWhere handles WHERE.
func (x *Replica) onWhere(from protocols.NodeID, m *Where) {
	if x.provenInstance() > m.Instance {
		x.sendProof(from)
	}
}

// onHere handles HERE from a replica.
func (x *Replica) onHere(from protocols.NodeID, m *Here) {
	if !from.IsReplica() || int(from) >= x.cfg.N || m.Instance != 1 && (len(m.Init) == 0 || m.Init[0].Next != m.Instance) {
		return
	}
	if x.barrier.up {
		x.onAnswer(from, m)
		return
	}
	if len(m.Init) > 0 {
		x.begin(m.Init)
		x.noteInstance(m.Init)
	}
}
