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
	magic      = "edgebft store 1\n"
	bufferSize = 32 << 10
)

// Snapshot implements protocols.Application.
func (a *application) Snapshot(w io.Writer) error {
	version, x := a.Version(), a.index.clone()
	return view.Write(w, x.size, func(w io.Writer) error { return writeSnapshot(w, version, x) })
}

// writeSnapshot reads only x, so another goroutine can call it with a copy of the index.
func writeSnapshot(w io.Writer, version uint64, x *index) error {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(magic), version), uint64(x.size))
	for _, page := range x.pages.Scan {
		if len(b) >= bufferSize {
			if _, err := w.Write(b); err != nil {
				return err
			}
			b = b[:0]
		}
		b = append(b, page...)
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
	x, tree, size := new(indexBuilder), new(merkle.Tree), int64(min(binary.BigEndian.Uint64(numbers[8:]), math.MaxInt64))
	var err error
	tree.Load(func() { err = readRecords(r, size, x, tree) })
	if err != nil {
		return fmt.Errorf("reading the store's snapshot: %w", err)
	}
	a.index, a.tree, a.recent = x.finish(), tree, recentOperations{}
	a.undo.Reset(binary.BigEndian.Uint64(numbers))
	return nil
}

func readRecords(r io.Reader, size int64, x *indexBuilder, tree *merkle.Tree) error {
	r = bufio.NewReaderSize(io.LimitReader(r, size), int(min(size, bufferSize)))
	var (
		header   [recordHeader]byte
		b        []byte
		previous []byte
	)
	for count := 0; size > 0; size -= int64(recordHeader + len(b)) {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return fmt.Errorf("record %d: %w", count, err)
		}
		keySize, valueSize := int(binary.BigEndian.Uint16(header[:])), binary.BigEndian.Uint32(header[2:])
		if keySize > MaxKey || valueSize > MaxValue {
			return fmt.Errorf("record %d has a key of %d and a value of %d bytes; the limits are %d and %d",
				count, keySize, valueSize, MaxKey, MaxValue)
		}
		n := keySize + int(valueSize)
		b = slices.Grow(b[:0], n)[:n]
		if _, err := io.ReadFull(r, b); err != nil {
			return fmt.Errorf("record %d: %w", count, err)
		}
		key, value := b[:keySize], b[keySize:]
		if count > 0 && bytes.Compare(key, previous) <= 0 {
			return fmt.Errorf("the key %.64q follows %.64q, but keys must ascend", key, previous)
		}
		x.add(key, value)
		tree.Set(keyproof.Table, key, value)
		previous, count = append(previous[:0], key...), count+1
	}
	return nil
}
