// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// writer writes groups into segments. It belongs to one goroutine.
type writer struct {
	dir  string
	disk disk.Disk
	size int64 // of a segment, allocated in advance; one large group may exceed it

	number  uint64 // of the current segment
	file    disk.File
	at      int64
	salt    salt
	sum     uint32 // checksum of the last group
	front   uint64 // front of the last group
	flagged bool   // a group of this segment has the flag nextExists

	preparing chan preparedSegment // set while the next segment is being created
	next      preparedSegment      // the next segment, once it has been created
}

// preparedSegment is the result of createSegment. file is nil if no segment was created.
type preparedSegment struct {
	file disk.File
	salt salt
	// broken is the error of a failed write or sync, after which the disk's contents are unknown.
	broken error
}

// createSegment creates a segment and makes its name and header durable.
func (w *writer) createSegment(number uint64) (m preparedSegment, err error) {
	name := fileName(w.dir, number, segmentSuffix)
	f, err := w.disk.Create(name, w.size)
	if err != nil {
		return m, fmt.Errorf("cannot create a new segment: %w", err)
	}
	m = preparedSegment{file: f, salt: newSalt()}
	_, err = f.WriteAt(appendSegmentHeader(nil, number, m.salt), 0)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = w.disk.SyncDir(w.dir)
	}
	if err != nil {
		err = fmt.Errorf("cannot create a new segment: %w", errors.Join(err, f.Close()))
		return preparedSegment{broken: err}, err
	}
	return m, nil
}

// start creates the writer's first segment. sum is the checksum of the previous group in the chain.
func (w *writer) start(number uint64, sum uint32) error {
	w.number, w.at, w.sum = number, segmentHeader, sum
	m, err := w.createSegment(number)
	w.file, w.salt = m.file, m.salt
	return err
}

// fits reports whether a group fits into the current segment, leaving space for an empty group with nextExists.
func (w *writer) fits(size int) bool {
	return w.at == segmentHeader || w.at+int64(padded(size)+groupHeader) <= w.size
}

// segmentFor returns the number of the segment to which a group of this size will be written.
func (w *writer) segmentFor(size int) uint64 {
	if w.fits(size) {
		return w.number
	}
	return w.number + 1
}

// write makes a group durable. b begins with space for its header.
func (w *writer) write(g *group, b []byte) error {
	if !w.fits(len(b)) {
		if err := w.rotate(g); err != nil {
			return err
		}
	}
	if w.collectNext(false); w.next.broken != nil {
		return w.next.broken
	}
	if err := w.put(g, b); err != nil {
		return err
	}
	if w.preparing == nil && w.next.file == nil && w.at > w.size/2 {
		number, coming := w.number+1, make(chan preparedSegment, 1)
		w.preparing = coming
		go func() {
			m, _ := w.createSegment(number) // m.broken holds a fatal error; rotate retries after others
			coming <- m
		}()
	}
	return nil
}

// put appends a group to the current segment and syncs it.
func (w *writer) put(g *group, b []byte) error {
	g.previous, g.flags = w.sum, 0
	if w.next.file != nil {
		g.flags = nextExists
	}
	b = g.seal(b, w.salt)
	if _, err := w.file.WriteAt(b, w.at); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.at += int64(len(b))
	w.sum, w.front, w.flagged = g.sum, g.front, w.flagged || g.flags&nextExists != 0
	return nil
}

// collectNext takes the next segment from the goroutine that creates it, and blocks only if wait is set. If the disk
// had no space for the segment, rotate retries.
func (w *writer) collectNext(wait bool) {
	if w.preparing == nil {
		return
	}
	if wait {
		w.next, w.preparing = <-w.preparing, nil
		return
	}
	select {
	case w.next = <-w.preparing:
		w.preparing = nil
	default:
	}
}

// rotate switches to the next segment, whose first group will be g.
func (w *writer) rotate(g *group) (err error) {
	if w.collectNext(true); w.next.broken != nil {
		return w.next.broken
	}
	if w.next.file == nil {
		if w.next, err = w.createSegment(w.number + 1); err != nil {
			return err
		}
	}
	if !w.flagged { // otherwise recovery could not detect the loss of the next segment
		if err := w.put(&group{first: g.first, front: w.front}, make([]byte, groupHeader)); err != nil {
			return err
		}
	}
	if err := w.file.Close(); err != nil {
		return err
	}
	w.file, w.salt, w.next = w.next.file, w.next.salt, preparedSegment{}
	w.number, w.at, w.flagged = w.number+1, segmentHeader, false
	return nil
}

func (w *writer) close() error {
	w.collectNext(true)
	var err error
	if w.next.file != nil {
		err = w.next.file.Close()
	}
	if w.file != nil {
		err = errors.Join(err, w.file.Close())
	}
	return err
}
