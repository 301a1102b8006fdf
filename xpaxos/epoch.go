// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// The members of a cluster change between epochs (package epoch). The request that ends one may be taken back like any other down to the last stable
// checkpoint. So every replica takes a checkpoint right behind it, executes nothing more, and the epoch has ended when that is stable: then all active replicas of
// a view have signed it. The state says that it is the last one, so whoever gets it from others knows that, too.

// Follow sets the changes of the members, before Start.
func (x *Replica) Follow(c *smr.Changes) { x.changes = c }

// Close lets go of the states that this replica keeps.
func (x *Replica) Close() {
	x.fetchedState()
	x.snapshot.Release()
	x.snapshot = nil
	x.notary.Close()
}

// ended ends the work of this replica if the last stable checkpoint is behind the request that does so.
func (x *Replica) ended() {
	if x.over || !x.exec.Ended() || x.executed != x.base.Seq {
		return
	}
	x.over = true
	x.notary.EndEpoch()
	late := func(r *protocols.Request) bool {
		x.changes.Late(r.Client)
		return true
	}
	x.pending.Each(late)
	for _, c := range x.resent.order {
		x.changes.Late(c)
	}
}

// tooLate reports whether a request has to wait for the next epoch.
func (x *Replica) tooLate(r *protocols.Request) bool {
	if !x.exec.Ended() {
		return false
	}
	if _, _, done := x.exec.Lookup(r.Key()); done {
		return false
	}
	x.changes.Late(r.Client)
	return true
}

// awaits reports whether this replica has no state yet, not even that of slot 0. It takes part, and executes nothing.
func (x *Replica) awaits() bool { return x.changes != nil && x.changes.Missing != nil }

// fetchFirst asks for the state that the epoch begins with. A later one will do as well.
func (x *Replica) fetchFirst() {
	m := x.changes.Missing
	x.aims, x.fetching = append(x.aims, Proof{Digest: m.State}), true
	x.transfer.Fetch(0, m.State, m.Holders)
}

// begins goes on from the state that the epoch begins with.
func (x *Replica) begins(state *smr.State, digest protocols.Digest) error {
	if err := x.notary.Restore(state, digest); err != nil {
		return err
	}
	x.changes.Missing = nil
	x.first, x.baseIndex = digest, x.exec.Executed()
	_, root := x.exec.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.baseIndex, Digest: digest})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.baseIndex, Digest: root, Root: true})
	return nil
}
