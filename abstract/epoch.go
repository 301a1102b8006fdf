// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// epochState is a replica's reconfiguration state; see package epoch.
//
// Invariant: only a request that a Backup executes ends the epoch, because only that execution is final. All instances
// end with it, without an ABORT. Fast instances ignore reconfiguration requests, so their clients panic until they
// reach a Backup. If a Byzantine replica orders such a request in a fast instance, it is executed as an unknown
// operation.
type epochState struct {
	hooks *smr.Changes // the reconfiguration hooks, or nil if membership is static
	ended bool         // set once the last request of the epoch has been executed
}

// Follow installs the reconfiguration hooks. Call it before Start.
func (x *Replica) Follow(c *smr.Changes) { x.epoch.hooks = c }

// Close releases the replica's snapshots.
func (x *Replica) Close() {
	x.transfer.Done()
	for _, id := range x.cfg.Replicas {
		x.unpinState(id)
	}
	x.wal.keepFetchedState(nil, protocols.Digest{})
	x.notary.Close()
}

// isReconfiguration reports whether a request changes the configuration. Only a Backup executes such requests.
func (e *epochState) isReconfiguration(r *protocols.Request) bool {
	if e.hooks == nil {
		return false
	}
	answer, _ := e.hooks.Judge(r.Op)
	return answer != nil
}

// deferClient reports to the reconfiguration hooks that a client must wait for the next epoch.
func (e *epochState) deferClient(client protocols.NodeID) {
	if client.IsClient() {
		e.hooks.Late(client)
	}
}

// endEpoch stops serving requests after the last request of the epoch has been executed.
func (x *Replica) endEpoch() {
	x.flushOrdered()
	x.epoch.ended = true
	x.notary.EndEpoch()
	for x.deferred.requests.len() > 0 {
		a := x.deferred.requests.take()
		x.epoch.deferClient(a.envelope.From)
	}
}

// awaitsInitialState reports whether this replica is still fetching the epoch's initial state. Until then it takes part
// only in the inner protocol.
func (e *epochState) awaitsInitialState() bool {
	return e.hooks != nil && e.hooks.Missing != nil
}

// resetHistory starts an empty local history at the current state of the service.
func (x *Replica) resetHistory() {
	state, root := x.exec.Digest()
	x.current.initExecutedCount = x.exec.Executed()
	x.history = localHistory{
		checkpoints: []localCheckpoint{{Mark: Mark{State: state}, executedCount: x.current.initExecutedCount, hasState: true, stateRoot: root}},
	}
}

// restoreEpochState restores the epoch's initial state from the replica's log.
func (x *Replica) restoreEpochState(state *smr.State, digest protocols.Digest) error {
	if err := x.notary.Restore(state, digest); err != nil {
		return err
	}
	x.epoch.hooks.Missing = nil
	x.resetHistory()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.current.initExecutedCount})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventFinal, Index: x.current.initExecutedCount, Root: true,
		Digest: x.history.checkpoints[0].stateRoot,
	})
	return nil
}

// onInitialState installs the epoch's initial state, fetched from a peer, and starts the first instance.
func (x *Replica) onInitialState(from protocols.NodeID, snapshot *smr.State) {
	first := History{Stable: []Mark{{State: x.epoch.hooks.Missing.State}}}
	if err := x.restoreSnapshot(&first, snapshot); err != nil {
		x.reportSuspect(from, err)
		x.transfer.Next()
		return
	}
	x.transfer.Done()
	x.current.initExecutedCount = x.exec.Executed()
	rec := &RestoredRecord{History: first}
	rec.Snapshot, rec.Attachment = snapshot.Attach()
	x.log(rec)
	if x.current.number == 0 && !x.barrier.polling && x.barrier.barredThrough == 0 {
		x.startFirstInstance()
	}
	x.requestLaterProof(protocols.FirstClient) // the peers may be in a later instance
	x.retryDeferred()
}

// startFirstInstance starts instance 1, which needs no proof.
func (x *Replica) startFirstInstance() {
	x.log(&InitRecord{Instance: 1})
	x.current.number = 1
	x.emitStarted()
	x.instance().Begin(false)
}
