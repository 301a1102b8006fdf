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
// A snapshot is taken when a follower requests the first chunk and no existing snapshot connects to the journal. It is
// dropped after [Patience] operations without a chunk request. Until then each replica holds the state twice.
package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/internal/app/undo"
	"github.com/edgebft/edgebft/internal/app/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// magic is the prefix of a query, and of the journal's part of a snapshot.
const magic = "BFTMKT/log/v1"

const (
	// Kept is the maximum number of retained operations, and keptBytes their maximum total size. All of them fit into one
	// reply.
	Kept      = 4096
	keptBytes = protocols.MaxOperation * 3 / 4
	// pieceBytes is the maximum size of a snapshot chunk in a reply.
	pieceBytes = protocols.MaxOperation / 2
	// Patience is the number of operations without a chunk request after which a snapshot is dropped.
	Patience = Kept
)

// Ledger is a marketplace with a journal.
type Ledger struct {
	*market.State
	log          undo.Around[undoRecord]
	ops          []record
	base         uint64 // version of the marketplace before ops[0]
	low          uint64 // version before the first visible operation; earlier ones are kept for rollback
	visibleBytes int    // size of the operations that queries can return
	totalBytes   int    // size of all ops
	sum          protocols.Digest
	copy         *stateCopy // the snapshot served to followers, or nil
}

// record is an operation; before is the digest of all earlier ones.
type record struct {
	op     []byte
	before protocols.Digest
}

// stateCopy is an immutable snapshot of the marketplace at one version.
type stateCopy struct {
	at, used  uint64 // the marketplace's version, and the Ledger's version at the last chunk request
	root, sum protocols.Digest
	data      []byte
}

// undoRecord holds the journal state needed to roll back one operation.
type undoRecord struct {
	low          uint64
	visibleBytes int
	copy         *stateCopy
}

// New returns a marketplace at genesis with an empty journal.
func New(s *market.State) *Ledger { return &Ledger{State: s} }

// Apply implements protocols.Application.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) []byte {
	version, back := l.State.Version(), undoRecord{l.low, l.visibleBytes, l.copy}
	defer func() { l.log.Apply(version, back) }()
	if l.copy != nil && l.log.Version()-l.copy.used > Patience {
		l.copy = nil
	}
	if q, isQuery := bytes.CutPrefix(op, []byte(magic)); isQuery {
		return l.answer(q)
	}
	entry := entryOf(l.DueCommittee(), op)
	l.ops = append(l.ops, record{entry, l.sum})
	l.sum = chainDigest(l.sum, entry)
	l.totalBytes += len(entry)
	for l.visibleBytes += len(entry); l.visibleBytes > keptBytes || version+1-l.low > Kept; l.low++ {
		l.visibleBytes -= len(l.ops[l.low-l.base].op)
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

func chainDigest(sum protocols.Digest, op []byte) protocols.Digest {
	return sha256.Sum256(append(sum[:], op...))
}

// Version implements protocols.Application. It also counts queries.
func (l *Ledger) Version() uint64 { return l.log.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.log.Rollback(v, l.State, func(s undoRecord) { l.low, l.visibleBytes, l.copy = s.low, s.visibleBytes, s.copy }); err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	if n := l.State.Version() - l.base; n < uint64(len(l.ops)) {
		l.sum = l.ops[n].before
		l.totalBytes -= length(l.ops[n:])
		clear(l.ops[n:])
		l.ops = l.ops[:n]
	}
	return nil
}

// Release implements protocols.Application. Operations are dropped in bulk.
func (l *Ledger) Release(v uint64) {
	low := l.low
	if v < l.log.Version() {
		s, ok := l.log.Next(v)
		if !ok {
			return // it was released already
		}
		low = s.low
	}
	l.log.Release(v, l.State)
	if n := int(low - l.base); n >= Kept || n > 0 && (n == len(l.ops) || l.totalBytes-l.visibleBytes > keptBytes) {
		l.totalBytes -= length(l.ops[:n])
		rest := copy(l.ops, l.ops[n:])
		clear(l.ops[rest:])
		l.ops, l.base = l.ops[:rest], low
	}
}

func length(ops []record) (n int) {
	for i := range ops {
		n += len(ops[i].op)
	}
	return n
}

// visible returns the operations that queries can return.
func (l *Ledger) visible() []record { return l.ops[l.low-l.base:] }

// Root implements protocols.Application. It also covers the journal, whereas replies carry the marketplace's root.
func (l *Ledger) Root() protocols.Digest {
	b := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	b = binary.BigEndian.AppendUint64(b, l.low)
	b = append(b, l.sum[:]...)
	if c := l.copy; c != nil {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, c.at), c.used)
		b = append(append(b, c.root[:]...), c.sum[:]...)
	}
	marketRoot := l.State.Root()
	return sha256.Sum256(append(b, marketRoot[:]...))
}

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	seen := l.visible()
	first := l.sum
	if len(seen) > 0 {
		first = seen[0].before
	}
	b := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	b = binary.BigEndian.AppendUint64(b, l.low)
	b = append(b, first[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(seen)))
	for i := range seen {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(seen[i].op))), seen[i].op...)
	}
	var data []byte
	if c := l.copy; c == nil {
		b = append(b, 0)
	} else {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(append(b, 1), c.at), c.used)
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
	in := input{r: r}
	if string(in.take(int64(len(magic)))) != magic {
		return errMalformed
	}
	version := in.u64()
	n := Ledger{State: l.State, low: in.u64()}
	n.base = n.low
	copy(n.sum[:], in.take(int64(len(n.sum))))
	for range min(in.u32(), Kept+1) {
		op := in.take(int64(min(in.u32(), keptBytes+1)))
		n.ops = append(n.ops, record{op, n.sum})
		n.sum, n.visibleBytes, n.totalBytes = chainDigest(n.sum, op), n.visibleBytes+len(op), n.totalBytes+len(op)
	}
	if flag := in.take(1); !in.bad && flag[0] == 1 {
		c := &stateCopy{at: in.u64(), used: in.u64()}
		copy(c.root[:], in.take(int64(len(c.root))))
		c.data = in.take(int64(min(in.u64(), 1<<40)))
		c.sum = sha256.Sum256(c.data)
		n.copy = c
	}
	if in.bad || len(n.ops) > Kept || n.visibleBytes > keptBytes {
		return errMalformed
	}
	if err := l.State.Restore(r); err != nil {
		return err
	}
	if n.low+uint64(len(n.ops)) != l.State.Version() {
		return errors.Join(errMalformed, l.State.Restore(bytes.NewReader(nil))) // leaves it unusable
	}
	n.log.Reset(version)
	*l = n
	return nil
}

// input reads a snapshot. After an error it reads nothing more.
type input struct {
	r   io.Reader
	bad bool
}

func (in *input) take(n int64) []byte {
	var b bytes.Buffer // grows with the actual input, regardless of the declared length
	if !in.bad {
		_, err := io.CopyN(&b, in.r, n)
		in.bad = err != nil
	}
	if in.bad {
		return nil
	}
	return b.Bytes()
}

func (in *input) u32() uint32 {
	if b := in.take(4); !in.bad {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (in *input) u64() uint64 {
	if b := in.take(8); !in.bad {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
