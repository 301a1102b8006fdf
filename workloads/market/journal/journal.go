// SPDX-License-Identifier: Apache-2.0

// Package journal lets followers replicate a marketplace whose protocol produces no certificates.
//
// A [Ledger] is a marketplace that retains its recent operations. A follower's queries are ordered like any other
// operation, so their replies are as trustworthy as any other result:
//
//   - [After] requests the operations after a version, and the resulting root.
//   - [Piece] requests a snapshot chunk, for followers that are behind the retained operations.
//
// Queries are part of the protocol's history, but not the marketplace's: they do not advance the marketplace's version,
// and a follower does not execute them.
//
// A snapshot is taken when a follower requests the first chunk and there is no snapshot from which the retained
// operations continue. The snapshot is dropped after [Patience] operations without a chunk request. While the snapshot
// exists, each replica holds the state twice.
package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/internal/contract/undo"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// magic is the prefix of a query, and of the journal's part of a snapshot.
const magic = "BFTMKT/log/v1"

const (
	// Kept is the maximum number of retained operations, and maxRetainedBytes their maximum total size. All retained
	// operations fit into one reply.
	Kept             = 4096
	maxRetainedBytes = protocols.MaxOperation * 3 / 4
	// maxChunkBytes is the maximum size of a snapshot chunk in a reply.
	maxChunkBytes = protocols.MaxOperation / 2
	// Patience is the number of operations without a chunk request after which a snapshot is dropped.
	Patience = Kept
)

// Ledger is a marketplace with a journal.
type Ledger struct {
	*market.State
	log         undo.Around[undoRecord]
	ops         []record
	baseVersion uint64 // version of the marketplace before ops[0]
	// visibleBaseVersion is the version just before the oldest operation that queries can return. Older operations are
	// retained only for rollback.
	visibleBaseVersion uint64
	visibleBytes       int // size of the operations that queries can return
	totalBytes         int // size of all ops
	historyDigest      protocols.Digest
	servedSnapshot     *stateCopy // the snapshot served to followers, or nil
}

// record holds an operation and the digest of all earlier operations.
type record struct {
	op             []byte
	previousDigest protocols.Digest
}

// stateCopy is an immutable snapshot of the marketplace at one version.
type stateCopy struct {
	version, lastRequestVersion uint64 // the marketplace's version, and the Ledger's version at the last chunk request
	root, dataHash              protocols.Digest
	data                        []byte
}

// undoRecord holds the journal state needed to roll back one operation.
type undoRecord struct {
	visibleBaseVersion uint64
	visibleBytes       int
	servedSnapshot     *stateCopy
}

// New returns a marketplace at genesis with an empty journal.
func New(s *market.State) *Ledger { return &Ledger{State: s} }

// Apply implements protocols.Application.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) []byte {
	version, back := l.State.Version(), undoRecord{l.visibleBaseVersion, l.visibleBytes, l.servedSnapshot}
	defer func() { l.log.Apply(version, back) }()
	if l.servedSnapshot != nil && l.log.Version()-l.servedSnapshot.lastRequestVersion > Patience {
		l.servedSnapshot = nil
	}
	if q, isQuery := bytes.CutPrefix(op, []byte(magic)); isQuery {
		return l.answer(q)
	}
	entry := entryOf(l.DueCommittee(), op)
	l.ops = append(l.ops, record{entry, l.historyDigest})
	l.historyDigest = extendDigest(l.historyDigest, entry)
	l.totalBytes += len(entry)
	for l.visibleBytes += len(entry); l.visibleBytes > maxRetainedBytes ||
		version+1-l.visibleBaseVersion > Kept; l.visibleBaseVersion++ {
		l.visibleBytes -= len(l.ops[l.visibleBaseVersion-l.baseVersion].op)
	}
	return l.State.Apply(op, verify)
}

// entryOf returns the journal entry for an operation. If a committee takes effect with the operation, the entry is
// magic, the committee, and then the operation. This is unambiguous, because an operation that begins with magic is a
// query and never reaches the marketplace.
func entryOf(c *market.Committee, op []byte) []byte {
	if c == nil {
		return bytes.Clone(op)
	}
	return append(c.Append([]byte(magic)), op...)
}

// Split decodes an entry of Answer.Operations. It returns the committee to set on the marketplace before applying the
// operation, or nil, and the operation itself.
func Split(entry []byte) (c *market.Committee, op []byte, err error) {
	if rest, hasCommittee := bytes.CutPrefix(entry, []byte(magic)); hasCommittee {
		return market.CutCommittee(rest)
	}
	return nil, entry, nil
}

func extendDigest(sum protocols.Digest, op []byte) protocols.Digest {
	return sha256.Sum256(append(sum[:], op...))
}

// Version implements protocols.Application. Unlike the marketplace's version, it also counts journal queries.
func (l *Ledger) Version() uint64 { return l.log.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.log.Rollback(v, l.State, func(s undoRecord) {
		l.visibleBaseVersion, l.visibleBytes, l.servedSnapshot = s.visibleBaseVersion, s.visibleBytes, s.servedSnapshot
	}); err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	if n := l.State.Version() - l.baseVersion; n < uint64(len(l.ops)) {
		l.historyDigest = l.ops[n].previousDigest
		l.totalBytes -= totalOpBytes(l.ops[n:])
		clear(l.ops[n:])
		l.ops = l.ops[:n]
	}
	return nil
}

// Release implements protocols.Application. Operations that are no longer needed are dropped in bulk, not on every
// call.
func (l *Ledger) Release(v uint64) {
	low := l.visibleBaseVersion
	if v < l.log.Version() {
		s, ok := l.log.Next(v)
		if !ok {
			return // this version was already released
		}
		low = s.visibleBaseVersion
	}
	l.log.Release(v, l.State)
	if n := int(low - l.baseVersion); n >= Kept ||
		n > 0 && (n == len(l.ops) || l.totalBytes-l.visibleBytes > maxRetainedBytes) {
		l.totalBytes -= totalOpBytes(l.ops[:n])
		rest := copy(l.ops, l.ops[n:])
		clear(l.ops[rest:])
		l.ops, l.baseVersion = l.ops[:rest], low
	}
}

func totalOpBytes(ops []record) (n int) {
	for i := range ops {
		n += len(ops[i].op)
	}
	return n
}

// visibleOps returns the operations that queries can return.
func (l *Ledger) visibleOps() []record { return l.ops[l.visibleBaseVersion-l.baseVersion:] }

// Root implements protocols.Application. The result covers both the marketplace and the journal. Replies to queries
// carry only the marketplace's root.
func (l *Ledger) Root() protocols.Digest {
	b := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	b = binary.BigEndian.AppendUint64(b, l.visibleBaseVersion)
	b = append(b, l.historyDigest[:]...)
	if c := l.servedSnapshot; c != nil {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, c.version), c.lastRequestVersion)
		b = append(append(b, c.root[:]...), c.dataHash[:]...)
	}
	marketRoot := l.State.Root()
	return sha256.Sum256(append(b, marketRoot[:]...))
}

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	seen := l.visibleOps()
	first := l.historyDigest
	if len(seen) > 0 {
		first = seen[0].previousDigest
	}
	b := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	b = binary.BigEndian.AppendUint64(b, l.visibleBaseVersion)
	b = append(b, first[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(seen)))
	for i := range seen {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(seen[i].op))), seen[i].op...)
	}
	var data []byte
	if c := l.servedSnapshot; c == nil {
		b = append(b, 0)
	} else {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(append(b, 1), c.version), c.lastRequestVersion)
		b = binary.BigEndian.AppendUint64(append(b, c.root[:]...), uint64(len(c.data)))
		data = c.data
	}
	if _, err := w.Write(b); err != nil {
		return err
	}
	if len(data) > 0 {
		if err := view.Write(w, int64(len(data)), view.Bytes(data)); err != nil {
			return err
		}
	}
	return l.State.Snapshot(w)
}

var errMalformed = errors.New("journal: the snapshot has no journal, or a corrupt one")

// Restore implements protocols.Application.
func (l *Ledger) Restore(r io.Reader) error {
	in := snapshotReader{r: r}
	if string(in.take(int64(len(magic)))) != magic {
		return errMalformed
	}
	version := in.u64()
	n := Ledger{State: l.State, visibleBaseVersion: in.u64()}
	n.baseVersion = n.visibleBaseVersion
	copy(n.historyDigest[:], in.take(int64(len(n.historyDigest))))
	for range min(in.u32(), Kept+1) {
		op := in.take(int64(min(in.u32(), maxRetainedBytes+1)))
		n.ops = append(n.ops, record{op, n.historyDigest})
		n.historyDigest, n.visibleBytes, n.totalBytes = extendDigest(n.historyDigest,
			op), n.visibleBytes+len(op), n.totalBytes+len(op)
	}
	if flag := in.take(1); !in.failed && flag[0] == 1 {
		c := &stateCopy{version: in.u64(), lastRequestVersion: in.u64()}
		copy(c.root[:], in.take(int64(len(c.root))))
		c.data = in.take(int64(min(in.u64(), 1<<40)))
		c.dataHash = sha256.Sum256(c.data)
		n.servedSnapshot = c
	}
	if in.failed || len(n.ops) > Kept || n.visibleBytes > maxRetainedBytes {
		return errMalformed
	}
	if err := l.State.Restore(r); err != nil {
		return err
	}
	if n.visibleBaseVersion+uint64(len(n.ops)) != l.State.Version() {
		// Restoring from empty input fails, which marks the marketplace's state as unusable.
		return errors.Join(errMalformed, l.State.Restore(bytes.NewReader(nil)))
	}
	n.log.Reset(version)
	*l = n
	return nil
}

// snapshotReader reads a snapshot. After an error it reads nothing more.
type snapshotReader struct {
	r      io.Reader
	failed bool
}

func (in *snapshotReader) take(n int64) []byte {
	var b bytes.Buffer // grows with the actual input, regardless of the declared length
	if !in.failed {
		_, err := io.CopyN(&b, in.r, n)
		in.failed = err != nil
	}
	if in.failed {
		return nil
	}
	return b.Bytes()
}

func (in *snapshotReader) u32() uint32 {
	if b := in.take(4); !in.failed {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (in *snapshotReader) u64() uint64 {
	if b := in.take(8); !in.failed {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
