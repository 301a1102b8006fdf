// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/edgebft/edgebft/protocols"
)

const lengthSize = 4

var (
	bigEndian    = binary.BigEndian
	errCorrupt   = errors.New("the file is corrupt")
	errMalformed = errors.New("malformed record")
)

func corruptionErrorf(format string, args ...any) error {
	return fmt.Errorf("%w (%s)", errCorrupt, fmt.Sprintf(format, args...))
}

func checksum(seed uint32, data []byte) uint32 {
	return crc32.Update(seed, crc32.MakeTable(crc32.Castagnoli), data)
}

// appendChecksum appends a checksum that also covers the offset at which the data is stored, so that misplaced or
// outdated data fails verification.
func appendChecksum(data []byte, offset uint64) []byte {
	return bigEndian.AppendUint32(data, checksum(uint32(offset^offset>>32), data))
}

func hasValidChecksum(data []byte, offset uint64) bool {
	n := len(data) - crc32.Size
	return n >= 0 && bigEndian.Uint32(data[n:]) == checksum(uint32(offset^offset>>32), data[:n])
}

// change records a call of Begin or Finish. For Finish, only the ID of the request is set.
type change struct {
	Request
	evictedUpTo uint64 // the entry queue had been evicted up to this offset before the call
	isFinish    bool
	outcomes    []Outcome
	finishedAt  int64 // Unix nanoseconds
}

func (c change) encode() []byte {
	b := appendBool(appendID(binary.AppendUvarint(nil, c.evictedUpTo), c.ID), c.isFinish)
	if c.isFinish {
		b = bigEndian.AppendUint64(b, uint64(c.finishedAt))
		for _, o := range c.outcomes {
			b = appendBytes(appendBool(appendBool(b, o.Lost), o.NotExecuted), o.Result)
		}
		return b
	}
	b = appendBytes(binary.AppendUvarint(b, uint64(c.Count)), c.Op)
	for _, k := range c.Keys {
		b = binary.AppendUvarint(append(appendBytes(b, []byte(k.Name)), k.Digest[:]...), uint64(k.Position))
	}
	return b
}

func decodeChange(data []byte) (change, error) {
	d := decoder{rest: data}
	c := change{evictedUpTo: d.uvarint(), Request: Request{ID: d.id()}, isFinish: d.bool()}
	if c.isFinish {
		c.finishedAt = d.int64()
		for len(d.rest) > 0 {
			c.outcomes = append(c.outcomes, Outcome{Lost: d.bool(), NotExecuted: d.bool(), Result: d.bytes()})
		}
		return c, d.err
	}
	c.Count, c.Op = int(d.uvarint()), d.bytes()
	for len(d.rest) > 0 {
		k := Key{Name: string(d.bytes()), Digest: [32]byte(d.readFixed(32)), Position: int(d.uvarint())}
		if k.Position < 0 || k.Position >= c.Count {
			d.fail()
		}
		c.Keys = append(c.Keys, k)
	}
	return c, d.err
}

// entry is the stored form of an idempotency key whose request has finished.
type entry struct {
	Record
	key        string
	requestID  protocols.RequestKey // zero if release 0.3 finished the key
	finishedAt int64                // Unix nanoseconds
}

// encode serializes the entry for the given offset in the entry queue. The encoding begins with its total length, and
// ends with a checksum that covers the offset.
func (e entry) encode(offset uint64) []byte {
	b := make([]byte, lengthSize, 80+len(e.key)+len(e.Result))
	b = appendID(bigEndian.AppendUint64(b, uint64(e.finishedAt)), e.requestID)
	b = append(appendBytes(b, []byte(e.key)), e.Digest[:]...)
	b = appendBytes(appendBool(b, e.Lost), e.Result)
	bigEndian.PutUint32(b, uint32(len(b)+crc32.Size))
	return appendChecksum(b, offset)
}

func decodeEntry(data []byte, offset uint64) (entry, error) {
	d := decoder{rest: data}
	d.readFixed(lengthSize)
	e := entry{finishedAt: d.int64(), requestID: d.id(), key: string(d.bytes())}
	e.Record = Record{Digest: [32]byte(d.readFixed(32)), Lost: d.bool(), Result: d.bytes()}
	if len(d.rest) != crc32.Size || !hasValidChecksum(data, offset) {
		return entry{}, corruptionErrorf("invalid entry at %d", offset)
	}
	return e, nil
}

func appendID(b []byte, id protocols.RequestKey) []byte {
	return bigEndian.AppendUint64(bigEndian.AppendUint32(b, uint32(id.Client)), id.Timestamp)
}

func appendBytes(b, data []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// decoder reads fields in sequence. After its first error, it returns zero values.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail() { d.rest, d.err = nil, errMalformed }

func (d *decoder) readFixed(n int) []byte {
	if n > len(d.rest) {
		d.fail()
		return make([]byte, n)
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) bytes() []byte {
	if n := d.uvarint(); n > uint64(len(d.rest)) {
		d.fail()
	} else if n > 0 {
		return d.readFixed(int(n))
	}
	return nil
}

func (d *decoder) bool() bool     { return d.readFixed(1)[0] != 0 }
func (d *decoder) uint32() uint32 { return bigEndian.Uint32(d.readFixed(4)) }
func (d *decoder) int64() int64   { return int64(bigEndian.Uint64(d.readFixed(8))) }

func (d *decoder) id() protocols.RequestKey {
	return protocols.RequestKey{Client: protocols.NodeID(d.uint32()), Timestamp: uint64(d.int64())}
}
