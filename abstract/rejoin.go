// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// rejoinState is the state of a replica from a disk loss until its recovery; see decision 23 in doc.go.
type rejoinState struct {
	instance uint64   // the latest known instance
	proof    []Abort  // the proof that starts the latest known instance
	history  History  // the init history that the proof yields
	aborts   []*Abort // the ABORTs that stop the latest known instance, indexed by replica
}

// innerRecoverer is an Instance whose inner protocol has its own recovery from a disk loss.
type innerRecoverer interface {
	// Recovery reports whether the inner protocol is recovering, and whether it is ready: it votes again and has
	// delivered all ordered requests.
	Recovery() (recovering, ready bool)
}

// rejoinedSignal is a message that a replica posts to itself. The host delivers it once the recovery's log record is
// durable.
type rejoinedSignal struct{}

// Tag implements protocols.Message.
func (*rejoinedSignal) Tag() protocols.Tag { return 0 }

const timerRejoin uint32 = 0x4110

// notBarred is the value of LostRecord.Barred once the replica has recovered. It cannot be mistaken for instance 1,
// because a replica that lost its disk is always barred at least through instance 2.
const notBarred = 1

func (x *Replica) innerRecovery() (recovering, ready bool) {
	if x.backupKindIndex >= 0 {
		if l, ok := x.instances[x.backupKindIndex].(innerRecoverer); ok {
			return l.Recovery()
		}
	}
	return false, true
}

// startRejoin starts or resumes the recovery from a disk loss, if there was one. Call it after starting the inner
// protocol.
func (x *Replica) startRejoin() {
	recovering, _ := x.innerRecovery()
	if !recovering && !x.barrier.polling && x.barrier.barredThrough == 0 {
		return
	}
	if !recovering {
		x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, Peer: protocols.Nobody, Note: protocols.NoteLearns})
	}
	x.rejoin = &rejoinState{instance: 1, aborts: make([]*Abort, x.cfg.N)}
	x.env.SetTimer(x.opt.resendInterval, timerRejoin, 0)
}

// mayRejoin reports whether the replica is recovering, has finished polling its peers, and has a ready inner protocol.
func (x *Replica) mayRejoin() bool {
	if x.rejoin == nil || x.barrier.polling || x.epoch.ended {
		return false
	}
	_, ready := x.innerRecovery()
	return ready
}

// tryRejoin completes the recovery from a disk loss if this replica holds the history of the current instance and may
// take part in all later instances. That includes the successor of a Backup that is still running after the inner
// protocol has recovered: the Backup has not ended, so the replica cannot have started its successor before the loss.
func (x *Replica) tryRejoin() {
	if !x.mayRejoin() || x.catchUp.adoption != nil || x.epoch.awaitsInitialState() || x.current.number == 0 ||
		x.current.stopped && !x.awaitsBackupStart() {
		return
	}
	if x.provenInstance()+1 < x.barrier.barredThrough {
		return
	}
	x.rejoin, x.barrier = nil, diskLossBarrier{}
	x.log(&LostRecord{Barred: notBarred})
	x.env.Post(x.env.Lane(), &rejoinedSignal{})
}

func (x *Replica) onRejoinTimer() {
	if x.rejoin == nil || x.epoch.ended {
		return
	}
	x.advanceRejoin()
	x.env.SetTimer(x.opt.resendInterval, timerRejoin, 0)
}

// advanceRejoin takes the next step of the recovery from a disk loss: it adopts the init history of the latest
// instance. If this replica cannot take part in that instance, it asks the others to stop it. Stopping a fast instance
// costs nothing, because it could not commit without this replica.
func (x *Replica) advanceRejoin() {
	if !x.mayRejoin() {
		return
	}
	r := x.rejoin
	if len(r.proof) > 0 && r.instance > x.provenInstance() && r.instance+1 >= x.barrier.barredThrough {
		if !x.kindOf(r.instance).Final {
			x.initInstance(r.proof)
		} else if a := x.catchUp.adoption; !x.adaptive() && (a == nil || a.proof[0].Next < r.instance) {
			x.stopSupersededInstance(r.proof, &r.history)
			x.startAdoption(&adoption{instance: r.instance - 1, proof: r.proof, history: r.history})
		}
	}
	if x.isBarredFrom(r.instance) || r.instance <= x.current.number && x.current.stopped && !x.missedBackupRequests() {
		x.env.Multicast(x.cfg.Replicas, &Panic{Instance: r.instance, Init: r.proof})
	} else {
		x.env.Multicast(x.cfg.Replicas, &Where{Instance: r.instance})
	}
}

// awaitsBackupStart reports whether the replica has adopted the init history of the next instance, a Backup, and is
// waiting for an ordered request to start that Backup. In this state, current.proof holds the ABORTs of the current
// instance instead of the previous one.
func (x *Replica) awaitsBackupStart() bool {
	return len(x.current.proof) > 0 && x.current.proof[0].Instance == x.current.number
}

// provenInstance returns the instance that the stored proof starts.
func (x *Replica) provenInstance() uint64 {
	if x.awaitsBackupStart() {
		return x.current.number + 1
	}
	return x.current.number
}

// onPeerPanic handles PANIC from a replica that is recovering or lacks ABORTs.
func (x *Replica) onPeerPanic(from protocols.NodeID, m *Panic) {
	if x.epoch.ended || !x.stopOnPanic(from, m, nil) {
		return
	}
	if m.Instance < x.provenInstance() {
		x.sendProof(from)
	} else if n := len(x.stoppedInstances); n > 0 && x.stoppedInstances[n-1].Instance == m.Instance {
		x.budget.Send(from, x.signedAbort(&x.stoppedInstances[n-1]), m.Instance, 0)
	}
}

// updateRejoinTarget makes the proof's instance the target of the recovery, if the proof is valid and newer.
func (x *Replica) updateRejoinTarget(proof []Abort) {
	r := x.rejoin
	if !x.mayRejoin() || proof[0].Next <= r.instance {
		return
	}
	if ih, err := x.verifyProof(proof); err == nil {
		r.instance, r.proof, r.history = proof[0].Next, proof, ih
		clear(r.aborts)
		x.advanceRejoin()
	}
}

// onRejoinAbort collects the ABORTs that advanceRejoin requested, and builds a proof from 2f+1 of them.
func (x *Replica) onRejoinAbort(from protocols.NodeID, m *Abort) {
	r := x.rejoin
	if !x.mayRejoin() || m.Replica != from || m.Instance != r.instance || m.Next != m.Instance+1 ||
		m.History.check() != nil {
		return
	}
	r.aborts[from] = m
	end := make([]Abort, 0, x.proofRules.size(x.cfg.F))
	for _, a := range r.aborts {
		if a != nil && len(end) < cap(end) {
			end = append(end, *a)
		}
	}
	if len(end) == cap(end) {
		x.updateRejoinTarget(compactProof(x.env.Auth(), end))
	}
}
