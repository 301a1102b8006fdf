// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// stateFetch is the receiving side of state transfer.
//
// Invariant: every target is a verified checkpoint proof or names the epoch's initial state. A snapshot is restored
// only if it matches a target or a proof in the lazyBuffer.
type stateFetch struct {
	transfer *smr.Transfer // receives snapshot chunks, and also sends chunks to peers
	targets  []Proof       // the checkpoints whose state has been requested
	running  bool
}

// maxFetchTargets bounds stateFetch.targets. At the bound, the oldest target is dropped. It must cover the
// checkpoints that pass while a large state is written and transferred.
const maxFetchTargets = 1024

// stop ends the state transfer, if one is running.
func (f *stateFetch) stop() {
	f.transfer.Done()
	f.running, f.targets = false, nil
}

// fetchState asks for the state at a proven checkpoint.
func (x *Replica) fetchState(p *Proof) {
	if !slices.ContainsFunc(x.fetch.targets, func(a Proof) bool { return a.Seq == p.Seq && a.Digest == p.Digest }) {
		x.fetch.targets = append(x.fetch.targets, *p)
		if len(x.fetch.targets) > maxFetchTargets {
			x.fetch.targets = slices.Delete(x.fetch.targets, 0, 1)
		}
	}
	x.fetch.running = true
	x.fetch.transfer.Fetch(p.Seq, p.Digest, x.otherReplicas())
}

func (x *Replica) otherReplicas() []int {
	var ids []int
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() {
			ids = append(ids, int(r))
		}
	}
	return ids
}

// onState handles STATE.
func (x *Replica) onState(from protocols.NodeID, m *smr.StateChunk) {
	seq, digest, snapshot := x.fetch.transfer.OnState(from, m)
	if snapshot == nil {
		return
	}
	defer snapshot.Release() // the durable log takes its own reference to the snapshot
	// Find the checkpoint proof for this snapshot. During a long transfer it may have been evicted from fetch.targets,
	// so search lazyBuffer too.
	proofs := slices.Concat(x.fetch.targets, x.lazyBuffer.proofs)
	i := slices.IndexFunc(proofs, func(p Proof) bool { return p.Seq == seq && p.Digest == digest })
	if i < 0 || seq <= x.log.stable.Seq && !x.epoch.awaitsState() {
		x.fetch.stop()
		return
	}
	p := proofs[i]
	restore := x.notary.Restore
	if seq == 0 {
		restore = x.restoreInitialState
	}
	if err := restore(snapshot, digest); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Seq: seq, Note: err.Error()})
		x.fetch.transfer.Next()
		return
	}
	x.fetch.stop()
	if seq > 0 {
		x.onStateRestored(&p)
	}
	x.writeSummary(snapshot) // replaying the earlier records would not reproduce this state
	if x.active() {
		x.tryAdoptNewView()
		x.commitAndExecute() // execution may have been waiting for the epoch's initial state
		return
	}
	x.executePeerEntries()
	x.continueDiskRecovery(false)
}

// onStateRestored makes the checkpoint of a restored snapshot the stable checkpoint.
func (x *Replica) onStateRestored(p *Proof) {
	for _, s := range x.log.slots { // these slots were executed on the replaced state
		s.executed, s.replyTree = false, nil
	}
	x.checkpoints.local, x.log.lastExecuted = x.checkpoints.local[:0], p.Seq
	_, root := x.exec.Digest()
	index := x.exec.Executed()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Seq: p.Seq, Index: index, Digest: p.Digest})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: p.Seq, Index: index, Digest: root, Root: true})
	x.pruneTo(p, index)
	if x.epoch.awaitsState() {
		x.epoch.hooks.Missing = nil
	}
	x.tryEndEpoch()
}

// servedSnapshot is the snapshot that this replica last served to a peer.
//
// Invariant: snapshot is nil or is the state that proof identifies.
type servedSnapshot struct {
	proof       Proof
	snapshot    *smr.State
	requestedAt protocols.Time // when a chunk was last served
}

// snapshotRetentionFactor is how long a snapshot is kept after a peer last requested a chunk of it, in multiples of the
// resend interval. If each new checkpoint replaced the snapshot, a transfer that takes longer than a checkpoint
// interval would never complete.
const snapshotRetentionFactor = 16

// onFetchState handles FETCH-STATE. It serves the state at the stable checkpoint, or an older snapshot that is still
// being fetched.
func (x *Replica) onFetchState(from protocols.NodeID, m *smr.FetchState) {
	now := x.env.Now()
	if x.servedState.snapshot == nil || m.Slot > x.servedState.proof.Seq ||
		now.Sub(x.servedState.requestedAt) > snapshotRetentionFactor*x.opt.resendInterval {
		if m.Slot > x.log.stable.Seq || x.log.stable.Seq == 0 && x.epoch.initialStateDigest.IsZero() ||
			x.epoch.awaitsState() {
			return
		}
		if x.servedState.snapshot == nil || x.servedState.proof.Seq != x.log.stable.Seq {
			snapshot, err := x.exec.SnapshotTo(x.env, x.log.stableRequestCount)
			if err != nil {
				x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.log.stable.Seq, Note: err.Error()})
				return
			}
			x.servedState.snapshot.Release()
			x.servedState.proof = x.log.stable
			x.servedState.snapshot = snapshot
			if x.log.stable.Seq == 0 {
				x.servedState.proof.Digest = x.epoch.initialStateDigest
			}
		}
	}
	offer := budget.Snapshot[*smr.State]{Slot: x.servedState.proof.Seq, Digest: x.servedState.proof.Digest, State: x.servedState.snapshot}
	// Send the snapshot's proof too, because the requester may have asked for a different checkpoint.
	if offer.Slot > 0 {
		offer.SendProof = func() { x.send(from, &LazyCheckpoint{Proof: x.servedState.proof}) }
	}
	if allowed, _ := offer.Serve(x.budget, x.fetch.transfer, from, m.Chunk); allowed {
		x.servedState.requestedAt = now
	}
}
