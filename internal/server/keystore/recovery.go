// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// maxScanBytes is the size up to which the entry queue's checksum is verified at startup. In a larger store, corruption
// is found only when an entry is read.
const maxScanBytes = 64 << 20

func newStore(c Config, f disk.File, l layout) *Store {
	s := &Store{
		config: c, file: f, layout: l,
		journal: journal{file: f, size: uint64(l.JournalSize)},
		blocks: &blockAllocator{
			file: f, firstBlockOffset: journalOffset + uint64(l.JournalSize), blockCapacity: uint64(l.BlockSize) - blockLinkSize,
		},
		pending: make(map[protocols.RequestKey]*Request), pendingDigests: make(map[string][32]byte),
	}
	s.syncDone.L = &s.writeMu
	return s
}

// create initializes an empty store in a file prepared by writeStub. The caller must write a checkpoint before the
// first change.
func create(c Config, f disk.File, l layout) (*Store, error) {
	s, stub := newStore(c, f, l), make([]byte, rootOffset)
	for i := range s.queues {
		s.queues[i] = queue{allocator: s.blocks, blockNumbers: []uint32{s.blocks.allocate()}}
	}
	if err := s.journal.format(); err != nil {
		return nil, err
	}
	err := readFull(f, stub, 0)
	s.layout.StubSum = checksum(0, stub)
	return s, err
}

func readRoot(f disk.File) (r checkpointRoot, err error) {
	data := make([]byte, rootOffset+len(magic)+binary.Size(r)+crc32.Size)
	if err := readFull(f, data, 0); err != nil {
		return r, err
	}
	_, err = binary.Decode(data[rootOffset+len(magic):], bigEndian, &r)
	if err != nil || !hasValidChecksum(data[rootOffset:], rootOffset) ||
		r.Layout.StubSum != checksum(0, data[:rootOffset]) {
		return r, corruptionErrorf("invalid header")
	}
	return r, nil
}

// load reads a file of format 2. The caller must write a checkpoint before the first change. That checkpoint also
// invalidates any sectors that a power cut has left after the end of the journal.
func load(c Config, f disk.File) (*Store, error) {
	if err := f.Sync(); err != nil { // a killed process may have left an unsynced root
		return nil, err
	}
	r, err := readRoot(f)
	if err != nil {
		return nil, err
	}
	s := newStore(c, f, r.Layout)
	if err := s.loadCheckpoint(r); err != nil {
		return nil, err
	}
	s.journal.generation = r.Generation
	changes, err := s.journal.read()
	if err != nil {
		return nil, err
	}
	return s, s.replay(changes)
}

func (s *Store) loadCheckpoint(r checkpointRoot) (err error) {
	for i := range s.queues {
		if s.queues[i], err = loadQueue(s.blocks, r.Bounds[i], r.FirstBlocks[i]); err != nil {
			return err
		}
	}
	s.blocks.reserve(s.queues[:])
	entries := &s.queues[entryQueue]
	if entries.size() <= maxScanBytes {
		if err := entries.scan(func([]byte) {}); err != nil {
			return err
		}
	}
	if err := s.index.load(&s.queues[indexQueue], entries.Start); err != nil {
		return err
	}
	var d decoder
	if err := s.queues[pendingQueue].scan(func(piece []byte) { d.rest = append(d.rest, piece...) }); err != nil {
		return err
	}
	var changes [][]byte
	for len(d.rest) > 0 {
		changes = append(changes, d.bytes())
	}
	err = s.replay(changes)
	s.pendingAtCheckpoint = maps.Clone(s.pending)
	return err
}

func (s *Store) replay(changes [][]byte) error {
	for _, data := range changes {
		if err := s.apply(data); errors.Is(err, errCorrupt) {
			return err
		} else if err != nil {
			return corruptionErrorf("%v", err)
		}
	}
	return nil
}
