// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Changes holds the hooks for reconfiguration (package epoch). An ordered request can end a replica's epoch; the next
// epoch's replicas, on this and other nodes, resume from the resulting state. Requests ordered after it are neither
// executed nor answered.
type Changes struct {
	// Epoch is the number of the current epoch, and Own its record, which is empty in the first one.
	Epoch uint64
	Own   []byte
	// Applied is the number of requests executed before this epoch.
	Applied uint64
	// Judge returns the reply to a reconfiguration operation, and nil for all other operations. The application has
	// also executed it, as an unknown operation. If the request starts a new epoch, next is its record. The reply
	// depends only on the operation.
	Judge func(op []byte) (answer, next []byte)
	// Ended is called when the epoch ends. If the end is replayed from the log, it is called before Start returns,
	// unless the replay waits for signature checks.
	Ended func(End)
	// EndSigned is true if an earlier incarnation signed the end of this epoch.
	EndSigned bool
	// HasFollowers is true if the epoch's record names readers. The first block of the epoch then certifies the whole
	// state. It must be equal on all replicas.
	HasFollowers bool
	// LegacyBatchDigest is true if this epoch must use the batch digest of releases up to acca9340.
	LegacyBatchDigest bool
	// Migrate, if set, returns the application with which the next epoch begins, given that epoch's record. It returns
	// nil to keep the current application. It must be deterministic and leave app unchanged.
	Migrate func(app protocols.Application, next []byte) protocols.Application
	// Late is called for clients whose requests will not be answered in this epoch.
	Late func(protocols.NodeID)
	// Recovered is called by a multi-lane replica when it may vote, whether or not it had lost its disk. Other replicas
	// report this through events.
	Recovered func()
	// Missing identifies the initial state if it must be fetched from peers, because it is neither in the log nor the
	// genesis. The replica orders but does not execute until it has that state or a later one; Missing is then set to
	// nil.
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
	// Record is the first log record of the next epoch: the state at slot 0. It is nil if the state could not be
	// written.
	Record protocols.WireMessage
	// Next is the record of the next epoch.
	Next []byte
}

// End returns the initial state of the next epoch.
func (x *Executor) End() End {
	e := End{Applied: x.executedCount, Next: x.stateEpochRecord}
	var root protocols.Digest
	e.Digest, root = x.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: e.Applied, Digest: root, Root: true})
	if s, err := x.snapshot(x.env); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: e.Applied, Note: err.Error()})
	} else {
		e.Record = stateRecordOf(checkpoint{digest: e.Digest, snapshot: s}, nil)
	}
	return e
}

// Follow installs the reconfiguration hooks. Call it before Start.
func (x *Replica) Follow(c *Changes) {
	x.reconfig = c
	if o, ok := x.orderer.(epochEnder); ok && c != nil && c.EndSigned {
		o.EndEpoch()
	}
}

// Close releases the snapshots that the replica retains for peers. The replica must receive no further calls.
func (x *Replica) Close() {
	x.transfer.serve(0, protocols.Digest{}, nil)
	x.transfer.served.dropPrevious()
	x.transfer.resetDownload(0, protocols.Digest{}, 0)
	x.checkpoints.dropUnstable()
	x.close()
}

// stateAwaiter is an Orderer that can start before its shell has a state. It delivers nothing until Jump, whose slot
// may be 0.
type stateAwaiter interface{ AwaitState() }

// CheckJoin returns an error if the replica cannot join a running cluster, because its Orderer has no method
// AwaitState.
func (x *Replica) CheckJoin() error {
	if _, ok := x.orderer.(stateAwaiter); !ok {
		return fmt.Errorf("the orderer %T has no method AwaitState(), which a new member needs; "+
			"add it as smr.Orderer describes, or build the protocol on package kit", x.orderer)
	}
	return nil
}

// decisionLogger is an Orderer that logs its decisions only on demand. After a restart it normally recovers them from
// its peers, which is not possible for the last request of an epoch.
type decisionLogger interface{ Settle() }

// epochEnder is an Orderer that keeps deciding empty slots after its epoch has ended. It must be notified of the end,
// so that no replica that lost its disk resumes voting in that epoch.
type epochEnder interface{ EndEpoch() }

// pendingLister is an Orderer that can list the requests waiting to be ordered.
type pendingLister interface {
	EachPending(f func(*protocols.Request))
}

// endEpochInBatch ends the epoch in the middle of batch d, before the request at the given index. It reports the
// clients of all unexecuted requests to Changes.Late.
func (x *Replica) endEpochInBatch(d *deliveredBatch, next int) {
	var late []protocols.NodeID
	for i := range d.batch[next:] {
		late = append(late, d.batch[next+i].Client)
	}
	for i := x.queue.head + 1; i < len(x.queue.batches); i++ {
		for j := range x.queue.batches[i].batch {
			late = append(late, x.queue.batches[i].batch[j].Client)
		}
	}
	if w, ok := x.orderer.(pendingLister); ok {
		w.EachPending(func(r *protocols.Request) { late = append(late, r.Client) })
	}
	if o, ok := x.orderer.(decisionLogger); ok {
		o.Settle()
	}
	if o, ok := x.orderer.(epochEnder); ok {
		o.EndEpoch()
	}
	x.queue.reset()

	x.endEpoch()
	for _, c := range late {
		x.reconfig.Late(c)
	}
}

// endEpoch passes the current state to Changes.Ended, with the blocks that readers may still need.
func (x *notary) endEpoch() {
	x.epochEnded = true
	last := *x.exec
	if x.reconfig.Migrate != nil {
		if app := x.reconfig.Migrate(last.app, last.stateEpochRecord); app != nil {
			last.app = app
		}
	}
	e := last.End()
	switch r := e.Record.(type) {
	case *StateRecord:
		r.Blocks = x.blocksUpTo(e.Applied, true)
	case *StoredState:
		r.Blocks = x.blocksUpTo(e.Applied, true)
	}
	x.reconfig.Ended(e)
}

// stateRecordOf returns the log record of a state.
func stateRecordOf(c checkpoint, blocks []Block) protocols.WireMessage {
	if inside, apart := c.snapshot.Attach(); apart.state == nil || inside != nil {
		return &StateRecord{Slot: c.slot, Digest: c.digest, Blocks: blocks, Snapshot: inside, deferredSnapshot: apart}
	} else {
		return &StoredState{Slot: c.slot, Digest: c.digest, Blocks: blocks, Attachment: apart}
	}
}

func (m *StateRecord) state() *State {
	if m.deferredSnapshot.state != nil {
		return Attached(nil, m.deferredSnapshot)
	}
	return newMemoryState(m.Snapshot)
}

// HoldsState reports whether a Replica's log record contains a state.
func HoldsState(m protocols.Message) bool {
	switch m.(type) {
	case *StateRecord, *StoredState:
		return true
	}
	return false
}

// Given reports whether a log record of a Replica holds data received from peers, as opposed to the replica's own
// votes.
func Given(m protocols.Message) bool {
	_, batches := m.(*BatchesRecord)
	return batches || HoldsState(m)
}

// StateOf returns the state in a log record and its checkpoint digest, or nil if the record holds no state.
func StateOf(m protocols.Message) (*State, protocols.Digest) {
	switch m := m.(type) {
	case *StateRecord:
		return m.state(), m.Digest
	case *StoredState:
		return Attached(nil, m.Attachment), m.Digest
	}
	return nil, protocols.Digest{}
}

// lacksState reports whether this replica is still waiting for its initial state.
func (x *notary) lacksState() bool { return x.reconfig != nil && x.reconfig.Missing != nil }
