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

	number  uint64 // of the present segment
	file    disk.File
	at      int64
	salt    salt
	sum     uint32 // of the last group
	front   uint64 // that it named
	flagged bool   // a group of this segment says that the next one exists

	coming chan made // set while the next segment is being made
	next   made      // that segment, when it was made
}

// made is a new segment, or none.
type made struct {
	file disk.File
	salt salt
	// broken is the write or sync that failed, after which the content of the disk is unknown.
	broken error
}

// make makes a segment: when it returns, its name and header are durable.
func (w *writer) make(number uint64) (m made, err error) {
	name := fileName(w.dir, number, segmentSuffix)
	f, err := w.disk.Create(name, w.size)
	if err != nil {
		return m, fmt.Errorf("cannot create a new segment: %w", err)
	}
	m = made{file: f, salt: newSalt()}
	_, err = f.WriteAt(appendSegmentHeader(nil, number, m.salt), 0)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = w.disk.SyncDir(w.dir)
	}
	if err != nil {
		err = fmt.Errorf("cannot create a new segment: %w", errors.Join(err, f.Close()))
		return made{broken: err}, err
	}
	return m, nil
}

// start begins with a new segment, whose first group follows one with a checksum.
func (w *writer) start(number uint64, sum uint32) error {
	w.number, w.at, w.sum = number, segmentHeader, sum
	m, err := w.make(number)
	w.file, w.salt = m.file, m.salt
	return err
}

// fits reports whether a group goes into the present segment: behind it there has to be room for
// the word that the next one exists.
func (w *writer) fits(size int) bool {
	return w.at == segmentHeader || w.at+int64(padded(size)+groupHeader) <= w.size
}

// place returns the number of the segment that takes a group of a size.
func (w *writer) place(size int) uint64 {
	if w.fits(size) {
		return w.number
	}
	return w.number + 1
}

// write makes a group durable. b begins with room for its header.
func (w *writer) write(g *group, b []byte) error {
	if !w.fits(len(b)) {
		if err := w.turn(g); err != nil {
			return err
		}
	}
	if w.look(false); w.next.broken != nil {
		return w.next.broken
	}
	if err := w.put(g, b); err != nil {
		return err
	}
	if w.coming == nil && w.next.file == nil && w.at > w.size/2 {
		number, coming := w.number+1, make(chan made, 1)
		w.coming = coming
		go func() {
			m, _ := w.make(number) // what matters of the error is in it
			coming <- m
		}()
	}
	return nil
}

// put writes a group behind the last one.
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

// look takes over the next segment if it was made; with wait it waits for that. If there was no room
// for it, turn tries again.
func (w *writer) look(wait bool) {
	if w.coming == nil {
		return
	}
	if wait {
		w.next, w.coming = <-w.coming, nil
		return
	}
	select {
	case w.next = <-w.coming:
		w.coming = nil
	default:
	}
}

// turn goes on to the next segment. g is the group that will be the first there.
func (w *writer) turn(g *group) (err error) {
	if w.look(true); w.next.broken != nil {
		return w.next.broken
	}
	if w.next.file == nil {
		if w.next, err = w.make(w.number + 1); err != nil {
			return err
		}
	}
	if !w.flagged { // or nobody would miss the next one
		if err := w.put(&group{first: g.first, front: w.front}, make([]byte, groupHeader)); err != nil {
			return err
		}
	}
	if err := w.file.Close(); err != nil {
		return err
	}
	w.file, w.salt, w.next = w.next.file, w.next.salt, made{}
	w.number, w.at, w.flagged = w.number+1, segmentHeader, false
	return nil
}

func (w *writer) close() error {
	w.look(true)
	var err error
	if w.next.file != nil {
		err = w.next.file.Close()
	}
	if w.file != nil {
		err = errors.Join(err, w.file.Close())
	}
	return err
}
