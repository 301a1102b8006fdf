// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/edgebft/edgebft/internal/app/keyproof"
	"github.com/edgebft/edgebft/internal/app/merkle"
	"github.com/edgebft/edgebft/internal/app/view"
)

const (
	// magic names the snapshot format and its version. The application's version (8 bytes) and the total size of the
	// records (8 bytes) follow, and then one record per key, in ascending order.
	magic = "edgebft store 1\n"
	// recordHeader holds the lengths of the key (2 bytes) and the value (4 bytes), which follow. Integers are big-endian.
	recordHeader = 6
	bufferSize   = 32 << 10
)

// Snapshot implements protocols.Application.
func (a *application) Snapshot(w io.Writer) error {
	version, x := a.Version(), a.index.Copy()
	return view.Write(w, estimateSize(x), func(w io.Writer) error { return writeSnapshot(w, version, x) })
}

// sizeSamples is the number of records from which estimateSize extrapolates.
const sizeSamples = 1024

// estimateSize returns the approximate size of the records.
func estimateSize(x *index) (size int64) {
	step := x.Len()/sizeSamples + 1
	for i := 0; i < x.Len(); i += step {
		key, value, _ := x.GetAt(i)
		size += int64(recordHeader + len(key) + len(value))
	}
	return size * int64(step)
}

// writeSnapshot reads only x, so another goroutine can call it with a copy of the index.
func writeSnapshot(w io.Writer, version uint64, x *index) error {
	var size uint64
	for key, value := range x.Scan {
		size += uint64(recordHeader + len(key) + len(value))
	}
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(magic), version), size)
	for key, value := range x.Scan {
		if len(b) >= bufferSize {
			if _, err := w.Write(b); err != nil {
				return err
			}
			b = b[:0]
		}
		b = binary.BigEndian.AppendUint16(b, uint16(len(key)))
		b = binary.BigEndian.AppendUint32(b, uint32(len(value)))
		b = append(append(b, key...), value...)
	}
	_, err := w.Write(b)
	return err
}

// Restore implements protocols.Application. It reads exactly one snapshot, and changes nothing if it fails.
func (a *application) Restore(r io.Reader) error {
	var header [len(magic) + 16]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return fmt.Errorf("reading the header of the store's snapshot: %w", err)
	}
	numbers, ok := bytes.CutPrefix(header[:], []byte(magic))
	if !ok {
		return fmt.Errorf("unknown snapshot format %q, want %q; use the program that wrote it", header[:len(magic)], magic)
	}
	x, tree, size := new(index), new(merkle.Tree), int64(min(binary.BigEndian.Uint64(numbers[8:]), math.MaxInt64))
	var err error
	tree.Load(func() { err = readRecords(r, size, x, tree) })
	if err != nil {
		return fmt.Errorf("reading the store's snapshot: %w", err)
	}
	a.index, a.tree, a.recent = x, tree, recentOperations{}
	a.undo.Reset(binary.BigEndian.Uint64(numbers))
	return nil
}

func readRecords(r io.Reader, size int64, x *index, tree *merkle.Tree) error {
	r = bufio.NewReaderSize(io.LimitReader(r, size), int(min(size, bufferSize)))
	var (
		header   [recordHeader]byte
		b        []byte
		previous string
	)
	for ; size > 0; size -= int64(recordHeader + len(b)) {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return fmt.Errorf("record %d: %w", x.Len(), err)
		}
		keySize, valueSize := int(binary.BigEndian.Uint16(header[:])), binary.BigEndian.Uint32(header[2:])
		if keySize > MaxKey || valueSize > MaxValue {
			return fmt.Errorf("record %d has a key of %d and a value of %d bytes; the limits are %d and %d",
				x.Len(), keySize, valueSize, MaxKey, MaxValue)
		}
		n := keySize + int(valueSize)
		b = slices.Grow(b[:0], n)[:n]
		if _, err := io.ReadFull(r, b); err != nil {
			return fmt.Errorf("record %d: %w", x.Len(), err)
		}
		pair := string(b)
		key := pair[:keySize]
		if x.Len() > 0 && key <= previous {
			return fmt.Errorf("the key %.64q follows %.64q, but keys must ascend", key, previous)
		}
		x.Load(key, pair[keySize:])
		tree.Set(keyproof.Table, b[:keySize], b[keySize:])
		previous = key
	}
	return nil
}
