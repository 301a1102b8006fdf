// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// snapshotMagic is the prefix of a snapshot, and identifies the format and the format's version. It is followed by the
// application's version, the length of the machine's data, and that data. Both integers are 64-bit big-endian.
const snapshotMagic = "edgebft state machine 1\n"

// snapshot is the machine's state at a version. It is immutable.
type snapshot struct {
	version uint64
	data    []byte
	root    protocols.Digest // SHA-256 of the header and data
}

func newSnapshot(version uint64, data []byte) snapshot {
	s, h := snapshot{version: version, data: data}, sha256.New()
	_ = s.write(h) // hashing does not fail
	h.Sum(s.root[:0])
	return s
}

func (s snapshot) write(w io.Writer) error {
	header := binary.BigEndian.AppendUint64([]byte(snapshotMagic), s.version)
	if _, err := w.Write(binary.BigEndian.AppendUint64(header, uint64(len(s.data)))); err != nil {
		return err
	}
	_, err := w.Write(s.data)
	return err
}

// readSnapshot reads exactly one snapshot. It allocates memory only as data arrives, and does not trust the length in
// the header.
func readSnapshot(r io.Reader) (snapshot, error) {
	var header [len(snapshotMagic) + 16]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return snapshot{}, fmt.Errorf("reading the snapshot header: %w", err)
	}
	numbers, ok := bytes.CutPrefix(header[:], []byte(snapshotMagic))
	if !ok {
		return snapshot{}, fmt.Errorf("unknown snapshot format %q, want %q", header[:len(snapshotMagic)], snapshotMagic)
	}
	size := binary.BigEndian.Uint64(numbers[8:])
	data, err := io.ReadAll(io.LimitReader(r, int64(min(size, math.MaxInt64))))
	if err != nil {
		return snapshot{}, fmt.Errorf("reading the snapshot: %w", err)
	}
	if uint64(len(data)) != size {
		return snapshot{}, fmt.Errorf("the snapshot is truncated after %d of %d bytes", len(data), size)
	}
	return newSnapshot(binary.BigEndian.Uint64(numbers), data), nil
}
