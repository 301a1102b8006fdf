// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// Policy determines when records are synced to disk.
type Policy string

// Policies.
const (
	// Always: a record is reported durable after a sync.
	Always Policy = "always"
	// Never: a record is reported durable once it is written to the operating system. It survives a process crash, but
	// not a machine crash.
	Never Policy = "never"
	// Drill is like Always, but keeps writes in memory until they are synced. Killing the process then loses as much as
	// a machine crash would, whereas with Always the operating system retains unsynced writes. It is for recovery tests
	// and failure drills.
	Drill Policy = "drill"
)

// Options configures a log. A zero field selects the default.
type Options struct {
	// Policy determines when records are synced; the default is [Always].
	Policy Policy
	// Segment is the size of a segment in bytes, allocated in advance; 8 MiB by default.
	Segment int
	// Garbage is an allowance of dead (superseded) bytes; 64 MiB by default. Once the dead bytes exceed Garbage plus four
	// times the live bytes, live records are rewritten to free the oldest segments. The log's size is therefore at most
	// Garbage plus five times the live bytes plus two segments.
	Garbage int64
	// Pending limits the bytes waiting to be written; 64 MiB by default. Above the limit, [Log.Full] returns true.
	Pending int
	// Durable is called by the writer goroutine after each group commit, with the index of the last durable record.
	Durable func(lsn uint64)
	// Failed is called once with the error after which no more records become durable.
	Failed func(error)

	// Owner identifies the node that owns the log, so that the callback Check can reject another node's log. It is stored
	// when the log is created, and by [Log.Confirm]. It has at most 4096 bytes.
	Owner []byte
	// Life is the minimum number of the new incarnation.
	Life uint64
	// Birth is the generation number for a new log. It must be greater than the generation number of every log that the
	// owner has lost.
	Birth uint64
	// Lost, if set, makes Open treat the log as corrupt even if it appears intact. The error gives the reason.
	Lost error
	// Check is called with the recovered contents before anything is written. If Check returns an error, Open fails with
	// that error.
	Check func(*Recovery) error
	// Beside is called for each group commit and returns metadata to store with the group. It returns the complete
	// metadata, or nil if the metadata is unchanged. It must not call methods of the log.
	Beside func() []byte
	// Disk is the file system; nil means the real one.
	Disk disk.Disk
}

// Log is an open log. Its methods may be called from any goroutine.
type Log struct {
	root string // the directory passed to Open
	dir  string // the directory of segments and bodies
	opt  Options

	// Owned by the caller of Open, and afterwards by the writer goroutine.
	w                       writer
	lastSegmentNumber       uint64
	lastChecksum            uint32   // checksum of the last group
	recoveredRecords        []Record // recovered live records, in their stored form
	generation, incarnation uint64
	legacyDir               string // directory of a log of format 1, or ""

	mu                  sync.Mutex
	wake                sync.Cond
	buf                 []byte         // the next group: space for its header, then records
	pendingRecordCount  int            // number of records in buf
	pendingBodies       []*pendingBody // external bodies and states of the records in buf
	pendingBodyBytes    int            // total size of the external bodies
	spareBuf            []byte         // the previous group's buffer, for reuse
	lastNonLazyIndex    uint64         // index of the last record that is not lazy
	syncUpTo            uint64         // records up to this index must be synced now
	nextIndex           uint64
	durableIndex        uint64
	closing             bool
	abandoned           bool
	crashSimulatingDisk *disk.Forgetful // set if the policy is Drill
	err                 error
	durableChanged      sync.Cond // signalled when durableIndex or err changes

	liveIndex liveIndex
	segments  []segment // in ascending order
	syncCount uint64

	statesCreated atomic.Uint64 // number of states created in this incarnation
	done          chan struct{}

	background sync.WaitGroup // see runInBackground
	stopping   atomic.Bool
}

// segment describes a segment file.
type segment struct {
	number, firstIndex uint64
	bytes              int64 // total size of its groups
}

// Open opens and reads the log in a directory, which it creates if necessary. A corrupt log is moved aside and reported
// in Recovery. An error means that the disk is unusable or the log has another owner; nothing is changed in that case.
// The caller must ensure that only one process opens the log.
func Open(dir string, opt Options) (*Log, *Recovery, error) {
	if opt.Policy == "" {
		opt.Policy = Always
	}
	if opt.Policy != Always && opt.Policy != Never && opt.Policy != Drill {
		return nil, nil, fmt.Errorf("wal: unknown policy %q; use %q, %q or %q", opt.Policy, Always, Never, Drill)
	}
	if opt.Segment == 0 {
		opt.Segment = 8 << 20
	}
	if opt.Garbage == 0 {
		opt.Garbage = 64 << 20
	}
	if opt.Pending == 0 {
		opt.Pending = 64 << 20
	}
	if opt.Disk == nil {
		opt.Disk = disk.Real{}
	}
	l := &Log{root: dir, opt: opt, liveIndex: newLiveIndex(), done: make(chan struct{})}
	l.wake.L, l.durableChanged.L = &l.mu, &l.mu
	l.w = writer{disk: opt.Disk, segmentSize: int64(opt.Segment)}
	switch opt.Policy {
	case Never:
		l.w.disk = disk.Unsynced{Disk: opt.Disk}
	case Drill:
		l.crashSimulatingDisk = &disk.Forgetful{Disk: opt.Disk}
		l.w.disk = l.crashSimulatingDisk
	}
	rec, err := l.open()
	if err != nil {
		return nil, nil, fmt.Errorf("wal: %s: %w", dir, err)
	}
	go l.writeLoop()
	return l, rec, nil
}

// maxReusedBufferBytes is the capacity of the largest buffer that is reused for the next group.
const maxReusedBufferBytes = 1 << 20

// Append adds a record and returns its index. It copies the body and never blocks. The record becomes durable after
// Kick, Wait or Flush, or when enough data is pending. After a disk failure, the returned index never becomes durable.
func (l *Log) Append(r Record) uint64 { return l.add(r, false) }

// AppendOwned is like Append but does not copy the body, which the caller must not modify afterwards.
func (l *Log) AppendOwned(r Record) uint64 { return l.add(r, true) }

func (l *Log) add(r Record, owned bool) uint64 {
	if r.State != nil {
		r.State.finishWriting()
	}
	if n := int64(len(r.Body)); n > MaxBody {
		l.abort(fmt.Errorf("wal: %s: a record has %d bytes; at most %d are allowed", l.root, n, int64(MaxBody)))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.append(&r)
	}
	if r.State != nil {
		return l.appendState(&r)
	}
	if len(r.Body) < minExternalBodyBytes {
		return l.append(&r)
	}
	if !owned {
		r.Body = slices.Clone(r.Body)
	}
	return l.appendWithExternalBody(&r)
}

// abort fails the log: no further record becomes durable, and Options.Failed is called with err.
func (l *Log) abort(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
		l.durableChanged.Broadcast()
		l.wake.Signal()
	}
}

// append puts a record into the next group.
func (l *Log) append(r *Record) uint64 {
	index := l.nextIndex
	l.nextIndex++
	if l.err != nil {
		return index
	}
	if l.pendingRecordCount == 0 {
		l.buf, l.spareBuf = append(l.spareBuf[:0], make([]byte, groupHeaderSize)...), nil
	}
	l.buf = r.append(l.buf)
	l.pendingRecordCount++
	l.liveIndex.add(r, index)
	if r.Kind&^fileFlags != Lazy {
		l.lastNonLazyIndex = index
	}
	if l.pendingBytes() > l.opt.Pending/2 {
		l.requestSync(index)
	}
	return index
}

// pendingBytes returns the number of bytes that wait to be written.
func (l *Log) pendingBytes() int { return len(l.buf) + l.pendingBodyBytes }

// requestSync wakes the writer goroutine to make the records up to index durable.
func (l *Log) requestSync(index uint64) {
	if index > l.syncUpTo {
		l.syncUpTo = index
		l.wake.Signal()
	}
}

// Kick starts making all appended non-lazy records durable. A lane calls it after each iteration of its event loop, so
// that one sync covers all records of that iteration.
func (l *Log) Kick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requestSync(l.lastNonLazyIndex)
}

// Flush starts making all appended records durable and does not wait. Hosts call it periodically, so that lazy records
// are eventually synced.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requestSync(l.nextIndex - 1)
}

// Note starts a write of the metadata that the callback Options.Beside returns, even if there is no new record. It does
// not wait until the metadata is durable.
func (l *Log) Note() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appendMetadata()
	l.requestSync(l.nextIndex - 1)
}

// Full reports whether so much data is waiting to be written that the lanes should pause.
func (l *Log) Full() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pendingBytes() > l.opt.Pending
}

// Durable returns the number of the last durable record.
func (l *Log) Durable() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durableIndex
}

// Syncs returns how many groups were written.
func (l *Log) Syncs() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.syncCount
}

// Size returns two sizes in bytes: the total of all written and pending records, and the total of the live records.
// Bodies stored in separate files are not counted.
func (l *Log) Size() (total, alive int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totalBytes(), l.liveIndex.liveBytes
}

func (l *Log) totalBytes() int64 {
	total := int64(len(l.buf))
	for _, s := range l.segments {
		total += s.bytes
	}
	return total
}

// Confirm durably marks the log as complete. Call it after checking that no peer has a watermark (a stored position of
// this log) beyond the log's end. Until then, a truncated log cannot be distinguished from a complete one; see
// Recovery.Whole.
func (l *Log) Confirm() error {
	l.mu.Lock()
	b := logIdentity{generation: l.generation, knownEndIndex: knownEndConfirmed, incarnation: l.incarnation, owner: l.opt.Owner}
	index := l.append(&Record{Path: identityPath, Kind: Compact, Body: b.append(nil)})
	l.mu.Unlock()
	return l.Wait(index)
}

// Wait blocks until a record is durable, or returns the error that prevents it.
func (l *Log) Wait(lsn uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.requestSync(lsn)
	}
	for l.durableIndex < lsn && l.err == nil {
		l.durableChanged.Wait()
	}
	if l.durableIndex >= lsn {
		return nil
	}
	return l.err
}

// ErrClosed is returned for a record that cannot become durable because the log is closed.
var ErrClosed = errors.New("wal: the log is closed")

// errAbandoned is returned for a record that cannot become durable because the log was abandoned.
var errAbandoned = errors.New("wal: the log was abandoned")

// Close makes all appended records durable and closes the log.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		<-l.done
		return nil
	}
	l.closing = true
	l.wake.Signal()
	l.mu.Unlock()
	<-l.done
	l.stopBackground()
	l.mu.Lock()
	err := l.err
	if err == nil {
		l.err = ErrClosed
	}
	l.durableChanged.Broadcast()
	l.mu.Unlock()
	return errors.Join(err, l.w.close())
}

// Abandon closes the log as a process crash would, without further writes or callbacks. A group that is being written
// may or may not become durable.
func (l *Log) Abandon() error {
	l.mu.Lock()
	first := !l.closing
	if first {
		l.closing, l.abandoned = true, true
		if l.crashSimulatingDisk != nil {
			l.crashSimulatingDisk.Dead.Store(true)
		}
		l.buf, l.pendingRecordCount, l.pendingBodies, l.pendingBodyBytes = nil, 0, nil, 0
		if l.err == nil {
			l.err = errAbandoned
		}
		l.wake.Signal()
		l.durableChanged.Broadcast()
	}
	l.mu.Unlock()
	<-l.done
	l.stopBackground()
	if !first {
		return nil
	}
	return l.w.close()
}

// batch holds the records and files of one group commit while they are being written.
type batch struct {
	group
	buf           []byte
	bodies        []*pendingBody
	deadBodyFiles []uint64 // body files to remove once the group is durable
}

// takeBatch removes the pending records and returns them as one group commit.
//
// The group's header names the oldest segment that recovery needs. That calculation already ignores the records that
// this group supersedes. This is safe, because the header and the superseding records become durable together.
func (l *Log) takeBatch() *batch {
	b := &batch{buf: l.buf, bodies: l.pendingBodies, deadBodyFiles: l.liveIndex.deadBodyFiles}
	b.firstIndex, b.recordCount = l.nextIndex-uint64(l.pendingRecordCount), uint32(l.pendingRecordCount)
	l.buf, l.pendingRecordCount, l.pendingBodies, l.pendingBodyBytes, l.liveIndex.deadBodyFiles = nil, 0, nil, 0, nil
	b.firstNeededSegment = l.w.segmentFor(len(b.buf))
	if least := l.liveIndex.minIndex(b.firstIndex); least < b.firstIndex {
		for _, s := range l.segments {
			if s.firstIndex <= least {
				b.firstNeededSegment = s.number
			}
		}
	}
	return b
}

// writeLoop writes groups until the log is closed or the disk fails.
func (l *Log) writeLoop() {
	defer close(l.done)
	for {
		l.mu.Lock()
		for l.syncUpTo <= l.durableIndex && !l.closing && l.err == nil {
			l.wake.Wait()
		}
		if l.pendingRecordCount > 0 && l.err == nil {
			l.rewriteOldRecords()
			l.appendMetadata()
		}
		if l.pendingRecordCount == 0 || l.err != nil {
			err, ended := l.err, l.abandoned
			l.mu.Unlock()
			if err != nil && !ended {
				l.reportFailure(err)
			}
			return // the log is closing, or has failed, for example on an oversized record
		}
		b := l.takeBatch()
		l.mu.Unlock()

		err := writeBodies(l.w.disk, l.dir, b)
		if err == nil {
			err = l.w.write(&b.group, b.buf)
		}
		l.mu.Lock()
		if l.abandoned {
			l.mu.Unlock()
			return
		}
		if err != nil {
			l.err = fmt.Errorf("wal: %s: %w", l.root, err)
			l.durableChanged.Broadcast()
			l.mu.Unlock()
			l.reportFailure(l.err)
			return
		}
		gone := l.markDurable(b)
		l.durableChanged.Broadcast()
		last := l.durableIndex
		l.mu.Unlock()
		if l.opt.Durable != nil {
			l.opt.Durable(last)
		}
		l.removeDeadFiles(gone, b.deadBodyFiles)
	}
}

func (l *Log) reportFailure(err error) {
	if l.opt.Failed != nil {
		l.opt.Failed(err)
	}
}

// appendMetadata appends the result of Options.Beside, if it has changed.
func (l *Log) appendMetadata() {
	if l.opt.Beside == nil {
		return
	}
	if data := l.opt.Beside(); data != nil {
		l.append(&Record{Path: metadataPath, Kind: Compact, Body: data})
	}
}

// markDurable updates the log's state after a group has become durable, and returns the segments that are no longer
// needed.
func (l *Log) markDurable(b *batch) (gone []segment) {
	l.durableIndex = b.firstIndex + uint64(b.recordCount) - 1
	l.syncCount++
	if cap(b.buf) <= maxReusedBufferBytes && l.spareBuf == nil {
		l.spareBuf = b.buf[:0]
	}
	if last := len(l.segments) - 1; last < 0 || l.segments[last].number != l.w.segmentNumber {
		l.segments = append(l.segments, segment{number: l.w.segmentNumber, firstIndex: b.firstIndex})
	}
	l.segments[len(l.segments)-1].bytes += int64(len(b.buf))
	n := 0
	for n < len(l.segments) && l.segments[n].number < b.firstNeededSegment {
		n++
	}
	gone = slices.Clone(l.segments[:n])
	l.segments = slices.Delete(l.segments, 0, n)
	return gone
}

// ReplaceFile replaces a small file atomically and durably: after a crash it holds either the old or the new text.
func ReplaceFile(path, text string) error { return disk.Replace(path, []byte(text)) }
