// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// removeDeadFiles removes segments and body files that are no longer needed. A failure only wastes space until the next
// Open.
func (l *Log) removeDeadFiles(gone []segment, bodies []uint64) {
	if len(gone)+len(bodies) == 0 {
		return
	}
	var paths []string
	for _, s := range gone {
		paths = append(paths, numberedFilePath(l.dir, s.number, segmentSuffix))
	}
	for _, n := range bodies {
		paths = append(paths, numberedFilePath(l.dir, n, bodySuffix))
	}
	var size int64
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	l.runRemoval(size, func() {
		for _, path := range paths {
			_ = os.Remove(path)
		}
	})
}

// rewriteOldRecords copies live records to the tail of the log, so that old segments can be removed. It does so only if
// too many of the log's bytes belong to dead (superseded) records. The copies are all written in the next group commit,
// so they become durable atomically.
func (l *Log) rewriteOldRecords() {
	total, alive := l.totalBytes(), l.liveIndex.liveBytes
	if total-alive <= l.opt.Garbage+4*alive || l.closing || len(l.segments) < 2 {
		return
	}
	edge := l.segments[len(l.segments)/2].firstIndex // the end of the older half of the segments
	for _, k := range l.liveIndex.sortedOwners() {
		o := l.liveIndex.owners[k]
		if len(o.refs) == 0 || o.refs[0].index >= edge || o.refs[len(o.refs)-1].index > l.durableIndex {
			continue
		}
		list, err := l.loadRecords(o.refs)
		// Skip this owner. Its old records stay in place, so nothing is lost, and the next Open reports the error.
		if err != nil {
			continue
		}
		l.append(&Record{Lane: k.lane, Path: k.path, Kind: kindRewriteMarker})
		for i := range list {
			r := &list[i].Record
			if r.Kind&^fileFlags == Compact {
				// Copy a Compact record as an ordinary record, because the records that it superseded are already dead.
				r.Kind = Sync | r.Kind&fileFlags
			}
			l.append(r)
		}
		l.liveIndex.deadBodyFiles = slices.DeleteFunc(l.liveIndex.deadBodyFiles, func(n uint64) bool {
			return slices.ContainsFunc(o.refs, func(x recordRef) bool { return x.bodyFileNumber == n })
		})
	}
}

// loadRecords reads durable records from the disk.
func (l *Log) loadRecords(refs []recordRef) ([]indexedRecord, error) {
	var out []indexedRecord
	for i, s := range l.segments {
		end := l.durableIndex + 1
		if i+1 < len(l.segments) {
			end = l.segments[i+1].firstIndex
		}
		wanted := make(map[uint64]bool)
		for _, x := range refs {
			if x.index >= s.firstIndex && x.index < end {
				wanted[x.index] = true
			}
		}
		if len(wanted) == 0 {
			continue
		}
		data, err := readFile(numberedFilePath(l.dir, s.number, segmentSuffix))
		if err != nil {
			return nil, err
		}
		all, err := decodeRecords(readSegment(data, s.number).groups)
		if err != nil {
			return nil, err
		}
		found := 0
		for _, r := range all {
			if wanted[r.index] {
				found++
				if r.Kind != kindRewriteMarker {
					out = append(out, r)
				}
			}
		}
		if found != len(wanted) {
			return nil, corruptionf("segment %d lacks %d live records", s.number, len(wanted)-found)
		}
	}
	return out, nil
}

// Verify scrubs the log: it reads everything that recovery would read and returns an error if it finds corruption. It
// pauses between files to limit disk load, and returns early when stop is closed. Files that are unreadable for other
// reasons, such as too many open files, are skipped until the next call.
func (l *Log) Verify(pause time.Duration, stop <-chan struct{}) error {
	l.mu.Lock()
	list := slices.Clone(l.segments[:max(len(l.segments)-1, 0)]) // skip the last segment, which is being written
	var bodies []recordRef
	for _, o := range l.liveIndex.owners {
		for _, x := range o.refs {
			if x.bodyFileNumber != 0 && x.index <= l.durableIndex {
				bodies = append(bodies, x)
			}
		}
	}
	l.mu.Unlock()
	gone := func(number uint64) bool { // reports whether a segment was removed since the list was copied
		l.mu.Lock()
		defer l.mu.Unlock()
		return !slices.ContainsFunc(l.segments, func(s segment) bool { return s.number == number })
	}
	wait := func() bool {
		select {
		case <-time.After(pause):
			return true
		case <-stop:
			return false
		}
	}
	for _, s := range list {
		data, err := readFile(numberedFilePath(l.dir, s.number, segmentSuffix))
		if err != nil && !errors.As(err, new(corruptionError)) {
			continue
		}
		if err == nil {
			c := readSegment(data, s.number)
			size := int64(0)
			for _, g := range c.groups {
				size += int64(groupHeaderSize + len(g.records))
			}
			if err = errors.Join(c.headerErr, c.holeErr); err == nil && size < s.bytes {
				err = fmt.Errorf("its last %d bytes are corrupt", s.bytes-size)
			}
		}
		if err != nil && !gone(s.number) {
			return corruptionf("segment %d: %w", s.number, err)
		}
		if !wait() {
			return nil
		}
	}
	for _, x := range bodies {
		if err := checkBody(numberedFilePath(l.dir, x.bodyFileNumber, bodySuffix), x.bodySize); errors.As(err, new(corruptionError)) {
			l.mu.Lock()
			needed := l.liveIndex.refersToBodyFile(x.bodyFileNumber)
			l.mu.Unlock()
			if needed {
				return err
			}
		}
		if !wait() {
			return nil
		}
	}
	return nil
}
