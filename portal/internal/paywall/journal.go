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
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// A journal file has a ring of an account's latest calls, followed by its last unpaid and its last paid response. Each
// account has its own, so that it cannot evict the calls of others. Writes survive a crash of the process at once.
const (
	journalName  = "%d.journal1" // account and format version
	journalCalls = 1024
	entrySize    = 64
	responseArea = 2 * direct.MaxStored
	// maxIdleJournals bounds the open journals without a call in progress.
	maxIdleJournals = 64
)

type digest [16]byte

type entry struct {
	Key, Request digest
	// Sequence starts at 1, and determines the position in the ring.
	Sequence uint64
	// Status is 0 until the call has an outcome.
	Status uint16
}

type journal struct {
	file  *os.File
	users int // guarded by journals.mu

	mu       sync.Mutex
	entries  [journalCalls]entry
	started  [journalCalls]time.Time // an upper bound for calls from before the journal was opened
	sequence uint64
	// completeSince is the time since which every call is in the ring.
	completeSince time.Time
	running       map[digest]chan struct{}
}

type journals struct {
	dir string
	// started is the start of the process. A power cut may have lost earlier entries.
	started time.Time

	mu   sync.Mutex
	open map[uint64]*journal
}

func (all *journals) acquire(account uint64) (j *journal, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if j = all.open[account]; j == nil {
		if j, err = openJournal(filepath.Join(all.dir, fmt.Sprintf(journalName, account)), all.started); err != nil {
			return nil, err
		}
		all.closeIdle(maxIdleJournals - 1)
		all.open[account] = j
	}
	j.users++
	return j, nil
}

func (all *journals) release(j *journal) {
	all.mu.Lock()
	defer all.mu.Unlock()
	j.users--
}

// closeIdle closes unused journals until at most keep are open. The caller holds mu.
func (all *journals) closeIdle(keep int) {
	for account, j := range all.open {
		if len(all.open) > keep && j.users == 0 {
			_ = j.file.Close()
			delete(all.open, account)
		}
	}
}

func openJournal(path string, completeSince time.Time) (*journal, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	ring := make([]byte, journalCalls*entrySize)
	if _, err := f.ReadAt(ring, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, f.Close())
	}
	j := &journal{file: f, completeSince: completeSince, running: make(map[digest]chan struct{})}
	now := time.Now()
	for i := range j.entries {
		j.started[i] = now
		_, _ = binary.Decode(ring[i*entrySize:], binary.BigEndian, &j.entries[i]) // cannot fail: an entry fits in entrySize
		j.sequence = max(j.sequence, j.entries[i].Sequence)
	}
	if j.sequence > journalCalls {
		j.completeSince = now
	}
	return j, nil
}

// lock waits for a running attempt of the same call.
func (j *journal) lock(ctx context.Context, key digest) (unlock func(), err error) {
	for {
		j.mu.Lock()
		done, busy := j.running[key]
		if !busy {
			j.running[key] = make(chan struct{})
		}
		j.mu.Unlock()
		if !busy {
			return func() {
				j.mu.Lock()
				defer j.mu.Unlock()
				close(j.running[key])
				delete(j.running, key)
			}, nil
		}
		select {
		case <-done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// find returns the entry of a call, or the zero value, and the time since which a missing entry proves that the call
// was not executed.
func (j *journal) find(key digest) (e entry, completeSince time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := range j.entries {
		if j.entries[i].Key == key {
			return j.entries[i], j.completeSince
		}
	}
	return e, j.completeSince
}

// put adds an entry whose Sequence is 0, and otherwise updates it unless it was evicted.
func (j *journal) put(e *entry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e.Sequence == 0 {
		j.sequence++
		e.Sequence = j.sequence
		started := &j.started[e.Sequence%journalCalls]
		if e.Sequence > journalCalls {
			j.completeSince = *started
		}
		*started = time.Now()
	} else if j.sequence-e.Sequence >= journalCalls {
		return nil
	}
	var b [entrySize]byte
	_, _ = binary.Encode(b[:], binary.BigEndian, e) // cannot fail: an entry fits in entrySize
	_, err := j.file.WriteAt(b[:], int64(e.Sequence%journalCalls)*entrySize)
	if err == nil {
		j.entries[e.Sequence%journalCalls] = *e
	}
	return err
}

func responseOffset(paid bool) int64 {
	if paid {
		return journalCalls*entrySize + responseArea
	}
	return journalCalls * entrySize
}

// putResponse stores length, CRC-32, the call's sequence number, the headers as a line of JSON, and the body. It skips
// a response that does not fit.
func (j *journal) putResponse(e entry, paid bool, h http.Header, body []byte) error {
	header, err := json.Marshal(h)
	b := slices.Concat(binary.BigEndian.AppendUint64(make([]byte, 8), e.Sequence), header, []byte{'\n'}, body)
	if err != nil || len(b) > responseArea {
		return err
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(b[8:]))
	j.mu.Lock()
	defer j.mu.Unlock()
	_, err = j.file.WriteAt(b, responseOffset(paid))
	return err
}

// response returns a call's response, if it is still stored.
func (j *journal) response(e entry, paid bool) (h http.Header, body []byte, ok bool) {
	b := make([]byte, responseArea)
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
