// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"math/bits"

	"github.com/edgebft/edgebft/protocols"
)

// Changes holds the hooks for reconfiguration (package epoch). An ordered request can end a replica's epoch; the next
// epoch's replicas, on this and other nodes, resume from the resulting state. Requests ordered after it are neither
// executed nor answered.
type Changes struct {
	// Epoch is the number of the current epoch. Own is the record that describes this epoch; it is empty for the first
	// epoch.
	Epoch uint64
	Own   []byte
	// Version is the cluster version of this epoch, which all its members support.
	Version uint32
	// Applied is the number of requests executed before this epoch.
	Applied uint64
	// Judge returns the reply to op if op is a reconfiguration operation, and nil otherwise. The reply must depend only
	// on op. If op starts a new epoch, next is the record that describes that epoch. The application also receives
	// reconfiguration operations, and treats them as unknown.
	Judge func(op []byte) (answer, next []byte)
	// Ended is called when the epoch ends, even during log replay. The call then comes from within Start, or later if
	// the replay has to wait for signature checks.
	Ended func(End)
	// EndSigned is true if an earlier incarnation signed the end of this epoch.
	EndSigned bool
	// HasFollowers is true if the epoch's membership includes block readers. The certificate of the epoch's first block
	// then covers the whole state. All replicas must use the same value.
	HasFollowers bool
	// LegacyBatchDigest is true if this epoch must use the batch digest of releases up to 0.2.
	LegacyBatchDigest bool
	// LegacySnapshots is true if releases up to 0.3 must be able to read the log. The replica then waits for each
	// snapshot that replaces its log.
	LegacySnapshots bool
	// Migrate, if set, returns the application with which the next epoch begins, given that epoch's record. It returns
	// nil to keep the current application. It must be deterministic and leave app unchanged.
	Migrate func(app protocols.Application, next []byte) protocols.Application
	// NextBlock, if set, returns the block length in the epoch of the record next.
	NextBlock func(next []byte) uint64
	// Late is called for clients whose requests will not be answered in this epoch.
	Late func(protocols.NodeID)
	// Recovered reports that the replica may vote, even if it never lost its disk. Only replicas that run on several
	// lanes (event loops) call it; the others emit events instead.
	Recovered func()
	// Missing is set if the replica must fetch the epoch's initial state from peers, because that state is not the
	// genesis state and is not in the log. The replica orders requests meanwhile, but executes none. Missing is reset
	// to nil once that state or a later one has arrived.
	Missing *Missing
	// Previous is nil in the first epoch.
	Previous *PreviousEpoch
}

// Missing describes an epoch's initial state that a replica must fetch: its digest, and the replicas that may have it.
type Missing struct {
	State   protocols.Digest
	Holders []int
}

// End is the state with which a Replica ended.
type End struct {
	// Applied is the number of executed requests, including the one that ended the epoch. Digest is the checkpoint
	// digest after that request.
	Applied uint64
	Digest  protocols.Digest
	// Record is the first log record of the next epoch: the state at slot 0. It is nil if the state could not be
	// written.
	Record protocols.WireMessage
	// Next is the record of the next epoch.
	Next []byte

	exec     *Executor // holds a large state for takeOver; nil if the next epoch restores Record
	extended bool      // Record holds an extended snapshot
}

// End returns the initial state of the next epoch.
func (x *Executor) End() End { return x.endOf(x) }

// endOf is End for x, a copy of the running executor that may have been converted for the next epoch.
func (x *Executor) endOf(running *Executor) End {
	e := End{Applied: x.executedCount, Next: x.stateEpochRecord}
	var root protocols.Digest
	e.Digest, root = x.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: e.Applied, Digest: root, Root: true})
	if s := running.finishHandover(e.Digest); s != nil {
		e.Record, e.extended = stateRecordOf(checkpoint{digest: e.Digest, snapshot: s}, nil), true
		x.snapshotSize = running.snapshotSize
	} else if s, err := x.snapshot(x.env); err != nil {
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
	x.transfer.setServedSnapshot(0, protocols.Digest{}, nil)
	x.transfer.servedSnapshots.dropPreviousSnapshot()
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

// decisionLogger is an Orderer that logs its decisions only when Settle is called. After a restart, it normally
// recovers decisions from its peers. That is impossible for the decision that ends an epoch, which must therefore be
// logged.
type decisionLogger interface{ Settle() }

// epochEnder is an Orderer that keeps deciding empty slots after its epoch has ended. That progress could let a replica
// that lost its disk resume voting in the old epoch. EndEpoch notifies the orderer, so that it can prevent this.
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
	x.completeCertificates()
	last, migrated := *x.exec, false
	if x.reconfig.Migrate != nil {
		if app := x.reconfig.Migrate(last.app, last.stateEpochRecord); app != nil {
			last.app, migrated = app, true
			x.exec.CancelEnd()
		}
	}
	var blocks []Block
	if next := x.reconfig.NextBlock; next != nil && next(last.stateEpochRecord) != x.opt.Block {
		last.resizeBlocks(StateBlock(next(last.stateEpochRecord), x.speculative))
	} else {
		blocks = x.blocksUpTo(last.executedCount, true)
	}
	x.blocksForNextEpoch = blocks
	e := last.endOf(x.exec)
	switch r := e.Record.(type) {
	case *StateRecord:
		r.Blocks = blocks
	case *StoredState:
		r.Blocks = blocks
		if !migrated { // a migrated application does not come from the next epoch's constructor
			e.exec = &last
		}
	}
	x.reconfig.Ended(e)
}

// passOnCertificate adds a certificate that formed after the end of the epoch to End.Record, which is logged only when
// the next epoch begins. Too few members of that epoch may have executed the block to certify it again.
func (x *notary) passOnCertificate(c *Certificate) {
	for i := range x.blocksForNextEpoch {
		if b := &x.blocksForNextEpoch[i]; b.Certificate.Applied == c.Applied {
			b.Certificate = *c
		}
	}
}

// stateRecordOf returns the log record of a state.
func stateRecordOf(c checkpoint, blocks []Block) protocols.WireMessage {
	if inside, apart := c.snapshot.Attach(); apart.state == nil || inside != nil {
		return &StateRecord{Slot: c.slot, Digest: c.digest, Blocks: blocks, Snapshot: inside, deferredSnapshot: apart}
	} else {
		return &StoredState{Slot: c.slot, Digest: c.digest, Blocks: blocks, Attachment: apart}
	}
}

// HoldsSmallState marks the record as a snapshot, for a simulator's statistics.
func (*StateRecord) HoldsSmallState() {}

func (m *StateRecord) state() *State {
	if m.deferredSnapshot.state != nil {
		return Attached(nil, m.deferredSnapshot)
	}
	s := newMemoryState(m.Snapshot)
	s.logged = true
	return s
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

// resizeBlocks converts the state to another block length. The requests that have already been executed in the current
// block are unknown, so its tree begins with zero digests. No reader can verify that block; readers begin with the
// certified state at its end.
func (x *Executor) resizeBlocks(size uint64) {
	x.blockSize = size
	leaves := x.blockLenAt(x.executedCount)
	x.blockTree = readPeaks(leaves, make([]byte, bits.OnesCount64(leaves)*protocols.DigestSize))
}
