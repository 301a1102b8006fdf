// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Kind determines how a record affects durability and compaction.
type Kind uint8

// Kinds of record.
const (
	// Sync makes this record and all earlier ones durable as soon as the disk allows.
	Sync Kind = iota + 1
	// Lazy defers durability until a later record is synced.
	Lazy
	// Compact is like Sync, and also supersedes all earlier records of the same owner.
	Compact
	// rewritten marks the first of the live records of an owner that were written again:
	// everything of the owner before it is dead.
	rewritten
	// opened begins a life: every earlier record of the log is dead.
	opened
	numKinds
)

// apart is set in the kind of a record whose body lies in a file of its own, attached in that of one
// with a state; aside is either.
const (
	apart    = 0x80
	attached = 0x40
	aside    = apart | attached
)

// Record is a log entry.
type Record struct {
	// Lane and Path are its owner.
	Lane uint8
	// Path has at most 255 bytes.
	Path string
	Tag  protocols.Tag
	Kind Kind
	// Body is the encoding of the message. It has at most MaxBody bytes.
	Body []byte
	// State is an optional snapshot attached to the record.
	State *State
}

// MaxBody bounds a record, in bytes.
const MaxBody = 1 << 31

// recordHeader is what a record takes besides path and body: size of the body u32, kind u8,
// lane u8, tag u16, size of the path u8.
const recordHeader = 4 + 1 + 1 + 2 + 1

func (r *Record) size() int { return recordHeader + len(r.Path) + len(r.Body) }

// append appends the record as it stands in a group.
func (r *Record) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Body)))
	dst = append(dst, byte(r.Kind), r.Lane)
	dst = binary.BigEndian.AppendUint16(dst, uint16(r.Tag))
	dst = append(dst, byte(len(r.Path)))
	dst = append(dst, r.Path...)
	return append(dst, r.Body...)
}

var errRecord = errors.New("a record does not end within its group")

// next reads the first record of b, which its body aliases, and returns what follows.
func next(b []byte) (r Record, rest []byte, err error) {
	if len(b) < recordHeader {
		return r, nil, errRecord
	}
	size, path := int(binary.BigEndian.Uint32(b)), int(b[8])
	if size < 0 || len(b)-recordHeader-path < size { // negative if int has 32 bits
		return r, nil, errRecord
	}
	r.Kind, r.Lane, r.Tag = Kind(b[4]), b[5], protocols.Tag(binary.BigEndian.Uint16(b[6:]))
	if k := r.Kind &^ aside; k == 0 || k >= numKinds {
		return r, nil, &LaterError{fmt.Sprintf("the log has a record of kind %d, but this release supports kinds up to %d", k, numKinds-1)}
	}
	b = b[recordHeader:]
	r.Path, r.Body = string(b[:path]), b[path:path+size:path+size]
	return r, b[path+size:], nil
}

// beginning is what a life of the log says of itself.
type beginning struct {
	// birth tells this log from those that the node lost.
	birth uint64
	// whole is the last record of the earlier lives, or confirmed. Until then a peer that
	// remembers a later record proves that the log lost its end.
	whole uint64
	life  uint64 // number of the life that wrote it
	owner []byte
}

// confirmed in place of a number: no peer remembers more of the log than it holds.
const confirmed = 1<<64 - 1

func (x *beginning) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, x.birth)
	dst = binary.BigEndian.AppendUint64(dst, x.whole)
	dst = binary.BigEndian.AppendUint64(dst, x.life)
	return append(dst, x.owner...)
}

func readBeginning(b []byte) (beginning, error) {
	if len(b) < 24 {
		return beginning{}, errRecord
	}
	return beginning{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:]), b[24:]}, nil
}
