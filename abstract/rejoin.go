// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// rejoin is the state of a replica from a disk loss until its recovery; see decision 23.
type rejoin struct {
	instance uint64   // the latest one known
	proof    []Abort  // that starts it
	history  History  // that follows from the proof
	aborts   []*Abort // of that instance, by replica
}

// learner is an Instance whose inner protocol has its own recovery from a disk loss.
type learner interface {
	// Recovery reports whether the inner protocol is recovering, and whether it is known to vote and to have delivered
	// its order.
	Recovery() (learns, ready bool)
}

// rejoined is posted by a replica to itself, and arrives when its recovery is durable.
type rejoined struct{}

// Tag implements protocols.Message.
func (*rejoined) Tag() protocols.Tag { return 0 }

const timerRejoin uint32 = 0x4110

// notBarred is LostRecord.Barred after the recovery. A barrier always extends to instance 2 at least.
const notBarred = 1

func (x *Replica) innerRecovery() (learns, ready bool) {
	if x.inner >= 0 {
		if l, ok := x.slots[x.inner].(learner); ok {
			return l.Recovery()
		}
	}
	return false, true
}

// startRejoin starts or resumes the recovery, if one is due. The inner protocol has started.
func (x *Replica) startRejoin() {
	learns, _ := x.innerRecovery()
	if !learns && !x.barrier.up && x.barrier.barred == 0 {
		return
	}
	if !learns {
		x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, Peer: protocols.Nobody, Note: protocols.NoteLearns})
	}
	x.rejoin = &rejoin{instance: 1, aborts: make([]*Abort, x.cfg.N)}
	x.env.SetTimer(x.opt.resend, timerRejoin, 0)
}

// mayRejoin reports whether a recovery lacks only the state or the end of the barred instances.
func (x *Replica) mayRejoin() bool {
	if x.rejoin == nil || x.barrier.up || x.gone {
		return false
	}
	_, ready := x.innerRecovery()
	return ready
}

// tryRejoin completes the recovery if this replica holds the history of the current instance and may take part in all
// later ones. A Backup that has not ended after the inner protocol's recovery had not ended before the disk loss, so
// the replica cannot have started the instance after it.
func (x *Replica) tryRejoin() {
	if !x.mayRejoin() || x.adoption != nil || x.blank() || x.number == 0 || x.stopped && !x.awaitsBackup() {
		return
	}
	if x.provenInstance()+1 < x.barrier.barred {
		return
	}
	x.rejoin, x.barrier = nil, barrier{}
	x.log(&LostRecord{Barred: notBarred})
	x.env.Post(x.env.Lane(), &rejoined{})
}

func (x *Replica) onRejoinTime() {
	if x.rejoin == nil || x.gone {
		return
	}
	x.catchUp()
	x.env.SetTimer(x.opt.resend, timerRejoin, 0)
}

// catchUp adopts the init history of the latest instance, or asks the others to stop that instance if this replica
// cannot take part in it. A fast instance cannot commit without this replica anyway.
func (x *Replica) catchUp() {
	if !x.mayRejoin() {
		return
	}
	r := x.rejoin
	if len(r.proof) > 0 && r.instance > x.provenInstance() && r.instance+1 >= x.barrier.barred {
		if !x.kindOf(r.instance).Final {
			x.open(r.proof)
		} else if a := x.adoption; !x.adaptive() && (a == nil || a.proof[0].Next < r.instance) {
			x.overtaken(r.proof, &r.history)
			x.startAdoption(&adoption{instance: r.instance - 1, proof: r.proof, ih: r.history})
		}
	}
	if x.bars(r.instance) || r.instance <= x.number && x.stopped && !x.lost() {
		x.env.Multicast(x.cfg.Replicas, &Panic{Instance: r.instance, Init: r.proof})
	} else {
		x.env.Multicast(x.cfg.Replicas, &Where{Instance: r.instance})
	}
}

// awaitsBackup reports whether this replica has adopted an init history of the next instance, a Backup, which only the
// total order can start. Replica.proof then holds the ABORTs of the current instance.
func (x *Replica) awaitsBackup() bool { return len(x.proof) > 0 && x.proof[0].Instance == x.number }

// provenInstance is the instance that Replica.proof starts.
func (x *Replica) provenInstance() uint64 {
	if x.awaitsBackup() {
		return x.number + 1
	}
	return x.number
}

func (x *Replica) sendProof(to protocols.NodeID) {
	x.budget.Send(to, &Here{Instance: x.provenInstance(), Init: x.proof}, x.provenInstance(), 0)
}

// onPeerPanic handles PANIC of a recovering replica.
func (x *Replica) onPeerPanic(from protocols.NodeID, m *Panic) {
	if x.gone || !x.stopInstance(from, m, nil) {
		return
	}
	if m.Instance < x.provenInstance() {
		x.sendProof(from)
	} else if n := len(x.former); n > 0 && x.former[n-1].Instance == m.Instance {
		x.budget.Send(from, x.signed(&x.former[n-1]), m.Instance, 0)
	}
}

// noteInstance moves the recovery on to the instance that a proof starts, if that is a later one.
func (x *Replica) noteInstance(proof []Abort) {
	r := x.rejoin
	if !x.mayRejoin() || proof[0].Next <= r.instance {
		return
	}
	if ih, err := x.proofs.check(x.env.Auth(), x.env.Path(), proof, x.cfg.N, x.cfg.F); err == nil {
		r.instance, r.proof, r.history = proof[0].Next, proof, ih
		clear(r.aborts)
		x.catchUp()
	}
}

// collectAbort handles an answer to the PANIC of catchUp.
func (x *Replica) collectAbort(from protocols.NodeID, m *Abort) {
	r := x.rejoin
	if !x.mayRejoin() || m.Replica != from || m.Instance != r.instance || m.Next != m.Instance+1 || m.History.check() != nil {
		return
	}
	r.aborts[from] = m
	end := make([]Abort, 0, x.proofs.size(x.cfg.F))
	for _, a := range r.aborts {
		if a != nil && len(end) < cap(end) {
			end = append(end, *a)
		}
	}
	if len(end) == cap(end) {
		x.noteInstance(condensed(x.env.Auth(), end))
	}
}
