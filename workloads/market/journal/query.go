// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/edgebft/edgebft/internal/app/view"
	"github.com/edgebft/edgebft/protocols"
)

// Kinds of questions and answers.
const (
	kindAfter byte = iota + 1
	kindPiece
	kindGone
)

// After is the operation that asks for those behind a version of the marketplace.
func After(version uint64) []byte { return question(kindAfter, version, 0) }

// Piece is the operation that asks for a part of the copy of the state at a version, from an offset. With version 0 it asks for
// the beginning of whichever copy there is.
func Piece(at, offset uint64) []byte { return question(kindPiece, at, offset) }

func question(kind byte, a, b uint64) []byte {
	q := binary.BigEndian.AppendUint64(append([]byte(magic), kind), a)
	return binary.BigEndian.AppendUint64(q, b)
}

// Answer is the result of a question.
type Answer struct {
	// Gone says that the operations, or the copy, are not there any more. Version is that of the marketplace then.
	Gone bool
	// Version and Root are those of the marketplace after Operations, or of the copy.
	Version    uint64
	Root       protocols.Digest
	Operations [][]byte
	// Size is how long the copy is, and Data the part of it.
	Size uint64
	Data []byte
}

// Share is which part of the journal the operations take up: from 1 on some may be gone by the next question.
func (a *Answer) Share() float64 {
	n := 0
	for _, op := range a.Operations {
		n += len(op)
	}
	return max(float64(len(a.Operations))/Kept, float64(n)/keptBytes)
}

// answer is deterministic, and so part of the history: all correct replicas give the same one.
func (l *Ledger) answer(q []byte) []byte {
	if len(q) != 17 {
		return nil
	}
	a, b := binary.BigEndian.Uint64(q[1:]), binary.BigEndian.Uint64(q[9:])
	now := l.State.Version()
	switch q[0] {
	case kindAfter:
		if a < l.low || a > now {
			break
		}
		root := l.State.Root()
		out := append(binary.BigEndian.AppendUint64([]byte{kindAfter}, now), root[:]...)
		for _, r := range l.visible()[a-l.low:] {
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(r.op))), r.op...)
		}
		return out
	case kindPiece:
		c := l.copy
		if a == 0 && b == 0 && (c == nil || c.at < l.low) {
			if c = l.take(); c == nil {
				break
			}
		}
		if c == nil || a != 0 && a != c.at || b > uint64(len(c.data)) {
			break
		}
		part := c.data[b:min(b+pieceBytes, uint64(len(c.data)))]
		again := *c
		again.used = l.log.Version()
		l.copy = &again
		out := append(binary.BigEndian.AppendUint64([]byte{kindPiece}, c.at), c.root[:]...)
		return append(binary.BigEndian.AppendUint64(out, uint64(len(c.data))), part...)
	}
	return binary.BigEndian.AppendUint64([]byte{kindGone}, now)
}

// take copies the state. Execution has to wait, because the reply has the first chunk and the root covers all chunks.
func (l *Ledger) take() *copied {
	var v view.Snapshot
	if err := l.State.Snapshot(&v); err != nil {
		return nil // the state is of no use since a failed Restore, and so is this replica
	}
	b := bytes.NewBuffer(make([]byte, 0, v.Size()))
	_ = v.Encode(b) // writing to a buffer cannot fail
	return &copied{at: l.State.Version(), root: l.State.Root(), sum: sha256.Sum256(b.Bytes()), data: b.Bytes()}
}

var errAnswer = errors.New("journal: the result is not a journal reply: the marketplace keeps no journal")

// Decode reads the result of a question.
func Decode(result []byte) (a Answer, err error) {
	if len(result) < 9 {
		return a, errAnswer
	}
	a.Version = binary.BigEndian.Uint64(result[1:])
	b := result[9:]
	switch result[0] {
	case kindGone:
		a.Gone = true
		if len(b) > 0 {
			return a, errAnswer
		}
		return a, nil
	case kindAfter, kindPiece:
	default:
		return a, errAnswer
	}
	if len(b) < len(a.Root) {
		return a, errAnswer
	}
	b = b[copy(a.Root[:], b):]
	if result[0] == kindPiece {
		if len(b) < 8 {
			return a, errAnswer
		}
		a.Size, a.Data = binary.BigEndian.Uint64(b), b[8:]
		return a, nil
	}
	for len(b) > 0 {
		if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
			return a, errAnswer
		}
		n := 4 + int(binary.BigEndian.Uint32(b))
		a.Operations = append(a.Operations, b[4:n:n])
		b = b[n:]
	}
	return a, nil
}
