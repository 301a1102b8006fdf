// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// retainedRequests is how many requests the order log keeps for a replica that lags or has fetched its state. Quota.Cap
// is at most half of it, so that a whole Backup can be replayed from the log.
const retainedRequests = 4096

// orderLog is the application of the inner protocol. It only records the ordered requests.
//
// Invariant: its replicated state depends only on those requests, never on the service or the replica's current
// instance. So the inner protocol can restore, replay and transfer it independently.
type orderLog struct {
	onAppend func(*orderLog)
	// startsInstance reports whether op carries a valid proof for a Backup whose number exceeds the argument after.
	startsInstance func(after uint64, op []byte) (instance uint64, ok bool)
	// signatureChecks appends the signature checks of a request's operation to dst, so that the inner protocol can run
	// them before execution. While ApplyFrom runs, the field verify looks up the results of these checks. Neither field
	// affects the log's state.
	signatureChecks func(dst []protocols.SigCheck, op []byte) []protocols.SigCheck
	verify          protocols.Verify

	// hasUnreadEntries is set while the replica waits for a state transfer. The requests ordered meanwhile are not
	// pruned, because the replica will need them afterwards.
	hasUnreadEntries bool
	unreadBytes      int

	// recordsBatches makes the inner protocol's batch boundaries part of the state. An inner protocol that never calls
	// BeginBatch has batches of one request.
	recordsBatches bool
	batchStart     uint64 // position of the first request of the current batch, or 0
	// rolledBack is a stack with logEntry.continuesBatch of the entries that were rolled back. The inner protocol rolls
	// back only to take a snapshot, and then applies the same requests again, without calling BeginBatch.
	rolledBack []bool

	// limitsBundles enables the limits in bundle_limits.go. hasBundles is set once an entry has had a bundleSize.
	limitsBundles, hasBundles bool

	version         uint64
	releasedVersion uint64
	baseState       logState // the state before entries[0]
	// entries holds the most recent requests. The position of the last entry equals the log's version.
	entries []logEntry
}

// logState is the state of the order log at one position: the hash chain over all requests, the latest Backup that has
// started, and the position of the request that started it.
type logState struct {
	hashChain               protocols.Digest
	instance, startPosition uint64
}

type logEntry struct {
	client         protocols.NodeID
	op             []byte
	continuesBatch bool // ordered in one batch with the preceding entry
	logState            // the state after this entry
	bundleSize     int  // length of the result of orderLog.BundleIn
}

var (
	_ protocols.Application = (*orderLog)(nil)
	_ protocols.Attributed  = (*orderLog)(nil)
	_ smr.Hasty             = (*orderLog)(nil)
)

// ActsAtOnce implements smr.Hasty, because ApplyFrom delivers each request to the outer replica immediately.
func (*orderLog) ActsAtOnce() {}

func (o *orderLog) lastState() logState {
	if len(o.entries) == 0 {
		return o.baseState
	}
	return o.entries[len(o.entries)-1].logState
}

// BeginBatch is called by smr.Replica before it executes a batch.
func (o *orderLog) BeginBatch() {
	if o.recordsBatches {
		o.batchStart = o.version + 1
	}
}

// ApplyFrom implements protocols.Attributed. The result is empty, because the outer replica sends the reply.
func (o *orderLog) ApplyFrom(client protocols.NodeID, op []byte, verify protocols.Verify) []byte {
	o.version++
	p := o.lastState()
	continuesBatch := o.batchStart > 0 && o.version > o.batchStart
	if n := len(o.rolledBack); n > 0 {
		continuesBatch, o.rolledBack = o.rolledBack[n-1], o.rolledBack[:n-1]
	}
	p.hashChain = extendHashChain(p.hashChain, client, sha256.Sum256(op), continuesBatch)
	if i, ok := o.startsInstance(p.instance, op); ok {
		p.instance, p.startPosition = i, o.version
	}
	o.add(logEntry{client: client, op: op, continuesBatch: continuesBatch, logState: p})
	o.verify, o.unreadBytes = verify, o.unreadBytes+o.entryAt(o.version).size()
	o.onAppend(o)
	o.verify = nil
	return nil
}

func (o *orderLog) add(a logEntry) {
	a.bundleSize = len(o.BundleIn(a.op))
	o.entries, o.hasBundles = append(o.entries, a), o.hasBundles || a.bundleSize > 0
}

func extendHashChain(chain protocols.Digest, client protocols.NodeID, op [32]byte, sameBatch bool) protocols.Digest {
	b := make([]byte, 0, 2*protocols.DigestSize+5)
	b = append(binary.BigEndian.AppendUint32(append(b, chain[:]...), uint32(client)), op[:]...)
	if sameBatch {
		b = append(b, 1)
	}
	return sha256.Sum256(b)
}

// entryAt returns the entry at a position, or nil if the log does not hold it.
func (o *orderLog) entryAt(number uint64) *logEntry {
	if first := o.version - uint64(len(o.entries)); number > first && number <= o.version {
		return &o.entries[number-first-1]
	}
	return nil
}

// Apply implements protocols.Application. Executors call ApplyFrom instead.
func (o *orderLog) Apply(op []byte, verify protocols.Verify) []byte {
	return o.ApplyFrom(protocols.Nobody, op, verify)
}

// Checks implements protocols.Application.
func (o *orderLog) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if o.signatureChecks == nil {
		return dst
	}
	return o.signatureChecks(dst, op)
}

// Query implements protocols.Application.
func (o *orderLog) Query([]byte) []byte { return nil }

// Version implements protocols.Application.
func (o *orderLog) Version() uint64 { return o.version }

// Rollback implements protocols.Application.
func (o *orderLog) Rollback(v uint64) error {
	if v > o.version || v < o.releasedVersion {
		return fmt.Errorf("rollback to %d: the valid range is %d to %d", v, o.releasedVersion, o.version)
	}
	for p := o.version; p > v && o.recordsBatches; p-- {
		o.rolledBack = append(o.rolledBack, o.entryAt(p).continuesBatch)
	}
	o.entries = o.entries[:len(o.entries)-int(o.version-v)]
	o.version = v
	return nil
}

// Release implements protocols.Application.
func (o *orderLog) Release(v uint64) {
	o.releasedVersion = max(o.releasedVersion, min(v, o.version))
	retained := o.window(o.releasedVersion, retainedBundleBytes)
	keep := int(o.version-o.releasedVersion) + retained
	if o.hasUnreadEntries && o.unreadBytes < maxUnreadBytes {
		return
	}
	o.unreadBytes = 0
	// Pruning copies the entries, so small requests are pruned in bulk.
	if extra := len(o.entries) - keep; extra >= retainedRequests || extra > 0 && retained < retainedRequests {
		o.baseState = o.entries[extra-1].logState
		o.entries = append([]logEntry(nil), o.entries[extra:]...)
	}
}

// maxUnreadBytes bounds the entries kept for a replica that is fetching a state. Beyond it, the replica must fetch a
// later state.
const maxUnreadBytes = 128 << 20

func (a *logEntry) size() int { return len(a.op) + 2*logStateSize }

// prepend copies the earlier entries of the log that o replaces, if there is no gap between the two logs.
func (o *orderLog) prepend(older *orderLog) {
	if first := o.version - uint64(len(o.entries)); older.entryAt(first) != nil && older.unreadBytes < maxUnreadBytes {
		o.baseState, o.hasBundles = older.baseState, o.hasBundles || older.hasBundles
		o.entries = slices.Concat(older.entries[:len(older.entries)-int(older.version-first)], o.entries)
		for i := range o.entries {
			o.unreadBytes += o.entries[i].size()
		}
	}
}

func (p logState) append(b []byte) []byte {
	b = append(b, p.hashChain[:]...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.instance), p.startPosition)
}

// Root implements protocols.Application.
func (o *orderLog) Root() protocols.Digest { return sha256.Sum256(o.lastState().append(nil)) }

// Snapshot implements protocols.Application. It writes the retained requests and the state before them.
func (o *orderLog) Snapshot(w io.Writer) error {
	n := max(0, len(o.entries)-o.window(o.version, retainedBundleBytes))
	first := o.baseState
	if n > 0 {
		first = o.entries[n-1].logState
	}
	b := first.append(binary.BigEndian.AppendUint64(nil, o.version))
	b = binary.BigEndian.AppendUint32(b, uint32(len(o.entries)-n))
	for i := range o.entries[n:] {
		a := &o.entries[n+i]
		b = binary.BigEndian.AppendUint32(b, uint32(a.client))
		b = binary.BigEndian.AppendUint32(b, uint32(len(a.op)))
		b = append(b, a.op...)
		b = a.logState.append(b)
	}
	_, err := w.Write(b)
	return err
}

var errMalformedSnapshot = errors.New("order log snapshot is malformed")

const logStateSize = protocols.DigestSize + 16

func readLogState(b []byte) logState {
	return logState{
		protocols.Digest(b), binary.BigEndian.Uint64(b[protocols.DigestSize:]),
		binary.BigEndian.Uint64(b[protocols.DigestSize+8:]),
	}
}

// Restore implements protocols.Application. The root covers the last logState, whose hash chain covers the requests.
// Proofs are not verified again, because the replicas that vouch for the root have verified them.
func (o *orderLog) Restore(r io.Reader) error {
	var head [8 + logStateSize + 4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("order log snapshot: %w", err)
	}
	in := orderLog{
		onAppend: o.onAppend, startsInstance: o.startsInstance, signatureChecks: o.signatureChecks,
		recordsBatches: o.recordsBatches, version: binary.BigEndian.Uint64(head[:]), baseState: readLogState(head[8:]),
		limitsBundles: o.limitsBundles,
	}
	n := binary.BigEndian.Uint32(head[8+logStateSize:])
	if uint64(n) > min(in.version, retainedRequests) || in.version > 1<<62 {
		return errMalformedSnapshot
	}
	in.releasedVersion = in.version
	for range n {
		var size [8]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return fmt.Errorf("order log snapshot: %w", err)
		}
		client, length := protocols.NodeID(binary.BigEndian.Uint32(size[:])), binary.BigEndian.Uint32(size[4:])
		if length > protocols.MaxOperation {
			return errMalformedSnapshot
		}
		b := make([]byte, length+logStateSize)
		if _, err := io.ReadFull(r, b); err != nil {
			return fmt.Errorf("order log snapshot: %w", err)
		}
		a := logEntry{client: client, op: b[:length:length], logState: readLogState(b[length:])}
		// A snapshot holds the batch boundaries only in its hash chain.
		chain, op := in.lastState().hashChain, sha256.Sum256(a.op)
		a.continuesBatch = a.hashChain != extendHashChain(chain, client, op, false)
		if a.continuesBatch && a.hashChain != extendHashChain(chain, client, op, true) {
			return errMalformedSnapshot
		}
		in.add(a)
	}
	if uint64(n) < min(in.version, uint64(in.window(in.version, retainedBundleBytes))) {
		// The state root does not cover the number of entries, so that number is checked here.
		return errMalformedSnapshot
	}
	*o = in
	return nil
}
