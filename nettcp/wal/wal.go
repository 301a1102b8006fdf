// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/disk"
)

// Policy says when the disk is asked to make records durable.
type Policy string

// Policies.
const (
	// Always: a record is reported durable after a sync.
	Always Policy = "always"
	// Never: a record is reported durable when the operating system has it. It survives
	// the death of the process, not that of the machine.
	Never Policy = "never"
	// Drill is Always on a disk that forgets: what is written reaches the file with the sync
	// that makes it durable, and not before. The death of the process then costs what the
	// failure of the machine would, which Always alone does not show: there the operating
	// system keeps what a killed process had written and not synced. It is for tests of
	// recovery and for drills.
	Drill Policy = "drill"
)

// Options of a log. The zero value of each field is its default.
type Options struct {
	// Policy of syncs; Always by default.
	Policy Policy
	// Segment is the size of a segment in bytes, allocated in advance; 8 MiB by default.
	Segment int
	// Garbage is how many dead bytes the log holds before live records are written again
	// to free its front; 64 MiB by default. It holds no more than this and four times
	// what is alive, and two segments.
	Garbage int64
	// Pending bounds what waits for the disk, in bytes; 64 MiB by default. Beyond it
	// Full says that the lanes must stop.
	Pending int
	// Durable is told, from the goroutine that writes, up to which record the log is
	// durable now, after every group.
	Durable func(lsn uint64)
	// Failed is told once why nothing becomes durable any more.
	Failed func(error)

	// Owner names the writer, for Check: a log that begins, and one that is confirmed, belongs to it. At most 4096 bytes.
	Owner []byte
	// Life is the least number of the life that begins.
	Life uint64
	// Birth tells a log that begins from those that its owner had before and lost: it has to
	// be larger than theirs.
	Birth uint64
	// Lost says why the log is not to be used though it may look whole; it is treated as a
	// damaged one.
	Lost error
	// Check is shown what is there before anything is written. Its error is that of Open.
	Check func(*Recovery) error
	// Beside is asked for every group what else is to be durable with it: all of that, or
	// nil if it is what it was. It must not call the log.
	Beside func() []byte
	// Disk is where the files are; nil is the disk of the machine.
	Disk disk.Disk
}

// Log is an open log. Its methods may be called from any goroutine.
type Log struct {
	root string // the directory that it was opened in
	dir  string // of segments and bodies
	opt  Options

	// Of the one who opens it, then of the goroutine that writes.
	w           writer
	lastSegment uint64
	sum         uint32   // of the last group
	alive       []Record // as they stand on the disk
	birth, life uint64
	former      string // directory of a log of an earlier format, "" if there is none

	mu        sync.Mutex
	wake      sync.Cond
	buf       []byte  // the next group: room for its header, then records
	count     int     // of records in it
	apart     []*body // of records in it
	apartSize int     // of these, in bytes
	spare     []byte  // room that was that of the last group
	asked     uint64  // last record that is not lazy
	forced    uint64  // last record that is to be synced now
	next      uint64
	durable   uint64
	closing   bool
	abandoned bool
	forgets   *disk.Forgetful // with Drill
	err       error
	idle      sync.Cond // durable or err changed

	account  account
	segments []segment // that are on the disk, ascending
	syncs    uint64

	states atomic.Uint64 // begun in this life
	done   chan struct{}
}

// segment is one on the disk.
type segment struct {
	number, first uint64
	bytes         int64 // of groups
}

// Open opens the log in a directory, which is made if need be, and reads it. A damaged
// log is moved aside and reported; an error means that the disk could not be used, or that the log
// is another's, and then nothing was changed. Only one process may have it open: the caller sees to
// that.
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
	l := &Log{root: dir, opt: opt, account: newAccount(), done: make(chan struct{})}
	l.wake.L, l.idle.L = &l.mu, &l.mu
	l.w = writer{disk: opt.Disk, size: int64(opt.Segment)}
	switch opt.Policy {
	case Never:
		l.w.disk = disk.Unsynced{Disk: opt.Disk}
	case Drill:
		l.forgets = &disk.Forgetful{Disk: opt.Disk}
		l.w.disk = l.forgets
	}
	rec, err := l.open()
	if err != nil {
		return nil, nil, fmt.Errorf("wal: %s: %w", dir, err)
	}
	go l.run()
	return l, rec, nil
}

// groupRoom is the room that is kept for the next group, in bytes.
const groupRoom = 1 << 20

// Append adds a record and returns its number. It never blocks. The body is copied. The
// record becomes durable when Kick, Wait or Flush asks for it, or when much waits. After
// a failure of the disk it returns a number that never becomes durable.
func (l *Log) Append(r Record) uint64 { return l.add(r, false) }

// AppendOwned is Append for a large body that nobody changes any more: it is not copied.
func (l *Log) AppendOwned(r Record) uint64 { return l.add(r, true) }

func (l *Log) add(r Record, owned bool) uint64 {
	if r.State != nil {
		r.State.end()
	}
	if n := len(r.Body); n > MaxBody {
		l.breakOff(fmt.Errorf("wal: %s: a record has %d bytes; at most %d are allowed", l.root, n, MaxBody))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.append(&r)
	}
	if r.State != nil {
		return l.appendState(&r)
	}
	if len(r.Body) < apartFrom {
		return l.append(&r)
	}
	if !owned {
		r.Body = slices.Clone(r.Body)
	}
	return l.appendApart(&r)
}

// breakOff ends the log after an error: nothing becomes durable any more, and Options.Failed is told why.
func (l *Log) breakOff(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
		l.idle.Broadcast()
		l.wake.Signal()
	}
}

// append puts a record into the next group.
func (l *Log) append(r *Record) uint64 {
	index := l.next
	l.next++
	if l.err != nil {
		return index
	}
	if l.count == 0 {
		l.buf, l.spare = append(l.spare[:0], make([]byte, groupHeader)...), nil
	}
	l.buf = r.append(l.buf)
	l.count++
	l.account.note(r, index)
	if r.Kind&^aside != Lazy {
		l.asked = index
	}
	if l.waiting() > l.opt.Pending/2 {
		l.force(index)
	}
	return index
}

// waiting is how many bytes wait for the disk.
func (l *Log) waiting() int { return len(l.buf) + l.apartSize }

// force has records up to index made durable now.
func (l *Log) force(index uint64) {
	if index > l.forced {
		l.forced = index
		l.wake.Signal()
	}
}

// Kick has everything made durable that was appended so far and is not lazy. A lane calls it
// at the end of each of its turns, so that one sync serves all that it logged meanwhile.
func (l *Log) Kick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.force(l.asked)
}

// Flush asks for everything appended so far to become durable, without waiting. Hosts call
// it now and then, so that lazy records do not wait for ever.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.force(l.next - 1)
}

// Note has what Options.Beside gives made durable though no record goes with it, without waiting.
func (l *Log) Note() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enclose()
	l.force(l.next - 1)
}

// Full reports whether so much waits for the disk that the lanes should stop.
func (l *Log) Full() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waiting() > l.opt.Pending
}

// Durable returns the number of the last durable record.
func (l *Log) Durable() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durable
}

// Syncs returns how many groups were written.
func (l *Log) Syncs() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.syncs
}

// Size returns the bytes of all records on the disk or waiting for it, and of those alive.
// Bodies that lie apart do not count.
func (l *Log) Size() (total, alive int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total(), l.account.alive
}

func (l *Log) total() int64 {
	total := int64(len(l.buf))
	for _, s := range l.segments {
		total += s.bytes
	}
	return total
}

// Confirm notes that no peer remembers more of this log than it holds, and returns when that is
// durable. Until then a log that lost its end is not told from one that is whole: see Recovery.Whole.
func (l *Log) Confirm() error {
	l.mu.Lock()
	b := beginning{birth: l.birth, whole: confirmed, life: l.life, owner: l.opt.Owner}
	index := l.append(&Record{Path: aboutPath, Kind: Compact, Body: b.append(nil)})
	l.mu.Unlock()
	return l.Wait(index)
}

// Wait returns when a record is durable, or why it never will be.
func (l *Log) Wait(lsn uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.force(lsn)
	}
	for l.durable < lsn && l.err == nil {
		l.idle.Wait()
	}
	if l.durable >= lsn {
		return nil
	}
	return l.err
}

// ErrClosed is why a record of a closed log never becomes durable.
var ErrClosed = errors.New("wal: the log is closed")

// errAbandoned is why nothing becomes durable in a log that was abandoned.
var errAbandoned = errors.New("wal: the log was abandoned")

// Close makes everything durable that was appended and closes the log.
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
	l.mu.Lock()
	err := l.err
	if err == nil {
		l.err = ErrClosed
	}
	l.idle.Broadcast()
	l.mu.Unlock()
	return errors.Join(err, l.w.close())
}

// Abandon closes the log as the death of its process would: nothing is written any more, and
// nobody is told. A group that is being written may become durable, or not.
func (l *Log) Abandon() error {
	l.mu.Lock()
	first := !l.closing
	if first {
		l.closing, l.abandoned = true, true
		if l.forgets != nil {
			l.forgets.Dead.Store(true)
		}
		l.buf, l.count, l.apart, l.apartSize = nil, 0, nil, 0
		if l.err == nil {
			l.err = errAbandoned
		}
		l.wake.Signal()
		l.idle.Broadcast()
	}
	l.mu.Unlock()
	<-l.done
	if !first {
		return nil
	}
	return l.w.close()
}

// batch is a group that is being written.
type batch struct {
	group
	buf   []byte
	apart []*body
	dead  []uint64 // bodies that nobody needs once it is durable
}

// take takes what waits as a group. What the group compacts is dead as soon as it is durable, so
// its front may say so.
func (l *Log) take() *batch {
	b := &batch{buf: l.buf, apart: l.apart, dead: l.account.dead}
	b.first, b.count = l.next-uint64(l.count), uint32(l.count)
	l.buf, l.count, l.apart, l.apartSize, l.account.dead = nil, 0, nil, 0, nil
	b.front = l.w.place(len(b.buf))
	if least := l.account.least(b.first); least < b.first {
		for _, s := range l.segments {
			if s.first <= least {
				b.front = s.number
			}
		}
	}
	return b
}

// run writes groups until the log is closed or the disk fails.
func (l *Log) run() {
	defer close(l.done)
	for {
		l.mu.Lock()
		for l.forced <= l.durable && !l.closing && l.err == nil {
			l.wake.Wait()
		}
		if l.count > 0 && l.err == nil {
			l.clean()
			l.enclose()
		}
		if l.count == 0 || l.err != nil {
			err, ended := l.err, l.abandoned
			l.mu.Unlock()
			if err != nil && !ended {
				l.fail(err)
			}
			return // closing, or a record that is too large
		}
		b := l.take()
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
			l.idle.Broadcast()
			l.mu.Unlock()
			l.fail(l.err)
			return
		}
		gone := l.wrote(b)
		l.idle.Broadcast()
		last := l.durable
		l.mu.Unlock()
		if l.opt.Durable != nil {
			l.opt.Durable(last)
		}
		l.remove(gone, b.dead)
	}
}

func (l *Log) fail(err error) {
	if l.opt.Failed != nil {
		l.opt.Failed(err)
	}
}

// enclose adds what Options.Beside has.
func (l *Log) enclose() {
	if l.opt.Beside == nil {
		return
	}
	if data := l.opt.Beside(); data != nil {
		l.append(&Record{Path: besidePath, Kind: Compact, Body: data})
	}
}

// wrote takes account of a group that is durable, and returns the segments that nobody needs.
func (l *Log) wrote(b *batch) (gone []segment) {
	l.durable = b.first + uint64(b.count) - 1
	l.syncs++
	if cap(b.buf) <= groupRoom && l.spare == nil {
		l.spare = b.buf[:0]
	}
	if last := len(l.segments) - 1; last < 0 || l.segments[last].number != l.w.number {
		l.segments = append(l.segments, segment{number: l.w.number, first: b.first})
	}
	l.segments[len(l.segments)-1].bytes += int64(len(b.buf))
	n := 0
	for n < len(l.segments) && l.segments[n].number < b.front {
		n++
	}
	gone = slices.Clone(l.segments[:n])
	l.segments = slices.Delete(l.segments, 0, n)
	return gone
}

// ReplaceFile replaces a small file, durably and at once: after a crash it holds the old
// text or the new one.
func ReplaceFile(path, text string) error { return disk.Replace(path, []byte(text)) }
