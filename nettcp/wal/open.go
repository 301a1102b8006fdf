// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// Files in the directory of a log.
const (
	// journalDir holds segments and bodies.
	journalDir = "journal"
	// currentFile holds the name of the authoritative directory in format 1. Releases that use format 1 read this file
	// first, and refuse to start if it holds downgradeGuardText.
	currentFile = "current"
	// downgradeGuardText is written to currentFile, instead of a directory number, once the log has the current format.
	// It keeps older releases from starting; see Log.recover.
	downgradeGuardText = "a later release wrote this log: start that one, and leave this file as it is\n"
)

// Recovery is the result of reading the log in Open.
type Recovery struct {
	// Records holds the records that compaction has not superseded, in the order in which they were logged.
	Records []Record
	// First and Last are the first and last index of the log, or 0 if it is empty.
	First, Last uint64
	// Damaged describes the corruption found, if any. If it is set, the old log was moved to Aside, the new log is
	// empty, and the node must treat its disk as lost.
	Damaged error
	Aside   string
	// Rebuilt is true if the log was converted from an earlier format.
	Rebuilt bool
	// Birth is the log's generation number; see Options.Birth.
	Birth uint64
	// Whole is the index at which the log is known to end. If a peer has stored a later position of this log (a
	// watermark), the log has lost its tail. See Log.Confirm.
	Whole uint64
	// Life is the new incarnation number: the greater of Options.Life and the last logged incarnation plus one.
	Life uint64
	// Owner is the Options.Owner with which the log was written, nil if there was none.
	Owner []byte
	// Beside is the metadata that was last stored from the callback Options.Beside.
	Beside []byte
}

// String summarizes the recovery in one line.
func (r *Recovery) String() string {
	switch {
	case r.Damaged != nil:
		return fmt.Sprintf("the log is corrupt (%v); it was moved to %s, and this node continues as one that lost its disk", r.Damaged, r.Aside)
	case r.Last == 0:
		return "the log is empty"
	}
	text := fmt.Sprintf("%d live records of %d to %d", len(r.Records), r.First, r.Last)
	if r.Rebuilt {
		text += ", rewritten in the current format"
	}
	return text
}

// corruptionError reports that stored data is missing or differs from the data that was written.
type corruptionError struct{ error }

func corruptionf(format string, args ...any) error {
	return corruptionError{fmt.Errorf(format, args...)}
}

// open recovers the log and begins a new incarnation.
func (l *Log) open() (*Recovery, error) {
	if err := os.MkdirAll(l.root, 0o700); err != nil {
		return nil, err
	}
	l.dir = filepath.Join(l.root, journalDir)
	rec, err := l.recover()
	var bad corruptionError
	if err != nil && !errors.As(err, &bad) {
		return nil, err
	}
	switch {
	case err != nil:
		rec = &Recovery{Damaged: err}
	case l.opt.Lost != nil && rec.Last > 0:
		rec = &Recovery{Damaged: l.opt.Lost}
	}
	if l.opt.Check != nil {
		if err := l.opt.Check(rec); err != nil {
			return nil, err
		}
	}
	if rec.Damaged != nil {
		l.recoveredRecords = nil
		if rec.Aside, err = l.moveCorruptLogAside(); err != nil {
			return nil, errors.Join(fmt.Errorf("the log is corrupt: %w", rec.Damaged), err)
		}
	}
	if rec.Last == 0 {
		rec.Birth = l.opt.Birth
	}
	if err := l.beginIncarnation(rec); err != nil {
		return nil, err
	}
	return rec, nil
}

// recover reads the journal, or the legacy log if one exists. It changes nothing on disk.
func (l *Log) recover() (*Recovery, error) {
	if err := l.findLegacyLog(); err != nil {
		return nil, err
	}
	if l.legacyDir != "" {
		return l.readLegacyLog()
	}
	if _, err := os.Stat(l.dir); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if _, err := os.Stat(filepath.Join(l.root, currentFile)); err == nil {
			return nil, corruptionf("%s is missing", l.dir)
		}
		return new(Recovery), nil
	}
	list, err := fileNumbers(l.dir, segmentSuffix)
	if err != nil {
		return nil, err
	}
	if len(list) > 0 {
		l.lastSegmentNumber = list[len(list)-1]
	}
	needed, err := l.readLiveSegments(list)
	if err != nil {
		return nil, err
	}
	var groups []group
	for _, s := range needed {
		groups = append(groups, s.groups...)
	}
	all, err := decodeRecords(groups)
	if err != nil {
		return nil, err
	}
	return l.buildRecovery(all)
}

// buildRecovery takes all records that were read from disk, and builds the Recovery from the live ones.
func (l *Log) buildRecovery(all []indexedRecord) (*Recovery, error) {
	rec := new(Recovery)
	if len(all) == 0 {
		return rec, nil
	}
	rec.First, rec.Last = all[0].index, all[len(all)-1].index
	rec.Whole = rec.Last
	for _, x := range liveRecords(all) {
		r := x.Record
		switch r.Path {
		case identityPath:
			b, err := readLogIdentity(r.Body)
			if err != nil {
				return nil, corruptionError{err}
			}
			rec.Birth, rec.Life, rec.Owner = b.generation, b.incarnation+1, b.owner
			if b.knownEndIndex != knownEndConfirmed {
				rec.Whole = b.knownEndIndex
			}
			continue
		case metadataPath:
			rec.Beside = r.Body
			continue
		}
		l.recoveredRecords = append(l.recoveredRecords, r)
		var err error
		switch {
		case r.Kind&flagExternalBody != 0:
			r.Body, err = readBody(l.dir, &r)
			r.Kind &^= flagExternalBody
		case r.Kind&flagAttachedState != 0:
			err = l.openState(&r)
		}
		if err != nil {
			return nil, err
		}
		rec.Records = append(rec.Records, r)
	}
	return rec, nil
}

// readLiveSegments returns the segments that hold live records, and verifies that they form an unbroken chain.
func (l *Log) readLiveSegments(list []uint64) ([]segmentContent, error) {
	var out []segmentContent
	var trailing segmentContent // the first of the empty segments at the end of the log
	front := uint64(0)
	for i := len(list) - 1; i >= 0 && (len(out) == 0 || list[i] >= front); i-- {
		data, err := readFile(numberedFilePath(l.dir, list[i], segmentSuffix))
		if err != nil {
			return nil, err
		}
		s := readSegment(data, list[i])
		if errors.As(s.headerErr, new(*LaterError)) {
			return nil, s.headerErr
		}
		if len(out) == 0 && len(s.groups) == 0 {
			trailing = s
			continue // a crash interrupted the segment's creation or its first write
		}
		if len(out) == 0 {
			front = s.groups[len(s.groups)-1].firstNeededSegment
		}
		out = append(out, s)
	}
	slices.Reverse(out)
	// This is corruption, not a new log: a log directory gets its final name only after its first group is written.
	if len(out) == 0 {
		return nil, corruptionf("no group of records is left in %s", l.dir)
	}
	if out[0].number != front {
		return nil, corruptionf("segment %d is missing", front)
	}
	var last *group
	for i, s := range out {
		switch {
		case i > 0 && s.number != out[i-1].number+1:
			return nil, corruptionf("segment %d is missing", out[i-1].number+1)
		case s.headerErr != nil:
			return nil, corruptionf("segment %d: %w", s.number, s.headerErr)
		case s.holeErr != nil:
			return nil, corruptionf("segment %d: %w", s.number, s.holeErr)
		}
		for j := range s.groups {
			g := &s.groups[j]
			if last != nil && (g.previousChecksum != last.checksum || g.firstIndex != last.firstIndex+uint64(last.recordCount)) {
				return nil, corruptionf("segment %d: record %d does not follow the previous group", s.number, g.firstIndex)
			}
			last = g
		}
	}
	end := out[len(out)-1].number
	if last.flags&flagNextSegmentExists != 0 && !slices.Contains(list, end+1) {
		return nil, corruptionf("segment %d is missing", end+1)
	}
	if last.flags&flagNextSegmentExists != 0 && trailing.headerErr != nil {
		return nil, corruptionf("segment %d: %w", trailing.number, trailing.headerErr)
	}
	l.lastChecksum = last.checksum
	return out, nil
}

// readFile reads a file, and reports a missing file or an unreadable sector as corruption.
func readFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	return data, classifyReadError(err)
}

// classifyReadError returns a corruptionError if err means that a file or part of it is lost, and otherwise err.
func classifyReadError(err error) error {
	if errors.Is(err, fs.ErrNotExist) || disk.Unreadable(err) {
		return corruptionError{err}
	}
	return err
}

// moveCorruptLogAside moves the corrupt log to a unique name, which it returns.
func (l *Log) moveCorruptLogAside() (string, error) {
	from := l.dir
	if l.legacyDir != "" {
		from = l.legacyDir
	}
	to, err := disk.SetAside(from)
	if err == nil {
		l.legacyDir = ""
	}
	return to, err
}

// beginIncarnation writes the live records into a new segment, after a record that invalidates all earlier ones. Each
// incarnation thus relies only on bytes that it synced itself: after a failed or interrupted sync, older bytes may
// exist only in the page cache.
func (l *Log) beginIncarnation(rec *Recovery) error {
	fresh := l.legacyDir != ""
	if _, err := os.Stat(l.dir); errors.Is(err, fs.ErrNotExist) {
		fresh = true
	}
	if fresh {
		// Use a temporary name until the journal is complete.
		l.dir += ".new"
		if err := errors.Join(os.RemoveAll(l.dir), os.Mkdir(l.dir, 0o700)); err != nil {
			return err
		}
		l.lastSegmentNumber, l.lastChecksum = 0, 0
	}
	l.generation, l.nextIndex, l.durableIndex = rec.Birth, rec.Last+1, rec.Last
	l.append(&Record{Kind: kindIncarnationStart})
	rec.Life = max(rec.Life, l.opt.Life)
	l.incarnation = rec.Life
	b := logIdentity{generation: rec.Birth, knownEndIndex: rec.Whole, incarnation: rec.Life, owner: rec.Owner}
	if rec.Last == 0 {
		b.owner = l.opt.Owner
	}
	l.append(&Record{Path: identityPath, Kind: Sync, Body: b.append(nil)})
	if len(rec.Beside) > 0 {
		l.append(&Record{Path: metadataPath, Kind: Sync, Body: rec.Beside})
	}
	for _, r := range l.recoveredRecords {
		if r.Kind&^fileFlags == Compact {
			// Copy a Compact record as an ordinary record, because the records that it superseded are already gone.
			r.Kind = Sync | r.Kind&fileFlags
		}
		if len(r.Body) < minExternalBodyBytes || r.Kind&flagAttachedState != 0 {
			l.append(&r)
		} else {
			l.appendWithExternalBody(&r)
		}
	}
	l.recoveredRecords = nil
	l.w.dir = l.dir
	if err := l.w.start(l.lastSegmentNumber+1, l.lastChecksum); err != nil {
		return err
	}
	g := l.takeBatch()
	err := writeBodies(l.w.disk, l.dir, g)
	if err == nil {
		err = l.w.write(&g.group, g.buf)
	}
	if err != nil {
		return errors.Join(err, l.w.close())
	}
	l.w.collectNextSegment(true) // wait for any background creation of the next segment
	l.markDurable(g)
	l.syncUpTo = l.durableIndex
	if fresh {
		to := filepath.Join(l.root, journalDir)
		if err := errors.Join(os.RemoveAll(to), os.Rename(l.dir, to), disk.Real{}.SyncDir(l.root)); err != nil {
			return err
		}
		l.dir, l.w.dir = to, to
	}
	if l.legacyDir == "" {
		if err := l.activateJournal(); err != nil {
			return err
		}
	}
	return l.removeUnusedFiles()
}

// activateJournal records in currentFile that the log has the current format, so any log of format 1 is obsolete.
func (l *Log) activateJournal() error {
	path := filepath.Join(l.root, currentFile)
	if text, err := os.ReadFile(path); err == nil && string(text) == downgradeGuardText {
		return nil
	}
	return disk.Replace(path, []byte(downgradeGuardText))
}

// removeUnusedFiles removes files that nothing refers to.
func (l *Log) removeUnusedFiles() error {
	list, err := fileNumbers(l.dir, segmentSuffix)
	if err != nil {
		return err
	}
	for _, n := range list {
		if n < l.w.segmentNumber {
			err = errors.Join(err, os.Remove(numberedFilePath(l.dir, n, segmentSuffix)))
		}
	}
	bodies, e := fileNumbers(l.dir, bodySuffix)
	for _, n := range bodies {
		if !l.liveIndex.refersToBodyFile(n) {
			e = errors.Join(e, os.Remove(numberedFilePath(l.dir, n, bodySuffix)))
		}
	}
	states, f := fileNumbers(l.dir, stateSuffix)
	for _, n := range states {
		f = errors.Join(f, os.Remove(numberedFilePath(l.dir, n, stateSuffix)))
	}
	return errors.Join(err, e, f)
}
