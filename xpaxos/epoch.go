// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// epochState tracks reconfiguration, which changes the cluster's members between epochs (package epoch).
//
// Invariant: an epoch ends only at a stable checkpoint, because until then its last request can be rolled back like any
// other. Every replica therefore takes a checkpoint right after that request and stops executing. The end of the epoch
// is part of the state, so a replica that fetches the state also detects it.
type epochState struct {
	hooks              *smr.Changes     // nil if reconfiguration is disabled
	initialStateDigest protocols.Digest // the digest of the state at slot 0; zero for the genesis state
	ended              bool
}

// Follow enables reconfiguration through the given callbacks. It must be called before Start.
func (x *Replica) Follow(c *smr.Changes) { x.epoch.hooks = c }

// Close releases the snapshots that this replica holds.
func (x *Replica) Close() {
	x.fetch.stop()
	x.servedState.snapshot.Release()
	x.servedState.snapshot = nil
	x.notary.Close()
}

// tryEndEpoch ends the epoch once the stable checkpoint covers the reconfiguration request.
func (x *Replica) tryEndEpoch() {
	if x.epoch.ended || !x.exec.Ended() || x.log.lastExecuted != x.log.stable.Seq {
		return
	}
	x.epoch.ended = true
	x.notary.EndEpoch()
	late := func(r *protocols.Request) bool {
		x.epoch.hooks.Late(r.Client)
		return true
	}
	x.normal.pending.Each(late)
	for _, c := range x.resends.evictionOrder {
		x.epoch.hooks.Late(c)
	}
}

// deferToNextEpoch reports whether a request has to wait for the next epoch, and if so passes its client to
// Changes.Late.
func (x *Replica) deferToNextEpoch(r *protocols.Request) bool {
	if !x.exec.Ended() {
		return false
	}
	if _, _, done := x.exec.Lookup(r.Key()); done {
		return false
	}
	x.epoch.hooks.Late(r.Client)
	return true
}

// awaitsState reports whether the replica still lacks the epoch's initial state. Until that arrives, the replica takes
// part in the protocol but executes no requests.
func (e *epochState) awaitsState() bool { return e.hooks != nil && e.hooks.Missing != nil }

// fetchInitialState requests the epoch's initial state. The state at a later checkpoint is accepted too.
func (x *Replica) fetchInitialState() {
	m := x.epoch.hooks.Missing
	x.fetch.targets, x.fetch.running = append(x.fetch.targets, Proof{Digest: m.State}), true
	x.fetch.transfer.Fetch(0, m.State, m.Holders)
}

// restoreInitialState installs the epoch's initial state.
func (x *Replica) restoreInitialState(state *smr.State, digest protocols.Digest) error {
	if err := x.notary.Restore(state, digest); err != nil {
		return err
	}
	x.epoch.hooks.Missing = nil
	x.epoch.initialStateDigest, x.log.stableRequestCount = digest, x.exec.Executed()
	_, root := x.exec.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.log.stableRequestCount, Digest: digest})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.log.stableRequestCount, Digest: root, Root: true})
	return nil
}
