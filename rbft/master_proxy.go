// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// masterProxy implements smr.Orderer in the execution lane on behalf of the master instance. It replaces the
// identifiers in ordered batches with request bodies, and delivers the batches to the replica in slot order.
type masterProxy struct {
	cfg                *protocols.Config
	env                protocols.Env
	replicaCallbacks   smr.Shell
	checkpointInterval uint64 // slots between two checkpoints
	// durable is set if the option "log" enables the write-ahead log.
	durable bool
	// replica is the same object as replicaCallbacks. It gives access to the client table.
	replica         *smr.Replica
	reconfiguration *smr.Changes // nil if reconfiguration is disabled
	awaitingState   bool         // this new member has not received its initial state yet
	epochEnded      bool         // a reconfiguration request has been executed

	nextSlot   uint64 // next slot to deliver to the replica
	divergedAt uint64 // slot from which the local state is known to be wrong, or 0
	view       uint64
	// queue holds the undelivered batches in slot order. Its first slot may be higher than nextSlot.
	queue                  []*OrderedRecord
	bodies                 map[Ident]*protocols.Request
	slotAtLastFetchTimeout uint64 // value of nextSlot when the fetch timer last fired
	fetchTimer             protocols.TimerID
	provenCheckpoints      []stableCheckpointPost // recent checkpoints that other nodes vouch for

	// executingBatches holds the batches that were delivered to the replica but not yet reported as executed.
	executingBatches []executedPost
	lastReportedSlot uint64
	snapshotSlot     uint64
}

// postRestored posts the set of executed requests to the other lanes. It must precede all posts that depend on the
// restored state.
func (x *masterProxy) postRestored() {
	done := make(requestSet)
	x.replica.Executor().EachExecuted(func(k protocols.RequestKey) { done.add(k) })
	m := &restoredPost{done, x.lastReportedSlot}
	x.env.Post(lanePropagation, m)
	x.env.Post(laneMonitor, m)
	for k := range instanceCount(x.cfg) {
		x.env.Post(laneFirstInstance+k, m)
	}
	place := &executedPost{slot: x.lastReportedSlot}
	x.env.Post(lanePropagation, place)
	x.env.Post(laneMonitor, place)
}

func (r *masterProxy) onDelivered(m *OrderedRecord) {
	if m.Slot < r.nextSlot || len(r.queue) > 0 && m.Slot <= r.queue[len(r.queue)-1].Slot {
		return
	}
	r.queue = append(r.queue, m)
	r.deliverQueued()
}

// deliverQueued delivers queued batches to the replica while all their bodies are available, and fetches missing
// bodies.
func (r *masterProxy) deliverQueued() {
	if r.awaitingState {
		if len(r.queue) > 0 {
			// The other nodes are ordering batches, so they may prune the initial state that this node awaits.
			// fetchBodies starts the timer that detects such a stall.
			r.fetchBodies()
		}
		return
	}
	for len(r.queue) > 0 && r.queue[0].Slot == r.nextSlot {
		m := r.queue[0]
		batch := make([]protocols.Request, 0, len(m.Idents))
		for _, id := range m.Idents {
			if b := r.bodies[id]; b != nil {
				batch = append(batch, *b)
			} else if r.isExecuted(id) {
				// The replica skips a request that it has already executed, so the identifier is enough.
				batch = append(batch, id.request())
			}
		}
		if len(batch) < len(m.Idents) {
			// Fetch the missing bodies only after all earlier batches have been executed. A missing request may turn
			// out to duplicate one in those batches, and a duplicate needs no body.
			if r.replica.Waiting() == 0 {
				r.fetchBodies()
			}
			return
		}
		r.queue = r.queue[1:]
		for _, id := range m.Idents {
			delete(r.bodies, id)
		}
		r.view = m.View
		r.nextSlot++
		r.executingBatches = append(r.executingBatches, executedPost{m.Slot, m.Idents})
		r.replicaCallbacks.Deliver(m.Slot, m.View, m.Digest, batch)
		if m.Slot%r.checkpointInterval == 0 {
			r.replicaCallbacks.CheckpointDue(m.Slot)
		}
	}
}

func (r *masterProxy) isExecuted(id Ident) bool {
	_, _, done := r.replica.Executor().Lookup(id.key())
	return done
}

// fetchBodies requests the missing bodies of the queued batches, at most once per quarter of a resend period.
func (r *masterProxy) fetchBodies() {
	if r.fetchTimer != 0 {
		return
	}
	var missing []Ident
	for _, m := range r.queue {
		for _, id := range m.Idents {
			if r.bodies[id] == nil && !r.isExecuted(id) {
				missing = append(missing, id)
			}
		}
		if len(missing) >= maxRequestsPerPropagate {
			break
		}
	}
	if len(missing) > 0 {
		r.env.Post(lanePropagation, &missingRequestsPost{missing, true})
	}
	r.fetchTimer = r.env.SetTimer(r.cfg.Options.Duration("resend")/4, timerFetchBodies, 0)
}

// onStableCheckpoint passes a stable checkpoint to the replica, or starts a state transfer if slots before it are
// missing.
func (r *masterProxy) onStableCheckpoint(m *stableCheckpointPost) {
	r.addProvenCheckpoint(*m)
	if m.slot >= r.nextSlot && (len(r.queue) == 0 || r.queue[0].Slot > r.nextSlot) {
		all := make([]int, r.cfg.N)
		for i := range all {
			all[i] = i
		}
		r.replicaCallbacks.Behind(m.slot, m.digest, all)
		return
	}
	if r.replicaCallbacks.Stable(m.slot, m.digest) && m.slot > r.snapshotSlot {
		r.postSnapshotSaved(m.slot)
	}
	r.env.Post(lanePropagation, &stableCheckpointPost{m.slot, m.digest})
}

func (r *masterProxy) postSnapshotSaved(slot uint64) {
	r.snapshotSlot = slot
	r.env.Post(laneFirstInstance, &snapshotSavedPost{slot})
	r.env.Post(lanePropagation, &snapshotSavedPost{slot})
}

func (r *masterProxy) addProvenCheckpoint(s stableCheckpointPost) {
	if !slices.Contains(r.provenCheckpoints, s) {
		if len(r.provenCheckpoints) == maxProvenCheckpoints {
			r.provenCheckpoints = r.provenCheckpoints[1:]
		}
		r.provenCheckpoints = append(r.provenCheckpoints, s)
	}
}

// Begin implements smr.Orderer.
func (r *masterProxy) Begin(shell smr.Shell, slot uint64, _ protocols.Digest) {
	r.replicaCallbacks, r.nextSlot, r.lastReportedSlot, r.snapshotSlot = shell, slot+1, slot, slot
}

// Start implements protocols.Node. It does nothing, because the master instance starts in its own lane.
func (r *masterProxy) Start(protocols.Env, protocols.Boot) {}

// Receive implements protocols.Node. It forwards notices of lost messages to the instances and the propagation lane.
func (r *masterProxy) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if n, ok := m.(*protocols.Notice); ok {
		for k := range instanceCount(r.cfg) {
			r.env.Post(laneFirstInstance+k, n)
		}
		r.env.Post(lanePropagation, n)
	}
}

// Timeout implements protocols.Node.
func (r *masterProxy) Timeout(protocols.Timer) {}

// Submit implements smr.Orderer. It does nothing, because the propagation lane supplies the requests.
func (r *masterProxy) Submit(*protocols.Request) {}

// Pending implements smr.Orderer.
func (r *masterProxy) Pending(protocols.RequestKey) *protocols.Request { return nil }

// Recheck implements smr.Orderer.
func (r *masterProxy) Recheck() {}

// Checkpoint implements smr.Orderer.
func (r *masterProxy) Checkpoint(slot uint64, digest protocols.Digest) {
	r.env.Post(laneFirstInstance, &checkpointPost{slot, digest, false})
}

// Vouched implements smr.Orderer.
func (r *masterProxy) Vouched(slot uint64, digest protocols.Digest) bool {
	return slices.Contains(r.provenCheckpoints, stableCheckpointPost{slot, digest})
}

// Least implements smr.Orderer.
func (r *masterProxy) Least() uint64 {
	if r.awaitingState {
		return 0
	}
	if r.divergedAt > 0 && r.divergedAt < r.nextSlot {
		return r.divergedAt
	}
	return r.nextSlot
}

// Jump implements smr.Orderer. It is called once a transferred state is installed and durable.
func (r *masterProxy) Jump(slot uint64, digest protocols.Digest) {
	r.nextSlot, r.divergedAt, r.lastReportedSlot, r.awaitingState = slot+1, 0, slot, false
	r.executingBatches = r.executingBatches[:0]
	for len(r.queue) > 0 && r.queue[0].Slot <= slot {
		r.queue = r.queue[1:]
	}
	r.postRestored()
	if slot > 0 { // slot 0 is the initial state, for which the master has no checkpoint
		r.env.Post(laneFirstInstance, &checkpointPost{slot, digest, true})
		r.postSnapshotSaved(slot)
	}
	r.deliverQueued()
}

// View implements smr.Orderer.
func (r *masterProxy) View() uint64 { return r.view }

// Primary implements smr.Orderer.
func (r *masterProxy) Primary() protocols.NodeID { return primary(r.cfg, 0, r.view) }
