// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// Executor applies ordered requests to the application, exactly once each, maintains the client table, and rolls both
// back together. It belongs to one lane.
//
// Undo is bounded by the caller: every request above the last Release costs one
// undo record here and whatever the application keeps.
type Executor struct {
	env              protocols.Env
	app              protocols.Application
	newApp           func() protocols.Application
	repliesPerClient int
	clients          *ClientTable
	executedCount    uint64      // number of executed requests, excluding duplicates
	blockSize        uint64      // requests per block; 0 disables blocks
	blockTree        *merklePeak // Merkle tree of the current block
	undo             []undoRecord
	undoEnabled      bool
	journal          protocols.Journal              // may be nil
	onStateChange    func(protocols.Application)    // may be nil
	onIncarnation    func(protocols.NodeID, uint32) // protocols.Config.OnIncarnation

	// prechecked holds the signature results of the request being executed. verify caches the method value verifyApp,
	// to avoid an allocation per request.
	prechecked *Prechecked
	verify     protocols.Verify

	forgers         probationTable
	snapshotSize    int // size of the last snapshot that was taken or restored
	size            sizeReport
	compaction      compaction
	legacySnapshots bool // see Changes.LegacySnapshots
	handover        handover
	previous        *PreviousEpoch // nil in the first epoch

	// assumeSignaturesValid makes verifyApp accept unverified signatures (see replay). skippedVerification is set once
	// it has accepted one.
	assumeSignaturesValid, skippedVerification bool

	// An epoch record describes a membership epoch, and is empty for the first one. stateEpochRecord is the latest such
	// record in the replicated state. runningEpochRecord describes the epoch in which this executor runs. The two
	// differ once an executed request has begun the next epoch.
	stateEpochRecord, runningEpochRecord []byte
	// checkReconfig is the hook Changes.Judge, which recognizes reconfiguration requests. It is nil without
	// reconfiguration.
	checkReconfig func(op []byte) (answer, next []byte)
	// ignoreReconfig makes reconfiguration requests execute as ordinary operations; see Heed.
	ignoreReconfig bool
}

// Heed enables or disables reconfiguration for subsequent requests; it is enabled by default. While it is disabled,
// reconfiguration requests execute as ordinary operations and start no new epoch.
func (x *Executor) Heed(may bool) { x.ignoreReconfig = !may }

// Follow makes the executor check whether a request begins another epoch.
func (x *Executor) Follow(c *Changes) {
	x.checkReconfig, x.runningEpochRecord, x.legacySnapshots = c.Judge, c.Own, c.LegacySnapshots
	x.previous = c.Previous
}

// Ended reports whether a request has begun another epoch. Nothing more may be executed in this one.
func (x *Executor) Ended() bool {
	return x.checkReconfig != nil && len(x.stateEpochRecord) > 0 &&
		!bytes.Equal(x.stateEpochRecord, x.runningEpochRecord)
}

type undoRecord struct {
	version    uint64 // application version before the request
	request    *protocols.Request
	prechecked *Prechecked // results of the request's signature checks
	blockTree  *merklePeak // Executor.blockTree before the request
	table      tableUndo   // reverts the client table
	// ignoreReconfig is the value of Executor.ignoreReconfig when the request was executed.
	ignoreReconfig bool
}

// Result is the outcome of one executed request.
type Result struct {
	Request *protocols.Request
	// Reply is the application's result; nil when the request was a duplicate
	// whose reply is no longer cached.
	Reply []byte
	// Duplicate indicates that the request had been executed before and nothing changed.
	Duplicate bool
}

// NewExecutor returns an executor over a fresh application. window is the number of replies kept per client; undo
// specifies whether Rollback will be used; block is the number of requests per block, 0 for none, which must be the
// same on all replicas and never change.
func NewExecutor(env protocols.Env, newApp func() protocols.Application, window int, undo bool, block uint64) *Executor {
	x := &Executor{
		env: env, app: newApp(), newApp: newApp, repliesPerClient: window, clients: NewClientTable(window),
		undoEnabled: undo,
		blockSize:   block,
	}
	x.verify = x.verifyApp
	return x
}

// Application returns the application, for reads.
func (x *Executor) Application() protocols.Application { return x.app }

// Executed is the number of requests executed since genesis.
func (x *Executor) Executed() uint64 { return x.executedCount }

// Block returns the digest of the block of requests that ends with the last one
// executed; end is false if none ends there. See BlockTree.
func (x *Executor) Block() (digest protocols.Digest, end bool) {
	if x.blockSize == 0 || x.executedCount == 0 || x.executedCount%x.blockSize != 0 {
		return protocols.Digest{}, false
	}
	return x.blockTree.root(x.env.Auth()), true
}

// addToBlock adds the request that is about to be executed to the Merkle tree of its block.
func (x *Executor) addToBlock(r *protocols.Request) {
	if x.blockSize == 0 {
		return
	}
	if x.executedCount%x.blockSize == 0 {
		x.blockTree = nil
	}
	auth := x.env.Auth()
	x.blockTree = x.blockTree.appendLeaf(auth, r.Known(auth))
}

// blockLenAt returns the length of the latest block at the point where index requests have been executed in total. At a
// block boundary, that is the full block size.
func (x *Executor) blockLenAt(index uint64) uint64 {
	if x.blockSize == 0 || index == 0 {
		return 0
	}
	return (index-1)%x.blockSize + 1
}

// Lookup returns the status of a request in the client table; see ClientTable.Executed.
func (x *Executor) Lookup(k protocols.RequestKey) (reply []byte, cached, done bool) {
	return x.clients.Executed(k)
}

// ExecutedAt returns the index of an executed request, 0 if it is not known.
func (x *Executor) ExecutedAt(k protocols.RequestKey) uint64 { return x.clients.ExecutedAt(k) }

// EachExecuted calls f for every request that the client table records as executed, by client and timestamp.
func (x *Executor) EachExecuted(f func(protocols.RequestKey)) { x.clients.each(f) }

// Apply executes r, unless it was executed before. known holds precomputed signature results; other signatures are
// verified during the call.
func (x *Executor) Apply(r *protocols.Request, known *Prechecked) Result {
	k := r.Key()
	if reply, _, done := x.clients.Executed(k); done {
		x.env.Emit(protocols.Event{Kind: protocols.EventDuplicate, Client: r.Client, Timestamp: r.Timestamp})
		return Result{Request: r, Reply: reply, Duplicate: true}
	}
	reply := x.execute(r, known)
	x.stateChanged()
	x.compaction.operationBytes += int64(len(r.Op))
	x.env.Emit(protocols.Event{
		Kind: protocols.EventExecuted, Index: x.executedCount, Client: r.Client, Timestamp: r.Timestamp,
		Digest: r.Known(x.env.Auth()),
	})
	return Result{Request: r, Reply: reply}
}

// resultTooLong replaces a result that exceeds protocols.MaxOperation and so fits in neither a REPLY nor a snapshot.
const resultTooLong = "edgebft: the result has more than 1048576 bytes"

// execute executes a request that is not a duplicate. It saves the results of the signature checks, so that
// re-execution verifies no signature.
func (x *Executor) execute(r *protocols.Request, known *Prechecked) []byte {
	auth := x.env.Auth()
	auth.Charge(protocols.OpApply, wrapper.PlainSize(r.Op))
	if x.undoEnabled {
		x.undo = append(x.undo, undoRecord{
			version: x.app.Version(), request: r, blockTree: x.blockTree, ignoreReconfig: x.ignoreReconfig,
		})
	}
	x.addToBlock(r)
	x.prechecked = known
	reply := x.applyOperation(r)
	if x.checkReconfig != nil && !x.ignoreReconfig {
		if answer, next := x.checkReconfig(r.Op); answer != nil {
			reply = answer
			if next != nil {
				x.stateEpochRecord = next
			}
		}
	}
	if len(reply) > protocols.MaxOperation {
		reply = []byte(resultTooLong)
	}
	x.executedCount++
	x.reportNewIncarnation(r.Key())
	table := x.clients.record(r.Key(), x.executedCount, reply)
	if x.undoEnabled {
		u := &x.undo[len(x.undo)-1]
		u.prechecked, u.table = x.prechecked, table
	} else {
		x.app.Release(x.app.Version())
	}
	x.prechecked = nil
	return reply
}

// verifyApp verifies a signature for the application, using a precomputed result if there is one.
func (x *Executor) verifyApp(c protocols.SigCheck) bool {
	if ok, found := x.prechecked.lookup(c); found {
		return ok
	}
	ok := x.assumeSignaturesValid
	x.skippedVerification = x.skippedVerification || ok
	if !ok {
		ok = x.env.Auth().VerifyApp(c)
	}
	if x.undoEnabled {
		if x.prechecked == nil {
			x.prechecked = new(Prechecked)
		}
		x.prechecked.record(c, ok)
	}
	return ok
}

// replay executes requests without replies or events, and rolls them back unless they lead to the expected digest. The
// first attempt skips signature verification, since nearly all signatures are valid and the digest authenticates the
// outcome. After a mismatch, a second attempt verifies the signatures.
func (x *Executor) replay(requests []protocols.Request, want protocols.Digest) error {
	begin := x.executedCount
	var got protocols.Digest
	for i := range requests { // charge for hashing even if a simulated request has a cached digest
		requests[i].Digest(x.env.Auth())
	}
	defer func() { x.assumeSignaturesValid = false }()
	for x.assumeSignaturesValid, x.skippedVerification = true, false; ; x.assumeSignaturesValid = false {
		for i := range requests {
			if _, _, done := x.clients.Executed(requests[i].Key()); !done && !x.Ended() {
				x.execute(&requests[i], nil)
			}
		}
		if got, _ = x.Digest(); got == want {
			x.stateChanged()
			return nil
		}
		if err := x.rewind(begin); err != nil {
			return err
		}
		if !x.assumeSignaturesValid || !x.skippedVerification {
			return fmt.Errorf("batches: execution gives digest %v, want %v", got, want)
		}
	}
}

// canRewindTo reports whether the undo log can restore the state at index.
func (x *Executor) canRewindTo(index uint64) bool {
	return index <= x.executedCount && x.executedCount-index <= uint64(len(x.undo))
}

// Rollback undoes all requests above index.
func (x *Executor) Rollback(index uint64) error {
	if err := x.rewind(index); err != nil {
		return err
	}
	x.stateChanged()
	if index < x.compaction.endIndex {
		x.compaction.cancel()
	}
	if index < x.handover.endIndex {
		x.CancelEnd()
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventRolledBack, Index: index})
	return nil
}

func (x *Executor) rewind(index uint64) error {
	if !x.canRewindTo(index) {
		return fmt.Errorf("rollback to %d: executed %d, only the last %d can be rolled back", index, x.executedCount,
			len(x.undo))
	}
	n := len(x.undo) - int(x.executedCount-index)
	if n == len(x.undo) {
		return nil
	}
	if err := x.app.Rollback(x.undo[n].version); err != nil { // this can fail, so it precedes all other changes
		return fmt.Errorf("rollback to %d: %w", index, err)
	}
	for i := len(x.undo) - 1; i >= n; i-- {
		x.clients.undo(x.undo[i].table)
	}
	x.blockTree, x.executedCount = x.undo[n].blockTree, index
	if x.Ended() {
		// Only the last executed request can have ended the epoch. That request has been undone, so the epoch reopens.
		x.stateEpochRecord = x.runningEpochRecord
	}
	clear(x.undo[n:])
	x.undo = x.undo[:n]
	return nil
}

// Release declares that nothing at or below index will be rolled back.
func (x *Executor) Release(index uint64) {
	keep := x.executedCount - min(index, x.executedCount)
	if keep >= uint64(len(x.undo)) {
		return
	}
	x.extend(&x.compaction, index)
	x.extendHandover(index)
	cut := uint64(len(x.undo)) - keep
	n := copy(x.undo, x.undo[cut:])
	clear(x.undo[n:])
	x.undo = x.undo[:n]
	v := x.app.Version()
	if len(x.undo) > 0 {
		v = x.undo[0].version
	}
	x.app.Release(v)
}

// root returns the application's root, and charges its hashing.
func (x *Executor) root() protocols.Digest {
	wrapper.ChargeRoot(x.app, x.env.Auth())
	return x.app.Root()
}

// Digest is the checkpoint digest of the current state: application root, client table, number of executed requests and
// block digest. root is the application root.
func (x *Executor) Digest() (digest, root protocols.Digest) {
	root = x.root()
	x.reportSize()
	b := make([]byte, 0, 256)
	b = append(b, "edgebft/checkpoint/v4"...)
	b = append(b, root[:]...)
	b = binary.BigEndian.AppendUint64(b, x.executedCount)
	b = binary.BigEndian.AppendUint64(b, x.app.Version())
	block := x.blockTree.root(x.env.Auth())
	b = append(b, block[:]...)
	clients := x.clients.Digest(x.env.Auth())
	b = append(b, clients[:]...)
	if len(x.stateEpochRecord) > 0 {
		epoch := x.env.Auth().Digest(x.stateEpochRecord)
		b = append(b, epoch[:]...)
	}
	return x.env.Auth().Digest(b), root
}
