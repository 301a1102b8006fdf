// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// A journal file holds a ring buffer of an account's latest calls, followed by the account's last unpaid response and
// its last paid response. Each account has its own file, so that one account's calls cannot evict those of other
// accounts. Writes are unbuffered, so they survive a crash of the process.
const (
	journalNameFormat = "%d.journal1" // account and format version
	callsPerJournal   = 1024
	entrySize         = 64
	responseAreaBytes = 2 * direct.MaxStored
	// maxIdleJournals is the maximum number of journals that stay open although they have no call in progress.
	maxIdleJournals = 64
)

type digest [16]byte

type journalEntry struct {
	Key, Request digest
	// Sequence starts at 1, and determines the position in the ring.
	Sequence uint64
	// Status is 0 until the call has an outcome.
	Status uint16
}

type journal struct {
	path     string
	refCount int // guarded by journals.mu

	mu                sync.Mutex
	file              *os.File // nil until the file exists
	hasUnsavedEntries bool
	entries           [callsPerJournal]journalEntry
	callStartTimes    [callsPerJournal]time.Time // for entries loaded from the file, the time of loading
	lastSequence      uint64
	// completeSince is the time since which every call is in the ring.
	completeSince time.Time
	runningCalls  map[digest]chan struct{}
}

type journals struct {
	dir string

	mu sync.Mutex
	// completeSince is the time from which the files have every call. That is the start of this process, because a power
	// cut may have lost earlier entries, or the time at which a journal with unsaved entries was last closed.
	completeSince time.Time
	openByAccount map[uint64]*journal
}

func (all *journals) acquire(account uint64) (j *journal, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if j = all.openByAccount[account]; j == nil {
		if j, err = openJournal(filepath.Join(all.dir, fmt.Sprintf(journalNameFormat, account)), all.completeSince); err != nil {
			return nil, err
		}
		all.closeIdle(maxIdleJournals - 1)
		all.openByAccount[account] = j
	}
	j.refCount++
	return j, nil
}

func (all *journals) release(j *journal) {
	all.mu.Lock()
	defer all.mu.Unlock()
	j.refCount--
}

// closeIdle closes unused journals while the number of open journals exceeds the argument "keep". The caller holds mu.
func (all *journals) closeIdle(keep int) {
	for account, j := range all.openByAccount {
		if len(all.openByAccount) > keep && j.refCount == 0 {
			_ = j.file.Close()
			if j.hasUnsavedEntries {
				all.completeSince = time.Now()
			}
			delete(all.openByAccount, account)
		}
	}
}

func openJournal(path string, completeSince time.Time) (*journal, error) {
	ring := make([]byte, callsPerJournal*entrySize)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		if _, err := f.ReadAt(ring, 0); err != nil && !errors.Is(err, io.EOF) {
			return nil, errors.Join(err, f.Close())
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	j := &journal{path: path, file: f, completeSince: completeSince, runningCalls: make(map[digest]chan struct{})}
	now := time.Now()
	for i := range j.entries {
		j.callStartTimes[i] = now
		_, _ = binary.Decode(ring[i*entrySize:], binary.BigEndian, &j.entries[i]) // cannot fail: an entry fits in entrySize
		j.lastSequence = max(j.lastSequence, j.entries[i].Sequence)
	}
	if j.lastSequence > callsPerJournal {
		j.completeSince = now
	}
	return j, nil
}

// lockCall locks an idempotency key. If another attempt with the same key is running, it waits for that attempt to end.
func (j *journal) lockCall(ctx context.Context, key digest) (unlock func(), err error) {
	for {
		j.mu.Lock()
		done, busy := j.runningCalls[key]
		if !busy {
			j.runningCalls[key] = make(chan struct{})
		}
		j.mu.Unlock()
		if !busy {
			return func() {
				j.mu.Lock()
				defer j.mu.Unlock()
				close(j.runningCalls[key])
				delete(j.runningCalls, key)
			}, nil
		}
		select {
		case <-done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// find returns the entry for an idempotency key, or the zero value. It also returns the time since which the journal is
// complete. If a call was made after that time and has no entry, it was not executed.
func (j *journal) find(key digest) (e journalEntry, completeSince time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := range j.entries {
		if j.entries[i].Key == key {
			return j.entries[i], j.completeSince
		}
	}
	return e, j.completeSince
}

// put appends the entry if its Sequence is 0. Otherwise it updates the existing entry, unless that has been evicted.
func (j *journal) put(e *journalEntry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e.Sequence == 0 {
		j.lastSequence++
		e.Sequence = j.lastSequence
		started := &j.callStartTimes[e.Sequence%callsPerJournal]
		if e.Sequence > callsPerJournal {
			j.completeSince = *started
		}
		*started = time.Now()
	} else if j.lastSequence-e.Sequence >= callsPerJournal {
		return nil
	}
	var b [entrySize]byte
	_, _ = binary.Encode(b[:], binary.BigEndian, e) // cannot fail: an entry fits in entrySize
	err := j.writeAt(b[:], int64(e.Sequence%callsPerJournal)*entrySize)
	if err == nil {
		j.entries[e.Sequence%callsPerJournal] = *e
	}
	return err
}

// putInMemory stores an entry that put could not write.
func (j *journal) putInMemory(e journalEntry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.lastSequence-e.Sequence < callsPerJournal {
		j.entries[e.Sequence%callsPerJournal] = e
		j.hasUnsavedEntries = true
	}
}

// writeAt writes to the file, and creates it if necessary. The caller holds mu.
func (j *journal) writeAt(b []byte, offset int64) (err error) {
	if j.file == nil {
		if j.file, err = os.OpenFile(j.path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
	}
	_, err = j.file.WriteAt(b, offset)
	return err
}

func responseOffset(paid bool) int64 {
	if paid {
		return callsPerJournal*entrySize + responseAreaBytes
	}
	return callsPerJournal * entrySize
}

// putResponse stores a call's response as a record with these fields: the record's length, a CRC-32, the call's
// sequence number, the headers as a line of JSON, and the body. It skips a response that does not fit.
func (j *journal) putResponse(e journalEntry, paid bool, h http.Header, body []byte) error {
	header, err := json.Marshal(h)
	b := slices.Concat(binary.BigEndian.AppendUint64(make([]byte, 8), e.Sequence), header, []byte{'\n'}, body)
	if err != nil || len(b) > responseAreaBytes {
		return err
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(b[8:]))
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.writeAt(b, responseOffset(paid))
}

// readResponse returns a call's response, if it is still stored.
func (j *journal) readResponse(e journalEntry, paid bool) (h http.Header, body []byte, ok bool) {
	b := make([]byte, responseAreaBytes)
	j.mu.Lock()
	n, _ := j.file.ReadAt(b, responseOffset(paid))
	j.mu.Unlock()
	size := binary.BigEndian.Uint32(b)
	if size < 16 || size > uint32(n) || binary.BigEndian.Uint32(b[4:]) != crc32.ChecksumIEEE(b[8:size]) ||
		binary.BigEndian.Uint64(b[8:]) != e.Sequence {
		return nil, nil, false
	}
	header, body, _ := bytes.Cut(b[16:size], []byte{'\n'})
	ok = json.Unmarshal(header, &h) == nil
	return h, body, ok
}
