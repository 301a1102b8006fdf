// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/contract/view"
)

const (
	// magic is the prefix of a snapshot, and identifies the format and the format's version. The application's version (8
	// bytes) and the total size of the records (8 bytes) follow, and then one record per key, in ascending order.
	magic = "edgebft store 1\n"
	// devicesMagic is written instead of magic once a device is enrolled. In that format, the application's records are
	// followed by the size and the records of the device table.
	devicesMagic = "edgebft store 2\n"
	bufferSize   = 32 << 10
)

// Snapshot implements protocols.Application.
func (a *application) Snapshot(w io.Writer) error {
	version, pairs, devices := a.Version(), a.index.clone(), a.deviceIndex.clone()
	return view.Write(w, pairs.size+devices.size, func(w io.Writer) error {
		if devices.size == 0 {
			return writeTable(w, binary.BigEndian.AppendUint64([]byte(magic), version), pairs)
		}
		if err := writeTable(w, binary.BigEndian.AppendUint64([]byte(devicesMagic), version), pairs); err != nil {
			return err
		}
		return writeTable(w, nil, devices)
	})
}

// writeTable writes the prefix b, then the size of x, and then the records of x. It may run on another goroutine if x
// is a clone of the index.
func writeTable(w io.Writer, b []byte, x *index) error {
	b = binary.BigEndian.AppendUint64(b, uint64(x.size))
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
	var header [len(magic) + 8]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return fmt.Errorf("reading the header of the store's snapshot: %w", err)
	}
	format := string(header[:len(magic)])
	if format != magic && format != devicesMagic {
		return fmt.Errorf("unknown snapshot format %q, want %q or %q; use the program that wrote it",
			format, magic, devicesMagic)
	}
	pairs, devices, tree := new(indexBuilder), new(indexBuilder), new(merkle.Tree)
	var err error
	tree.Load(func() {
		if err = readTable(r, keyproof.Table, pairs, tree); err == nil && format == devicesMagic {
			err = readTable(r, keyproof.DeviceTable, devices, tree)
		}
	})
	if err != nil {
		return fmt.Errorf("reading the store's snapshot: %w", err)
	}
	a.index, a.deviceIndex, a.tree, a.recentOps = pairs.finish(), devices.finish(), tree, recentOperations{}
	a.reservedResultBytes = countReservedResultBytes(a.deviceIndex)
	a.undo.Reset(binary.BigEndian.Uint64(header[len(magic):]))
	return nil
}

// readTable reads the size of a table and its records.
func readTable(r io.Reader, table byte, x *indexBuilder, tree *merkle.Tree) error {
	var number [8]byte
	if _, err := io.ReadFull(r, number[:]); err != nil {
		return fmt.Errorf("the header of table %d: %w", table, err)
	}
	size := int64(min(binary.BigEndian.Uint64(number[:]), math.MaxInt64))
	if size == 0 && table == keyproof.DeviceTable { // an empty table must be omitted, so each state has one encoding
		return errors.New("the table of devices is empty")
	}
	r = bufio.NewReaderSize(io.LimitReader(r, size), int(min(size, bufferSize)))
	var (
		header   [recordHeaderSize]byte
		b        []byte
		previous []byte
	)
	for count := 0; size > 0; size -= int64(recordHeaderSize + len(b)) {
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
		tree.Set(table, key, value)
		previous, count = append(previous[:0], key...), count+1
	}
	return nil
}
