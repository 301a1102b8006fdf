// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"bufio"
	"errors"
	"io"
	"time"
)

const (
	// keyOverheadBytes is the number of bytes that each key counts against Config.MaxBytes, in addition to its entry. It
	// accounts for the index, and thus bounds the memory that many short keys need. Even with this overhead, a key counts
	// for fewer bytes than it did in file format 1.
	keyOverheadBytes = 41
	// maxSearchedEntries bounds the entries that one call of isExpired reads.
	maxSearchedEntries = 1024
)

// ErrFull means that the store has reached its size limit, and that no key is old enough to be evicted.
var ErrFull = errors.New("the key store is full")

// MakeRoom evicts the oldest expired keys until the store is below its limit, or returns ErrFull. It evicts only keys
// whose space is needed, so a clock that jumps forward at boot does not empty the store.
func (s *Store) MakeRoom(now time.Time) error {
	for {
		if evicted, err := s.evictIfFull(now); !evicted {
			return err
		}
	}
}

func (s *Store) bytesTowardsLimit() uint64 {
	return s.queues[entryQueue].size() + s.queues[indexQueue].size()/indexWordSize*keyOverheadBytes
}

func (s *Store) evictIfFull(now time.Time) (evicted bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != nil || s.bytesTowardsLimit() < max(s.config.MaxBytes, 1) {
		return false, s.failure
	}
	oldest, data, err := s.entryAt(s.queues[entryQueue].Start)
	if err != nil {
		return false, s.failLocked(err)
	}
	if expired, err := s.isExpired(oldest, now); err != nil {
		return false, s.failLocked(err)
	} else if !expired {
		return false, ErrFull
	}
	s.removeOldest(oldest, data)
	return true, nil
}

// isExpired reports whether the oldest entry may be evicted. An entry that a wrong clock has dated in the future would
// block all eviction until that date. Its age is therefore the sum of two parts:
//   - The time from its date to that of the last entry that is also dated in the future. The same clock dated both.
//   - The age of the next entry, or if there is none, the time since this process found the store in that state.
func (s *Store) isExpired(oldest entry, now time.Time) (bool, error) {
	at, q, search := oldest.finishedAt, &s.queues[entryQueue], &s.expirySearch
	if at <= now.UnixNano() {
		*search = expirySearch{}
		return now.Sub(time.Unix(0, at)) >= s.config.Retention, nil
	}
	if search.offset < q.Start || search.lastFutureDate <= now.UnixNano() {
		*search = expirySearch{offset: q.Start, lastFutureDate: at, beganAt: now}
	}
	age := now.Sub(search.beganAt)
	for i := 0; search.offset < q.End && i < maxSearchedEntries; i++ {
		e, data, err := s.entryAt(search.offset)
		if err != nil {
			return false, err
		}
		if e.finishedAt <= now.UnixNano() {
			age = now.Sub(time.Unix(0, e.finishedAt))
			break
		}
		search.offset += uint64(len(data))
		search.lastFutureDate = e.finishedAt
	}
	return age >= s.config.Retention-max(time.Duration(search.lastFutureDate-at), 0), nil
}

// expirySearch is the progress of isExpired through entries that are dated in the future.
type expirySearch struct {
	offset         uint64 // of the next entry to read
	lastFutureDate int64
	beganAt        time.Time
}

// evictBefore evicts all entries before an offset. Recovery uses it to replay evictions.
func (s *Store) evictBefore(offset uint64) error {
	for q := &s.queues[entryQueue]; q.Start < offset; {
		e, data, err := s.entryAt(q.Start)
		if err != nil {
			return err
		}
		s.removeOldest(e, data)
	}
	return nil
}

func (s *Store) addEntry(e entry) {
	hash, offset := s.layout.hash(e.key), s.queues[entryQueue].End
	data := e.encode(offset)
	s.queues[entryQueue].push(data)
	s.queues[indexQueue].push(indexWord(hash, len(data)))
	s.index.add(hash, offset)
}

func (s *Store) removeOldest(e entry, data []byte) {
	hash := s.layout.hash(e.key)
	s.queues[entryQueue].pop(data)
	s.queues[indexQueue].pop(indexWord(hash, len(data)))
	s.index.removeOldest(hash)
}

func (s *Store) entryAt(offset uint64) (entry, []byte, error) {
	return s.readEntry(s.queues[entryQueue].readerFrom(offset), offset)
}

// readEntry returns an entry and its encoding. The reader is positioned at offset.
func (s *Store) readEntry(r io.Reader, offset uint64) (entry, []byte, error) {
	data := make([]byte, lengthSize)
	if _, err := io.ReadFull(r, data); err != nil {
		return entry{}, nil, err
	}
	n := uint64(bigEndian.Uint32(data))
	if n < lengthSize || n >= 1<<lengthBits || offset+n > s.queues[entryQueue].End {
		return entry{}, nil, corruptionErrorf("invalid length of the entry at %d", offset)
	}
	data = append(data, make([]byte, n-lengthSize)...)
	if _, err := io.ReadFull(r, data[lengthSize:]); err != nil {
		return entry{}, nil, err
	}
	e, err := decodeEntry(data, offset)
	return e, data, err
}

// eachEntry visits the finished keys, oldest first.
func (s *Store) eachEntry(visit func(entry) error) error {
	q := &s.queues[entryQueue]
	r := bufio.NewReaderSize(q.readerFrom(q.Start), blockSize)
	for offset := q.Start; offset < q.End; {
		e, data, err := s.readEntry(r, offset)
		if err != nil {
			return err
		}
		if err := visit(e); err != nil {
			return err
		}
		offset += uint64(len(data))
	}
	return nil
}
