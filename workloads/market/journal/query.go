// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// Kinds of queries and replies.
const (
	kindAfter byte = iota + 1
	kindPiece
	kindGone
)

// After returns a query for the operations that follow a version of the marketplace.
func After(version uint64) []byte { return encodeQuery(kindAfter, version, 0) }

// Piece returns a query for one chunk of a snapshot. The argument "at" is the snapshot's version, and offset is the
// start of the chunk. Piece(0, 0) requests the first chunk of the current snapshot, whatever its version.
func Piece(at, offset uint64) []byte { return encodeQuery(kindPiece, at, offset) }

func encodeQuery(kind byte, a, b uint64) []byte {
	q := binary.BigEndian.AppendUint64(append([]byte(magic), kind), a)
	return binary.BigEndian.AppendUint64(q, b)
}

// Answer is the decoded result of a query.
type Answer struct {
	// Gone is true if the operations or the snapshot are no longer available. Version is then the marketplace's current
	// version.
	Gone bool
	// Version and Root describe the marketplace after Operations are applied. In a reply to Piece, they describe the
	// snapshot.
	Version    uint64
	Root       protocols.Digest
	Operations [][]byte
	// Size is the snapshot's total size in bytes, and Data is the requested chunk.
	Size uint64
	Data []byte
}

// Share returns the fraction of the journal's capacity that the operations occupy. At 1 or more, operations may be
// evicted before the next query.
func (a *Answer) Share() float64 {
	n := 0
	for _, op := range a.Operations {
		n += len(op)
	}
	return max(float64(len(a.Operations))/Kept, float64(n)/maxRetainedBytes)
}

// answer executes a query. It is deterministic and part of the history: all correct replicas return the same reply.
func (l *Ledger) answer(q []byte) []byte {
	if len(q) != 17 {
		return nil
	}
	a, b := binary.BigEndian.Uint64(q[1:]), binary.BigEndian.Uint64(q[9:])
	now := l.State.Version()
	switch q[0] {
	case kindAfter:
		if a < l.visibleBaseVersion || a > now {
			break
		}
		root := l.State.Root()
		out := append(binary.BigEndian.AppendUint64([]byte{kindAfter}, now), root[:]...)
		for _, r := range l.visibleOps()[a-l.visibleBaseVersion:] {
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(r.op))), r.op...)
		}
		return out
	case kindPiece:
		c := l.servedSnapshot
		if a == 0 && b == 0 && (c == nil || c.version < l.visibleBaseVersion) {
			if c = l.copyState(); c == nil {
				break
			}
		}
		if c == nil || a != 0 && a != c.version || b > uint64(len(c.data)) {
			break
		}
		part := c.data[b:min(b+maxChunkBytes, uint64(len(c.data)))]
		touched := *c
		touched.lastRequestVersion = l.log.Version()
		l.servedSnapshot = &touched
		out := append(binary.BigEndian.AppendUint64([]byte{kindPiece}, c.version), c.root[:]...)
		return append(binary.BigEndian.AppendUint64(out, uint64(len(c.data))), part...)
	}
	return binary.BigEndian.AppendUint64([]byte{kindGone}, now)
}

// copyState takes a snapshot. It encodes the snapshot synchronously, and so blocks execution. This is needed because
// the reply contains the first chunk, and the Ledger's root covers all chunks.
func (l *Ledger) copyState() *stateCopy {
	var v view.Snapshot
	if err := l.State.Snapshot(&v); err != nil {
		return nil // the state is unusable after a failed Restore, and so is this replica
	}
	b := bytes.NewBuffer(make([]byte, 0, v.Size()))
	_ = v.Encode(b) // writing to a buffer cannot fail
	return &stateCopy{version: l.State.Version(), root: l.State.Root(), dataHash: sha256.Sum256(b.Bytes()), data: b.Bytes()}
}

var errNotJournalReply = errors.New("journal: the result is not a journal reply: the marketplace keeps no journal")

// Decode decodes the result of a query.
func Decode(result []byte) (a Answer, err error) {
	if len(result) < 9 {
		return a, errNotJournalReply
	}
	a.Version = binary.BigEndian.Uint64(result[1:])
	b := result[9:]
	switch result[0] {
	case kindGone:
		a.Gone = true
		if len(b) > 0 {
			return a, errNotJournalReply
		}
		return a, nil
	case kindAfter, kindPiece:
	default:
		return a, errNotJournalReply
	}
	if len(b) < len(a.Root) {
		return a, errNotJournalReply
	}
	b = b[copy(a.Root[:], b):]
	if result[0] == kindPiece {
		if len(b) < 8 {
			return a, errNotJournalReply
		}
		a.Size, a.Data = binary.BigEndian.Uint64(b), b[8:]
		return a, nil
	}
	for len(b) > 0 {
		if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
			return a, errNotJournalReply
		}
		n := 4 + int(binary.BigEndian.Uint32(b))
		a.Operations = append(a.Operations, b[4:n:n])
		b = b[n:]
	}
	return a, nil
}
