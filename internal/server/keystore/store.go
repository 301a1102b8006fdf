// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// Record is the state of an idempotency key.
type Record struct {
	Digest        [32]byte
	Pending, Lost bool
	Result        []byte
}

// Request is a protocol request that carries Count operations, some of which have keys.
type Request struct {
	ID    protocols.RequestKey
	Op    []byte
	Count int
	Keys  []Key
}

// Key is the idempotency key of the operation at Position in a request. Digest is that operation's SHA-256.
type Key struct {
	Name     string
	Digest   [32]byte
	Position int
}

// Outcome is the final state of the operation that belongs to a pending key. If NotExecuted is set, the key is deleted
// and may be passed to Begin again.
type Outcome struct {
	Result            []byte
	Lost, NotExecuted bool
}

// Store durably maps idempotency keys to results. It is safe for concurrent use. After a disk error or corruption, all
// further reads and writes fail.
type Store struct {
	config Config
	file   disk.File
	layout layout

	// writeMu serializes changes. It is acquired before mu.
	writeMu                       sync.Mutex
	journal                       journal
	blocks                        *blockAllocator
	pendingAtCheckpoint           map[protocols.RequestKey]*Request
	writtenChanges, syncedChanges uint64
	syncing                       bool
	syncDone                      sync.Cond

	// mu is never held during a write or a sync.
	mu             sync.Mutex
	failure        error
	queues         [queueCount]queue
	index          index
	pending        map[protocols.RequestKey]*Request
	pendingDigests map[string][32]byte
	expirySearch   expirySearch
}

// Get returns the record of a key, or nil if the key is unknown. It does not wait for a sync.
func (s *Store) Get(key string) (*Record, error) {
	hash := s.layout.hash(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != nil {
		return nil, s.failure
	}
	if digest, ok := s.pendingDigests[key]; ok {
		return &Record{Digest: digest, Pending: true}, nil
	}
	for _, offset := range s.index.find(hash, s.queues[entryQueue].Start) {
		if e, _, err := s.entryAt(offset); err != nil {
			return nil, s.failLocked(err)
		} else if e.key == key {
			return &e.Record, nil
		}
	}
	return nil, nil
}

// Pending returns the unfinished requests, ordered by id. The caller must not modify their slices.
func (s *Store) Pending() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Request
	for _, r := range sortedByID(s.pending) {
		all = append(all, *r)
	}
	return all
}

func sortedByID(requests map[protocols.RequestKey]*Request) []*Request {
	return slices.SortedFunc(maps.Values(requests), func(a, b *Request) int {
		return cmp.Or(cmp.Compare(a.ID.Client, b.ID.Client), cmp.Compare(a.ID.Timestamp, b.ID.Timestamp))
	})
}

// Begin records a request as pending, even if the store is full. The request's keys must not be in the store yet. When
// Begin returns, the request and all earlier changes are durable. Concurrent calls share a sync.
func (s *Store) Begin(r Request) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.commit(change{Request: r}); err != nil {
		return err
	}
	return s.awaitSync()
}

// Finish atomically completes a pending request, and stores one outcome for each of its keys. The change survives a
// process crash as soon as Finish returns. It survives a power cut only after the next Begin, Sync or Close.
func (s *Store) Finish(id protocols.RequestKey, outcomes []Outcome, now time.Time) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	return s.commit(change{Request: Request{ID: id}, isFinish: true, outcomes: outcomes, finishedAt: now.UnixNano()})
}

// Sync makes all earlier changes durable. It does not access the disk if they already are.
func (s *Store) Sync() error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	return s.awaitSync()
}

// Close syncs and unlocks the file.
func (s *Store) Close() error { return errors.Join(s.Sync(), s.file.Close()) }

// commit applies a change in memory and writes it to the file. The caller holds s.writeMu.
func (s *Store) commit(c change) error {
	s.mu.Lock()
	c.evictedUpTo = s.queues[entryQueue].Start
	s.mu.Unlock()
	data := c.encode()
	for s.syncing && !s.journal.fits(data) { // if two syncs overlap, one of them may miss a disk error
		s.syncDone.Wait()
	}
	s.mu.Lock()
	err := s.failure
	if err == nil {
		err = s.apply(data)
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	s.writtenChanges++
	if !s.journal.fits(data) {
		return s.fail(s.checkpoint())
	}
	return s.fail(s.journal.append(data))
}

// apply applies an encoded change to the state in memory. It keeps references into data.
func (s *Store) apply(data []byte) error {
	c, err := decodeChange(data)
	if err != nil {
		return err
	}
	if err := s.evictBefore(c.evictedUpTo); err != nil {
		return err
	}
	r := s.pending[c.ID]
	switch {
	case !c.isFinish && r != nil:
		return fmt.Errorf("request %v is already pending", c.ID)
	case !c.isFinish:
		s.pending[c.ID] = &c.Request
		for _, k := range c.Keys {
			s.pendingDigests[k.Name] = k.Digest
		}
		return nil
	case r == nil || len(r.Keys) != len(c.outcomes):
		return fmt.Errorf("request %v is not pending with %d keys", c.ID, len(c.outcomes))
	}
	delete(s.pending, c.ID)
	for i, k := range r.Keys {
		delete(s.pendingDigests, k.Name)
		if o := c.outcomes[i]; !o.NotExecuted {
			s.addEntry(entry{Record{Digest: k.Digest, Lost: o.Lost, Result: o.Result}, k.Name, c.ID, c.finishedAt})
		}
	}
	return nil
}

// awaitSync returns when all changes so far are durable. It releases s.writeMu while it waits or syncs.
func (s *Store) awaitSync() error {
	for needed := s.writtenChanges; s.syncedChanges < needed; {
		if err := s.fail(nil); err != nil {
			return err
		}
		if s.syncing {
			s.syncDone.Wait()
			continue
		}
		changes, sectors := s.writtenChanges, s.journal.skipToNextPage()
		s.syncing = true
		s.writeMu.Unlock()
		err := s.fail(s.file.Sync())
		s.writeMu.Lock()
		if s.syncing = false; err == nil {
			s.syncedChanges, s.journal.syncedSectors = changes, sectors
		}
		s.syncDone.Broadcast()
	}
	return nil
}

// fail records err unless it is nil, and returns the store's first failure, if any.
func (s *Store) fail(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failLocked(err)
}

func (s *Store) failLocked(err error) error {
	if s.failure == nil && err != nil {
		s.failure = fmt.Errorf("%s failed: %w; check the disk and restart the gateway. If the file is corrupt, "+
			"move it away; repeated idempotency keys then execute again", s.config.Path, err)
	}
	return s.failure
}
