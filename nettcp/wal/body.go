// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// Bodies of apartFrom bytes and more, which are states of services, lie in files of their own, so
// that they are not written again with the records around them. Such a file is a row of pieces,
// each with its CRC-32C in front; the record in the log holds the number of the file, the size,
// and the checksum of all checksums.
const (
	apartFrom = 1 << 20
	pieceSize = 1 << 20
)

// body is one that is to be written.
type body struct {
	name  uint64
	data  []byte
	at    int    // where its reference begins in the group
	state *State // in place of data: it is written, and not durable yet
}

// reference is the body of a record whose real one lies apart.
type reference struct {
	name, size uint64
	sum        uint32
}

const referenceSize = 8 + 8 + 4

func (x reference) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, x.name)
	dst = binary.BigEndian.AppendUint64(dst, x.size)
	return binary.BigEndian.AppendUint32(dst, x.sum)
}

// reference returns that of a record whose body, or state, lies apart.
func (r *Record) reference() (reference, error) {
	if r.Kind&attached != 0 {
		return readReference(r.Body[max(len(r.Body)-referenceSize, 0):])
	}
	return readReference(r.Body)
}

func readReference(b []byte) (reference, error) {
	if len(b) != referenceSize {
		return reference{}, errRecord
	}
	return reference{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint32(b[16:])}, nil
}

// appendApart adds a record whose body goes into a file.
func (l *Log) appendApart(r *Record) uint64 {
	b := &body{name: l.next, data: r.Body}
	r.Kind |= apart
	r.Body = reference{name: b.name, size: uint64(len(b.data))}.append(nil)
	l.apart, l.apartSize = append(l.apart, b), l.apartSize+len(b.data)
	index := l.append(r)
	b.at = len(l.buf) - referenceSize
	return index
}

// writeBodies makes the bodies of a group durable, before the group that refers to them.
func writeBodies(d disk.Disk, dir string, g *batch) error {
	for _, b := range g.apart {
		if b.state != nil {
			if err := b.state.keep(fileName(dir, b.name, bodySuffix)); err != nil {
				return fmt.Errorf("cannot store a state of %d bytes: %w", b.state.size, err)
			}
			continue
		}
		sum, err := writeBody(d, fileName(dir, b.name, bodySuffix), b.data)
		if err != nil {
			return fmt.Errorf("a state of %d bytes cannot be written: %w", len(b.data), err)
		}
		binary.BigEndian.PutUint32(g.buf[b.at+16:], sum)
		b.data = nil
	}
	if len(g.apart) > 0 {
		return d.SyncDir(dir)
	}
	return nil
}

func writeBody(d disk.Disk, path string, data []byte) (sum uint32, err error) {
	pieces := (len(data) + pieceSize - 1) / pieceSize
	f, err := d.Create(path, int64(len(data)+4*pieces))
	if err != nil {
		return 0, err
	}
	defer func() {
		if e := f.Close(); err == nil {
			err = e
		}
	}()
	room := make([]byte, 4+pieceSize)
	for at := int64(0); len(data) > 0; {
		n := copy(room[4:], data)
		binary.BigEndian.PutUint32(room, crc32.Checksum(data[:n], castagnoli))
		sum = crc32.Update(sum, castagnoli, room[:4])
		if _, err := f.WriteAt(room[:4+n], at); err != nil {
			return 0, err
		}
		data, at = data[n:], at+int64(4+n)
	}
	return sum, f.Sync()
}

// checkBody reads a body of a size.
func checkBody(path string, size uint64) error {
	f, err := os.Open(path)
	if err != nil {
		return lost(err)
	}
	defer f.Close()
	got, _, err := checkPieces(f)
	if err == nil && got != size {
		err = damaged("the file is corrupt: %d bytes are left of %d", got, size)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// checkPieces reads pieces, one at a time, and returns their size and the checksum of their checksums.
func checkPieces(r io.Reader) (size uint64, sum uint32, err error) {
	room := make([]byte, 4+pieceSize)
	for {
		n, err := io.ReadFull(r, room)
		if errors.Is(err, io.EOF) {
			return size, sum, nil
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return size, sum, lost(err)
		}
		if n <= 4 || crc32.Checksum(room[4:n], castagnoli) != binary.BigEndian.Uint32(room) {
			return size, sum, damaged("the chunk at %d is corrupt", size)
		}
		size, sum = size+uint64(n-4), crc32.Update(sum, castagnoli, room[:4])
	}
}

// readBody reads the body that a reference stands for.
func readBody(dir string, r *Record) ([]byte, error) {
	x, err := r.reference()
	if err != nil {
		return nil, damage{err}
	}
	path := fileName(dir, x.name, bodySuffix)
	data, err := readFile(path)
	if err != nil {
		return nil, err
	}
	sum, whole := uint32(0), 0 // pieces are moved together, over their checksums
	for rest := data; len(rest) > 4; {
		n := min(pieceSize, len(rest)-4)
		if crc32.Checksum(rest[4:4+n], castagnoli) != binary.BigEndian.Uint32(rest) {
			return nil, damaged("%s: the chunk at %d is corrupt", path, whole)
		}
		sum = crc32.Update(sum, castagnoli, rest[:4])
		whole += copy(data[whole:], rest[4:4+n])
		rest = rest[4+n:]
	}
	if uint64(whole) != x.size || sum != x.sum {
		return nil, damaged("%s: it has %d bytes and checksum %08x, not %d and %08x", path, whole, sum, x.size, x.sum)
	}
	return data[:whole], nil
}
