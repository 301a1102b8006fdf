// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Executor applies ordered requests to the application, exactly once each, maintains the client table, and rolls both
// back together. It belongs to one lane.
//
// Undo is bounded by the caller: every request above the last Release costs one
// undo record here and whatever the application keeps.
type Executor struct {
	env     protocols.Env
	app     protocols.Application
	newApp  func() protocols.Application
	window  int
	clients *ClientTable
	ordered uint64 // requests executed, duplicates not counted: the index in the total order
	every   uint64 // requests per block; 0 is none
	block   *peak  // of the requests of the present block so far
	undo    []undoRecord
	undoOn  bool

	// known belongs to the request that is being executed; verify is the method of that name,
	// as a value that is made once.
	known  *Prechecked
	verify protocols.Verify

	forgers      forgers
	snapshotSize int // of the last snapshot

	// trusts takes signatures for good that nobody has checked: see replay. trusted says that it has.
	trusts, trusted bool

	// The epoch of members that the state belongs to: the record that began it, empty in the first one. It is a part of the state. Once a request has begun
	// another epoch it differs from own, the record of the epoch in which this executor executes.
	epoch, own []byte
	judge      func(op []byte) (answer, next []byte) // nil: see Changes
	deaf       bool                                  // see Heed
}

// Heed sets whether subsequent requests may start a new epoch, which they may by default. If not, they execute as
// ordinary operations.
func (x *Executor) Heed(may bool) { x.deaf = !may }

// Follow makes the executor check whether a request begins another epoch.
func (x *Executor) Follow(c *Changes) { x.judge, x.own = c.Judge, c.Own }

// Ended reports whether a request has begun another epoch. Nothing more may be executed in this one.
func (x *Executor) Ended() bool {
	return x.judge != nil && len(x.epoch) > 0 && !bytes.Equal(x.epoch, x.own)
}

type undoRecord struct {
	version uint64 // application version before the request
	request *protocols.Request
	known   *Prechecked // its signature checks and their answers
	block   *peak       // that of the executor before it
	table   recorded    // how to take it back from the client table
	deaf    bool        // that of the executor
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
	x := &Executor{env: env, app: newApp(), newApp: newApp, window: window, clients: NewClientTable(window), undoOn: undo, every: block}
	x.verify = x.verifyApp
	return x
}

// Application returns the application, for reads.
func (x *Executor) Application() protocols.Application { return x.app }

// Executed is the number of requests executed since genesis.
func (x *Executor) Executed() uint64 { return x.ordered }

// Block returns the digest of the block of requests that ends with the last one
// executed; end is false if none ends there. See BlockTree.
func (x *Executor) Block() (digest protocols.Digest, end bool) {
	if x.every == 0 || x.ordered == 0 || x.ordered%x.every != 0 {
		return protocols.Digest{}, false
	}
	return x.block.root(x.env.Auth()), true
}

// absorb makes the request to be executed next part of its block.
func (x *Executor) absorb(r *protocols.Request) {
	if x.every == 0 {
		return
	}
	if x.ordered%x.every == 0 {
		x.block = nil
	}
	auth := x.env.Auth()
	x.block = x.block.grow(auth, r.Known(auth))
}

// inBlock is how many requests the present block has, at index.
func (x *Executor) inBlock(index uint64) uint64 {
	if x.every == 0 || index == 0 {
		return 0
	}
	return (index-1)%x.every + 1
}

// Lookup answers from the client table.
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
	reply := x.do(r, known)
	x.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: x.ordered, Client: r.Client, Timestamp: r.Timestamp, Digest: r.Known(x.env.Auth())})
	return Result{Request: r, Reply: reply}
}

// tooLong takes the place of a result that exceeds protocols.MaxOperation, which no
// REPLY and no snapshot could carry.
const tooLong = "edgebft: the result has more than 1048576 bytes"

// do executes a fresh request. It remembers the answers to its signature checks, so
// that executing it again costs none.
func (x *Executor) do(r *protocols.Request, known *Prechecked) []byte {
	auth := x.env.Auth()
	auth.Charge(protocols.OpApply, len(r.Op))
	if x.undoOn {
		x.undo = append(x.undo, undoRecord{version: x.app.Version(), request: r, block: x.block, deaf: x.deaf})
	}
	x.absorb(r)
	x.known = known
	var reply []byte
	if app, ok := x.app.(protocols.Attributed); ok {
		reply = app.ApplyFrom(r.Client, r.Op, x.verify)
	} else {
		reply = x.app.Apply(r.Op, x.verify)
	}
	if x.judge != nil && !x.deaf {
		if answer, next := x.judge(r.Op); answer != nil {
			if reply = answer; next != nil {
				x.epoch = next
			}
		}
	}
	if len(reply) > protocols.MaxOperation {
		reply = []byte(tooLong)
	}
	x.ordered++
	table := x.clients.record(r.Key(), x.ordered, reply)
	if x.undoOn {
		u := &x.undo[len(x.undo)-1]
		u.known, u.table = x.known, table
	} else {
		x.app.Release(x.app.Version())
	}
	x.known = nil
	return reply
}

// verifyApp answers the application's questions about signatures.
func (x *Executor) verifyApp(c protocols.SigCheck) bool {
	if ok, found := x.known.lookup(c); found {
		return ok
	}
	ok := x.trusts
	if x.trusted = x.trusted || ok; !ok {
		ok = x.env.Auth().VerifyApp(c)
	}
	if x.undoOn {
		if x.known == nil {
			x.known = new(Prechecked)
		}
		x.known.learn(c, ok)
	}
	return ok
}

// replay executes requests that lead to a state with this digest, without a trace for clients and observers. Otherwise it takes them back. The digest proves
// the answers to signature checks, too, so all are taken for good first, which nearly all are.
func (x *Executor) replay(requests []protocols.Request, want protocols.Digest) error {
	begin := x.ordered
	var got protocols.Digest
	for i := range requests { // a simulated request may bring its digest along, and must cost as much as a decoded one
		requests[i].Digest(x.env.Auth())
	}
	defer func() { x.trusts = false }()
	for x.trusts, x.trusted = true, false; ; x.trusts = false {
		for i := range requests {
			if _, _, done := x.clients.Executed(requests[i].Key()); !done && !x.Ended() {
				x.do(&requests[i], nil)
			}
		}
		if got, _ = x.Digest(); got == want {
			return nil
		}
		if err := x.rewind(begin); err != nil {
			return err
		}
		if !x.trusts || !x.trusted {
			return fmt.Errorf("batches: execution gives digest %v, want %v", got, want)
		}
	}
}

// reaches reports whether the state at index can still be made.
func (x *Executor) reaches(index uint64) bool {
	return index <= x.ordered && x.ordered-index <= uint64(len(x.undo))
}

// Rollback undoes all requests above index.
func (x *Executor) Rollback(index uint64) error {
	if err := x.rewind(index); err != nil {
		return err
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventRolledBack, Index: index})
	return nil
}

func (x *Executor) rewind(index uint64) error {
	if !x.reaches(index) {
		return fmt.Errorf("rollback to %d: executed %d, only the last %d can be rolled back", index, x.ordered, len(x.undo))
	}
	n := len(x.undo) - int(x.ordered-index)
	if n == len(x.undo) {
		return nil
	}
	if err := x.app.Rollback(x.undo[n].version); err != nil { // first: it may refuse
		return fmt.Errorf("rollback to %d: %w", index, err)
	}
	for i := len(x.undo) - 1; i >= n; i-- {
		x.clients.undo(x.undo[i].table)
	}
	x.block, x.ordered = x.undo[n].block, index
	if x.Ended() { // by the last one
		x.epoch = x.own
	}
	clear(x.undo[n:])
	x.undo = x.undo[:n]
	return nil
}

// Release declares that nothing at or below index will be rolled back.
func (x *Executor) Release(index uint64) {
	keep := x.ordered - min(index, x.ordered)
	if keep >= uint64(len(x.undo)) {
		return
	}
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

// Digest is the checkpoint digest of the current state: application root, client table, number of executed requests and
// block digest. root is the application root.
func (x *Executor) Digest() (digest, root protocols.Digest) {
	root = x.app.Root()
	b := make([]byte, 0, 256)
	b = append(b, "edgebft/checkpoint/v4"...)
	b = append(b, root[:]...)
	b = binary.BigEndian.AppendUint64(b, x.ordered)
	b = binary.BigEndian.AppendUint64(b, x.app.Version())
	block := x.block.root(x.env.Auth())
	b = append(b, block[:]...)
	clients := x.clients.Digest(x.env.Auth())
	b = append(b, clients[:]...)
	if len(x.epoch) > 0 {
		epoch := x.env.Auth().Digest(x.epoch)
		b = append(b, epoch[:]...)
	}
	return x.env.Auth().Digest(b), root
}

// Snapshot returns the current state as bytes; equal states give equal bytes.
func (x *Executor) Snapshot() ([]byte, error) {
	s, err := x.snapshot(nil)
	return s.bytes(), err
}

// snapshot writes the present state, to memory or to the host of an Env: see State.
func (x *Executor) snapshot(place protocols.Env) (*State, error) {
	s := &State{env: place, expected: x.snapshotSize + x.snapshotSize/4}
	head := binary.BigEndian.AppendUint64([]byte(snapshotMagic), x.ordered)
	head = append(binary.BigEndian.AppendUint32(head, uint32(len(x.epoch))), x.epoch...)
	_, err := s.Write(x.clients.AppendTo(x.block.appendPeaks(head)))
	if err == nil && place != nil {
		err = x.app.Snapshot(deferringWriter{s})
	} else if err == nil {
		err = x.app.Snapshot(s)
	}
	if err != nil {
		s.Release()
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	x.snapshotSize = int(s.Size())
	x.env.Auth().Charge(protocols.OpSnapshot, x.snapshotSize)
	return s, nil
}

// SnapshotAt returns the state at an earlier index that was not released. It rolls back the later requests and executes
// them again, without replies or events.
func (x *Executor) SnapshotAt(index uint64) ([]byte, error) {
	s, err := x.SnapshotTo(nil, index)
	return s.bytes(), err
}

// SnapshotTo returns the state at an index that was not released, as SnapshotAt does. A large state is stored by the
// host of place; if place is nil, it stays in memory.
func (x *Executor) SnapshotTo(place protocols.Env, index uint64) (s *State, err error) {
	if err := x.visit(index, func() { s, err = x.snapshot(place) }); err != nil {
		return nil, err
	}
	return s, err
}

// visit rolls back to index, calls read, and executes the later requests again, without replies or events.
func (x *Executor) visit(index uint64, read func()) error {
	if !x.reaches(index) {
		return fmt.Errorf("snapshot at %d: executed %d, only the last %d can be rolled back", index, x.ordered, len(x.undo))
	}
	again := slices.Clone(x.undo[uint64(len(x.undo))-(x.ordered-index):])
	if err := x.rewind(index); err != nil {
		return err
	}
	read()
	deaf := x.deaf
	for _, u := range again {
		x.deaf = u.deaf
		x.do(u.request, u.known)
	}
	x.deaf = deaf
	return nil
}

// snapshotMagic begins every snapshot; its last character counts the formats. The former format did not
// name the epoch of members that the state belongs to. It was the first one, which an empty field stands for now.
const (
	snapshotMagic       = "edgebft5"
	formerSnapshotMagic = "edgebft4"
)

// Restore replaces the state by a snapshot if that is well formed and has this checkpoint digest; otherwise it leaves
// the state unchanged and returns an error.
func (x *Executor) Restore(snapshot []byte, want protocols.Digest) error {
	return x.RestoreFrom(inMemory(snapshot), want)
}

// RestoreFrom is Restore for a state that may be in the host's storage. The caller retains ownership.
func (x *Executor) RestoreFrom(s *State, want protocols.Digest) error {
	return x.restoreVerified(s, func(fresh *Executor) error {
		if got, _ := fresh.Digest(); got != want {
			return fmt.Errorf("snapshot: digest %v, want %v", got, want)
		}
		return nil
	})
}

// restoreVerified replaces the state by a snapshot, unless verify rejects the decoded snapshot.
func (x *Executor) restoreVerified(s *State, verify func(fresh *Executor) error) error {
	if s == nil {
		return errors.New("snapshot: missing")
	}
	x.env.Auth().Charge(protocols.OpSnapshot, int(s.Size()))
	r := s.reader()
	var head [len(snapshotMagic) + 8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return errors.New("snapshot: unknown format")
	}
	var epoch []byte
	switch string(head[:len(snapshotMagic)]) {
	case formerSnapshotMagic:
	case snapshotMagic:
		var size [4]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return errors.New("snapshot: truncated in the epoch record")
		}
		n := binary.BigEndian.Uint32(size[:])
		if n > protocols.MaxOperation {
			return fmt.Errorf("snapshot: an epoch record of %d bytes exceeds the size limit", n)
		}
		epoch = make([]byte, n)
		if _, err := io.ReadFull(r, epoch); err != nil {
			return errors.New("snapshot: truncated in the epoch record")
		}
	default:
		return errors.New("snapshot: unknown format")
	}
	ordered := binary.BigEndian.Uint64(head[len(snapshotMagic):])
	leaves := x.inBlock(ordered)
	peaks := make([]byte, bits.OnesCount64(leaves)*protocols.DigestSize)
	if _, err := io.ReadFull(r, peaks); err != nil {
		return errors.New("snapshot: truncated in the block")
	}
	clients, err := readClientTable(r, x.window)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	app := x.newApp()
	if err := app.Restore(r); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	if r.Len() != 0 {
		return fmt.Errorf("snapshot: %d bytes after the state", r.Len())
	}
	fresh := Executor{
		env: x.env, app: app, newApp: x.newApp, window: x.window, clients: clients, undoOn: x.undoOn, every: x.every,
		ordered: ordered, block: readPeaks(leaves, peaks), judge: x.judge, own: x.own, epoch: epoch,
	}
	if err := verify(&fresh); err != nil {
		return err
	}
	fresh.verify = x.verify // of x, which stays where it is
	*x = fresh
	return nil
}
