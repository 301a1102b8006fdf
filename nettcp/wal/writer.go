// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// writer writes groups of records into segment files. It belongs to one goroutine.
type writer struct {
	dir         string
	disk        disk.Disk
	segmentSize int64 // in bytes, allocated in advance; one large group may exceed it

	segmentNumber       uint64 // identifies the current segment
	file                disk.File
	offset              int64
	salt                salt
	lastChecksum        uint32 // checksum of the last group
	firstNeededSegment  uint64 // the oldest segment that recovery needs, as stored in the last group
	nextSegmentRecorded bool   // a group of this segment has flagNextSegmentExists set

	nextSegmentResult chan preparedSegment // set while the next segment is being created
	nextSegment       preparedSegment      // the next segment, once it has been created
}

// preparedSegment is the result of createSegment. file is nil if no segment was created.
type preparedSegment struct {
	file disk.File
	salt salt
	// fatalErr is the error of a failed write or sync, after which the disk's contents are unknown.
	fatalErr error
}

// createSegment creates a segment and makes its name and header durable.
func (w *writer) createSegment(number uint64) (m preparedSegment, err error) {
	name := numberedFilePath(w.dir, number, segmentSuffix)
	f, err := w.disk.Create(name, w.segmentSize)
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
		return preparedSegment{fatalErr: err}, err
	}
	return m, nil
}

// start creates the writer's first segment. sum is the checksum of the previous group in the chain.
func (w *writer) start(number uint64, sum uint32) error {
	w.segmentNumber, w.offset, w.lastChecksum = number, segmentHeaderSize, sum
	m, err := w.createSegment(number)
	w.file, w.salt = m.file, m.salt
	return err
}

// fits reports whether a group of the given size fits into the current segment. It leaves space for one more group
// header, because rotate may append an empty group to record that the next segment exists.
func (w *writer) fits(size int) bool {
	return w.offset == segmentHeaderSize || w.offset+int64(paddedSize(size)+groupHeaderSize) <= w.segmentSize
}

// segmentFor returns the number of the segment to which a group of this size will be written.
func (w *writer) segmentFor(size int) uint64 {
	if w.fits(size) {
		return w.segmentNumber
	}
	return w.segmentNumber + 1
}

// write makes a group durable. b begins with space for its header.
func (w *writer) write(g *group, b []byte) error {
	if !w.fits(len(b)) {
		if err := w.rotate(g); err != nil {
			return err
		}
	}
	if w.collectNextSegment(false); w.nextSegment.fatalErr != nil {
		return w.nextSegment.fatalErr
	}
	if err := w.appendAndSync(g, b); err != nil {
		return err
	}
	if w.nextSegmentResult == nil && w.nextSegment.file == nil && w.offset > w.segmentSize/2 {
		number, coming := w.segmentNumber+1, make(chan preparedSegment, 1)
		w.nextSegmentResult = coming
		go func() {
			m, _ := w.createSegment(number) // a fatal error is also in m.fatalErr; rotate retries after other errors
			coming <- m
		}()
	}
	return nil
}

// appendAndSync appends a group to the current segment and syncs it.
func (w *writer) appendAndSync(g *group, b []byte) error {
	g.previousChecksum, g.flags = w.lastChecksum, 0
	if w.nextSegment.file != nil {
		g.flags = flagNextSegmentExists
	}
	b = g.seal(b, w.salt)
	if _, err := w.file.WriteAt(b, w.offset); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.offset += int64(len(b))
	w.lastChecksum, w.firstNeededSegment, w.nextSegmentRecorded = g.checksum, g.firstNeededSegment, w.nextSegmentRecorded || g.flags&flagNextSegmentExists != 0
	return nil
}

// collectNextSegment takes the next segment from the goroutine that creates it, and blocks only if wait is set. If the
// disk had no space for the segment, rotate retries.
func (w *writer) collectNextSegment(wait bool) {
	if w.nextSegmentResult == nil {
		return
	}
	if wait {
		w.nextSegment, w.nextSegmentResult = <-w.nextSegmentResult, nil
		return
	}
	select {
	case w.nextSegment = <-w.nextSegmentResult:
		w.nextSegmentResult = nil
	default:
	}
}

// rotate switches to the next segment, whose first group will be g.
func (w *writer) rotate(g *group) (err error) {
	if w.collectNextSegment(true); w.nextSegment.fatalErr != nil {
		return w.nextSegment.fatalErr
	}
	if w.nextSegment.file == nil {
		if w.nextSegment, err = w.createSegment(w.segmentNumber + 1); err != nil {
			return err
		}
	}
	if !w.nextSegmentRecorded { // without flagNextSegmentExists, recovery could not detect a lost next segment
		if err := w.appendAndSync(&group{firstIndex: g.firstIndex, firstNeededSegment: w.firstNeededSegment}, make([]byte, groupHeaderSize)); err != nil {
			return err
		}
	}
	if err := w.file.Close(); err != nil {
		return err
	}
	w.file, w.salt, w.nextSegment = w.nextSegment.file, w.nextSegment.salt, preparedSegment{}
	w.segmentNumber, w.offset, w.nextSegmentRecorded = w.segmentNumber+1, segmentHeaderSize, false
	return nil
}

func (w *writer) close() error {
	w.collectNextSegment(true)
	var err error
	if w.nextSegment.file != nil {
		err = w.nextSegment.file.Close()
	}
	if w.file != nil {
		err = errors.Join(err, w.file.Close())
	}
	return err
}
