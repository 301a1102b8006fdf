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
	// kindRewriteMarker precedes the rewritten copies of an owner's live records. All earlier records of that owner are
	// dead.
	kindRewriteMarker
	// kindIncarnationStart begins an incarnation. All earlier records of the log are dead.
	kindIncarnationStart
	numKinds
)

// Flags in a record's kind. flagExternalBody marks a body that is stored in a separate file, and flagAttachedState
// marks a record with a State. fileFlags is the mask of both.
const (
	flagExternalBody  = 0x80
	flagAttachedState = 0x40
	fileFlags         = flagExternalBody | flagAttachedState
)

// Record is a log entry.
type Record struct {
	// Lane and Path identify the record's owner: the event loop and the protocol instance that logged it.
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

// recordHeaderSize is the size of a record without its path and body: body size u32, kind u8, lane u8, tag u16, path
// size u8.
const recordHeaderSize = 4 + 1 + 1 + 2 + 1

func (r *Record) size() int { return recordHeaderSize + len(r.Path) + len(r.Body) }

// append appends the record's encoding to dst.
func (r *Record) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Body)))
	dst = append(dst, byte(r.Kind), r.Lane)
	dst = binary.BigEndian.AppendUint16(dst, uint16(r.Tag))
	dst = append(dst, byte(len(r.Path)))
	dst = append(dst, r.Path...)
	return append(dst, r.Body...)
}

var errTruncatedRecord = errors.New("a record does not end within its group")

// readRecord decodes the first record of b and returns the remaining bytes. The record's body aliases b.
func readRecord(b []byte) (r Record, rest []byte, err error) {
	if len(b) < recordHeaderSize {
		return r, nil, errTruncatedRecord
	}
	size, path := int(binary.BigEndian.Uint32(b)), int(b[8])
	if size < 0 || len(b)-recordHeaderSize-path < size { // size can overflow to a negative value if int has 32 bits
		return r, nil, errTruncatedRecord
	}
	r.Kind, r.Lane, r.Tag = Kind(b[4]), b[5], protocols.Tag(binary.BigEndian.Uint16(b[6:]))
	if k := r.Kind &^ fileFlags; k == 0 || k >= numKinds {
		return r, nil, &LaterError{fmt.Sprintf("the log has a record of kind %d, but this release supports kinds up to %d", k, numKinds-1)}
	}
	b = b[recordHeaderSize:]
	r.Path, r.Body = string(b[:path]), b[path:path+size:path+size]
	return r, b[path+size:], nil
}

// logIdentity is an internal record that each incarnation writes. It identifies the log and its owner.
type logIdentity struct {
	// generation increases each time that the node loses its log and starts a new one.
	generation uint64
	// knownEndIndex is the index of the last record that earlier incarnations left on disk. If a peer has seen a higher
	// index, the log has lost its tail. Once the peers have ruled that out, Log.Confirm stores knownEndConfirmed here.
	knownEndIndex uint64
	incarnation   uint64 // the incarnation that wrote this record
	owner         []byte
}

// knownEndConfirmed is a special value of logIdentity.knownEndIndex. It means that peers have confirmed that no records
// are missing from the end of the log.
const knownEndConfirmed = 1<<64 - 1

func (x *logIdentity) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, x.generation)
	dst = binary.BigEndian.AppendUint64(dst, x.knownEndIndex)
	dst = binary.BigEndian.AppendUint64(dst, x.incarnation)
	return append(dst, x.owner...)
}

func readLogIdentity(b []byte) (logIdentity, error) {
	if len(b) < 24 {
		return logIdentity{}, errTruncatedRecord
	}
	return logIdentity{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:]), b[24:]}, nil
}
