// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// These notes label the protocol events about instances. The event's View is the instance number.
const (
	NoteBegins = "begins"
	NoteStops  = "stops"
	// NoteReturns reports a rollback: the first Index requests of the local history are in the next init history, and
	// the rest are undone.
	NoteReturns = "returns"
	// NoteLost reports that the replica has lost its disk.
	NoteLost = protocols.NoteLost
	// NoteStaysOut reports that the replica abstains from this instance, because it may have taken part in it before it
	// lost its disk.
	NoteStaysOut = "stays out"
	// restartedWhileStoppedNote reports that the replica restarted after it had stopped this instance.
	restartedWhileStoppedNote = "restarts between instances"
)

// currentInstance is the latest instance that a replica has started or stopped.
//
// Invariant: once the replica has signed an ABORT for the instance, it executes no more requests in it.
type currentInstance struct {
	number  uint64  // the instance number, or 0 before the first instance starts
	proof   []Abort // the ABORTs that started the instance; see awaitsBackupStart for an exception
	stopped bool
	// backupStreak is the number of consecutive Backups before this instance; see decision 6 in doc.go.
	backupStreak uint32
	startedAt    protocols.Time

	initLength        uint64           // length of the init history
	initDigest        protocols.Digest // digest of the init history
	initExecutedCount uint64           // the executor's request count at the end of the init history

	lastExecuted      map[protocols.NodeID]replyPosition // each client's latest request in this instance
	clientServedTwice bool                               // some client has had two requests executed in this instance
}

// recordExecuted records a request as its client's latest in this instance.
func (c *currentInstance) recordExecuted(d *Done) {
	_, servedBefore := c.lastExecuted[d.Request.Client]
	c.clientServedTwice = c.clientServedTwice || servedBefore
	c.lastExecuted[d.Request.Client] = replyPosition{d.Request.Timestamp, d.Position, d.History}
}

// setInitHistory records the init history's length, digest and executor count, and clears the executed requests.
func (c *currentInstance) setInitHistory(length uint64, digest protocols.Digest, index uint64) {
	c.initLength, c.initDigest, c.initExecutedCount = length, digest, index
	c.clientServedTwice = false
	clear(c.lastExecuted)
}

// verifyProof verifies a proof and returns the init history that it yields.
func (x *Replica) verifyProof(proof []Abort) (History, error) {
	return x.proofRules.verifyAndExtract(x.env.Auth(), x.env.Path(), proof, x.cfg.N, x.cfg.F)
}

// initFastInstance calls initInstance unless the proof is for a Backup, which only the total order may start.
func (x *Replica) initFastInstance(proof []Abort) {
	if !x.kindOf(proof[0].Next).Final {
		x.initInstance(proof)
	}
}

// initInstance verifies a proof for a later instance, stops the current instance, and adopts the init history. The new
// instance starts as soon as all its data is available.
func (x *Replica) initInstance(proof []Abort) {
	instance := proof[0].Next
	if instance <= x.current.number || x.isBarredFrom(instance) ||
		x.catchUp.adoption != nil && x.catchUp.adoption.instance >= instance {
		return
	}
	ih, err := x.verifyProof(proof)
	if err != nil {
		x.reportSuspect(protocols.Nobody, err)
		return
	}
	x.stopSupersededInstance(proof, &ih)
	x.adoptInitHistory(proof, ih)
}

// startInstance makes the proof's instance current. Its init history must already be installed.
func (x *Replica) startInstance(proof []Abort) {
	x.load.progress.ResetWaits()
	after := x.kindOf(proof[0].Instance)
	x.current.number, x.current.proof, x.current.stopped = proof[0].Next, proof, false
	x.current.backupStreak = x.backupStreakFromProof(proof)
	x.current.setInitHistory(x.history.len(), x.History(), x.exec.Executed())
	x.recordPrecedingBackup()
	x.backup.cursor.freshRequests, x.current.startedAt = 0, x.env.Now()
	x.checkpoints.reset()
	x.catchUp.whereThrottle.resetBackoff(x.opt.resendInterval)
	if after.Final || x.inBackup() {
		// All correct replicas enter and leave a Backup with the same history, so that history is final.
		x.markExecutedFinal()
	}
	if x.Full() {
		// PANICs are normally deferred just after an instance starts. This instance cannot order requests, because its
		// history is full, so backdate its start to let PANICs take effect immediately.
		x.current.startedAt = distantPast
	}
	if x.inBackup() {
		x.backup.startedAt, x.load.staleBytes = x.env.Now(), x.load.staleBytes/2
		x.endVoting.nextVoteAt = 0
	}
	x.emitStarted()
	x.instance().Begin(false)
	x.restartAdmission()
	x.compactLogIfDue()
	if x.expectsContention() || x.anyReplicaAborted(x.current.number) {
		x.Stop(Panicked)
	}
}

func (x *Replica) emitStarted() {
	out := x.isBarredFrom(x.current.number)
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: x.current.number, Index: x.current.initLength,
		Note:    NoteBegins + ": " + x.kindOf(x.current.number).Name,
		Numbers: protocols.InstanceBegun{Instance: x.current.number, Out: out},
	})
	if out {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.current.number, Note: NoteStaysOut})
	}
}

// Reasoned reports whether f+1 of the ABORTs that started the current instance give this reason, so that at least one
// correct replica did.
func (x *Replica) Reasoned(r Reason) bool {
	n := 0
	for i := range x.current.proof {
		if x.current.proof[i].Reason == r {
			n++
		}
	}
	return n >= protocols.WeakQuorum(x.cfg.F)
}

// requestLaterProof requests the proof of a later instance from a peer that appears to be ahead. If peer is a client,
// it asks all replicas. It is rate-limited.
func (x *Replica) requestLaterProof(peer protocols.NodeID) {
	if !x.catchUp.whereThrottle.allow(x) {
		return
	}
	if peer.IsReplica() {
		x.env.Send(peer, &Where{Instance: x.current.number})
		return
	}
	x.env.Multicast(x.cfg.Replicas, &Where{Instance: x.current.number})
}

// onWhere handles WHERE.
func (x *Replica) onWhere(from protocols.NodeID, m *Where) {
	if x.provenInstance() > m.Instance {
		x.sendProof(from)
	}
}

// onHere handles HERE from a replica.
func (x *Replica) onHere(from protocols.NodeID, m *Here) {
	if !from.IsReplica() || int(from) >= x.cfg.N ||
		m.Instance != 1 && (len(m.Init) == 0 || m.Init[0].Next != m.Instance) {
		return
	}
	if x.barrier.polling {
		x.onHereAfterDiskLoss(from, m)
		return
	}
	if len(m.Init) > 0 {
		x.initFastInstance(m.Init)
		x.updateRejoinTarget(m.Init)
	}
}

func (x *Replica) sendProof(to protocols.NodeID) {
	x.budget.Send(to, &Here{Instance: x.provenInstance(), Init: x.current.proof}, x.provenInstance(), 0)
}
