// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// Changes lets an ordered request end the work of a replica: others go on from the state there, at the same node and
// elsewhere (package epoch). What is ordered behind that request is not executed, nor answered.
type Changes struct {
	// Epoch is the number of the present epoch, and Own its record, which is empty in the first one.
	Epoch uint64
	Own   []byte
	// Judge answers an operation that concerns who the replicas are, and returns nil for all others. The application has executed it
	// too, as something that it does not know. If the request begins another epoch, next is its record. The answer depends on the
	// operation alone.
	Judge func(op []byte) (answer, next []byte)
	// Ended is told of the end, also of one that was read from the log: then Start has not returned yet.
	Ended func(End)
	// Late is told of clients whose requests will not be answered here.
	Late func(protocols.NodeID)
	// Recovered is told by a replica with several lanes that it may vote, whether or not it lost its disk before. Others say so by events.
	Recovered func()
	// Missing is the state to begin with if others have to send it: the log has none, and that of the genesis is not the one. Until it or a later one is
	// here, the replica orders and does not execute. It is nil from then on.
	Missing *Missing
}

// Missing is the digest of a state at slot 0, and the replicas that may have it.
type Missing struct {
	State   protocols.Digest
	Holders []int
}

// End is the state with which a Replica ended.
type End struct {
	// Applied is the number of requests executed, the last one included, and Digest the checkpoint digest there.
	Applied uint64
	Digest  protocols.Digest
	// Record is what the next replica finds in its log: a state at slot 0. It is nil if the state could not be written.
	Record protocols.WireMessage
	// Next is the record of the next epoch.
	Next []byte
}

// End returns what the next epoch begins with.
func (x *Executor) End() End {
	e := End{Applied: x.ordered, Next: x.epoch}
	var root protocols.Digest
	e.Digest, root = x.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: e.Applied, Digest: root, Root: true})
	if s, err := x.snapshot(x.env); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: e.Applied, Note: err.Error()})
	} else {
		e.Record = recordOf(checkpoint{digest: e.Digest, snapshot: s}, nil)
	}
	return e
}

// Follow sets the changes, before Start.
func (x *Replica) Follow(c *Changes) { x.changes = c }

// Close lets go of the states that this replica keeps for others. It is for one whose work is over: nothing may reach it any more.
func (x *Replica) Close() {
	x.transfer.serve(0, protocols.Digest{}, nil)
	x.transfer.dropOlder()
	x.transfer.expect(0, protocols.Digest{}, 0)
	for _, c := range x.checkpoints {
		c.snapshot.Release()
	}
	x.checkpoints = nil
	x.forReaders.snapshot.Release()
	x.forReaders = readerState{}
	for i := range x.copies {
		x.copies[i].drop()
	}
}

// awaiter is an Orderer that can begin without a state of its shell: it delivers nothing before Jump brings one, perhaps that of slot 0.
type awaiter interface{ AwaitState() }

// settler is an Orderer that logs what it has decided only when it is asked to: others remind it otherwise, but not of the last request.
type settler interface{ Settle() }

// waiter is an Orderer that knows which requests wait to be ordered.
type waiter interface {
	EachPending(f func(*protocols.Request))
}

// end ends the work behind request number next-1 of a batch.
func (x *Replica) end(d *delivered, next int) {
	var late []protocols.NodeID
	for i := range d.batch[next:] {
		late = append(late, d.batch[next+i].Client)
	}
	for i := x.head + 1; i < len(x.queue); i++ {
		for j := range x.queue[i].batch {
			late = append(late, x.queue[i].batch[j].Client)
		}
	}
	if w, ok := x.orderer.(waiter); ok {
		w.EachPending(func(r *protocols.Request) { late = append(late, r.Client) })
	}
	if o, ok := x.orderer.(settler); ok {
		o.Settle()
	}
	x.over = true
	clear(x.queue)
	x.queue, x.head = x.queue[:0], 0
	clear(x.ordered)

	e := x.exec.End()
	switch r := e.Record.(type) { // readers go on, too
	case *StateRecord:
		r.Blocks = x.blocksUpTo(e.Applied, true)
	case *StoredState:
		r.Blocks = x.blocksUpTo(e.Applied, true)
	}
	x.changes.Ended(e)
	for _, c := range late {
		x.changes.Late(c)
	}
}

// recordOf returns the log record of a state.
func recordOf(c checkpoint, blocks []Block) protocols.WireMessage {
	if inside, apart := c.snapshot.Attach(); apart.state == nil {
		return &StateRecord{Slot: c.slot, Digest: c.digest, Blocks: blocks, Snapshot: inside}
	} else {
		return &StoredState{Slot: c.slot, Digest: c.digest, Blocks: blocks, Attachment: apart}
	}
}

// HoldsState reports whether a record of the log of a Replica has a state.
func HoldsState(m protocols.Message) bool {
	switch m.(type) {
	case *StateRecord, *StoredState:
		return true
	}
	return false
}

// Given reports whether a record of the log of a Replica has what others sent, and says nothing of what it promised itself.
func Given(m protocols.Message) bool {
	_, batches := m.(*BatchesRecord)
	return batches || HoldsState(m)
}

// StateOf returns the state of such a record, and its checkpoint digest; nil for others.
func StateOf(m protocols.Message) (*State, protocols.Digest) {
	switch m := m.(type) {
	case *StateRecord:
		return inMemory(m.Snapshot), m.Digest
	case *StoredState:
		return Attached(nil, m.Attachment), m.Digest
	}
	return nil, protocols.Digest{}
}

// lacksState reports whether this replica waits for the state to begin with.
func (x *Replica) lacksState() bool { return x.changes != nil && x.changes.Missing != nil }
