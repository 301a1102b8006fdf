// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// The members of a cluster change between epochs (package epoch). Only what a Backup executes is final, so only there can a request end the epoch: the Backup ends
// with it, without an ABORT, and so does everything else here. Other instances take no such request from clients, who panic then. If a liar has one ordered there all the
// same, it is executed as an operation that the application does not know.

// Follow installs the reconfiguration hooks. Call it before Start.
func (x *Replica) Follow(c *smr.Changes) { x.changes = c }

// Close releases the states that this replica keeps.
func (x *Replica) Close() {
	x.transfer.Done()
	for _, id := range x.cfg.Replicas {
		x.unpin(id)
	}
	x.notary.Close()
}

// changesMembers reports whether a request is one that only a Backup executes.
func (x *Replica) changesMembers(r *protocols.Request) bool {
	if x.changes == nil {
		return false
	}
	answer, _ := x.changes.Judge(r.Op)
	return answer != nil
}

// late says that a client has to wait for the next epoch.
func (x *Replica) late(client protocols.NodeID) {
	if client.IsClient() {
		x.changes.Late(client)
	}
}

// end ends the work of this replica behind the request that begins another epoch.
func (x *Replica) end() {
	x.flushOrdered()
	x.gone = true
	x.notary.EndEpoch()
	for x.waiting.len() > 0 {
		a := x.waiting.take()
		x.late(a.envelope.From)
	}
}

// blank reports whether this replica has no state yet, not even that of position 0. It takes part in the inner protocol, and in no instance.
func (x *Replica) blank() bool { return x.changes != nil && x.changes.Missing != nil }

// genesis makes the state of the service what the history begins with.
func (x *Replica) genesis() {
	state, root := x.exec.Digest()
	x.initIndex = x.exec.Executed()
	x.lh = local{marks: []mark{{Mark: Mark{State: state}, index: x.initIndex, known: true, root: root}}}
}

// goesOn begins with the state that an epoch begins with, from the own log.
func (x *Replica) goesOn(state *smr.State, digest protocols.Digest) error {
	if err := x.notary.Restore(state, digest); err != nil {
		return err
	}
	x.changes.Missing = nil
	x.genesis()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.initIndex})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.initIndex, Root: true, Digest: x.lh.marks[0].root})
	return nil
}

// arrived begins the first instance with the state that came from others.
func (x *Replica) arrived(from protocols.NodeID, snapshot *smr.State) {
	first := History{Stable: []Mark{{State: x.changes.Missing.State}}}
	if err := x.restore(&first, snapshot); err != nil {
		x.refuse(from, err)
		x.transfer.Next()
		return
	}
	x.transfer.Done()
	x.initIndex = x.exec.Executed()
	rec := &RestoredRecord{History: first}
	rec.Snapshot, rec.Attachment = snapshot.Attach()
	x.log(rec)
	if x.number == 0 && !x.barrier.up && x.barrier.barred == 0 {
		x.first()
	}
	x.ask(protocols.FirstClient) // the others may have gone on
	x.release()
}

// first begins the first instance.
func (x *Replica) first() {
	x.log(&InitRecord{Instance: 1})
	x.number = 1
	x.announce()
	x.slot().Begin(false)
}
