// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"encoding/binary"
	"maps"
)

const (
	// magic identifies a file of format 2. It contains unprintable bytes, so an idempotency key in a file of format 1
	// cannot imitate it.
	magic         = "\x00edgebft keys 2\n"
	rootOffset    = 32 << 10
	journalOffset = rootOffset + pageSize
	journalSize   = 1 << 20
	blockSize     = 256 << 10
)

const (
	entryQueue   = iota // finished keys, oldest first
	indexQueue          // the hash and length of each entry; see indexWord
	pendingQueue        // length-prefixed changes; replaying them yields the pending requests
	queueCount
)

// layout holds the parameters that are fixed when a file is created.
type layout struct {
	Cluster, Client        int64
	JournalSize, BlockSize uint32
	StubSum                uint32
	Salt                   [16]byte
}

// checkpointRoot describes a checkpoint. In the file, it follows the magic string and is followed by a checksum, all
// within one sector.
type checkpointRoot struct {
	Layout      layout
	Generation  int64
	Bounds      [queueCount]bounds
	FirstBlocks [queueCount]uint32
}

// checkpoint makes the state in memory durable and empties the journal. Until the new root is synced, the checkpoint
// overwrites nothing that the previous root needs. The caller holds s.writeMu, so only evictions happen concurrently.
func (s *Store) checkpoint() error {
	s.mu.Lock()
	s.savePending()
	queues := s.queues
	s.mu.Unlock()
	r := checkpointRoot{Layout: s.layout, Generation: s.journal.generation + 1}
	var unused []uint32
	for i := range queues {
		dropped, err := queues[i].flush()
		if err != nil {
			return err
		}
		unused = append(unused, dropped...)
		r.Bounds[i], r.FirstBlocks[i] = queues[i].bounds, queues[i].blockNumbers[0]
	}
	if err := s.writeRoot(r); err != nil {
		return err
	}
	s.blocks.free = append(s.blocks.free, unused...)
	s.journal = journal{file: s.file, size: s.journal.size, generation: r.Generation}
	s.syncedChanges = s.writtenChanges
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range queues {
		queues[i].bounds = s.queues[i].bounds
	}
	s.queues = queues
	return nil
}

func (s *Store) writeRoot(r checkpointRoot) error {
	data, err := binary.Append([]byte(magic), bigEndian, r)
	if err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	if err := writePages(s.file, appendChecksum(data, rootOffset), rootOffset); err != nil {
		return err
	}
	return s.file.Sync()
}

// savePending updates the pending queue: it appends a change for each request that has begun or finished since the last
// checkpoint. If most of that queue is obsolete, it rewrites the whole queue instead.
func (s *Store) savePending() {
	q, live := &s.queues[pendingQueue], uint64(0)
	for id, r := range s.pendingAtCheckpoint {
		if s.pending[id] == r {
			live += uint64(len(r.Op))
		}
	}
	if q.size() > 2*live {
		q.clear()
		s.pendingAtCheckpoint = nil
	}
	for _, r := range sortedByID(s.pendingAtCheckpoint) {
		if s.pending[r.ID] != r {
			c := change{Request: Request{ID: r.ID}, isFinish: true}
			for range r.Keys { // write placeholders, because the entry queue already stores the real outcomes
				c.outcomes = append(c.outcomes, Outcome{NotExecuted: true})
			}
			q.push(appendBytes(nil, c.encode()))
		}
	}
	for _, r := range sortedByID(s.pending) {
		if s.pendingAtCheckpoint[r.ID] != r {
			q.push(appendBytes(nil, change{Request: *r}.encode()))
		}
	}
	s.pendingAtCheckpoint = maps.Clone(s.pending)
}
