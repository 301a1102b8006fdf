// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// Files of the directory of a log.
const (
	// journalDir holds segments and bodies.
	journalDir = "journal"
	// currentFile named the files that count before there was a journal. Releases of that time
	// read it first, and refuse what they find now.
	currentFile = "current"
	// The text takes the place of the number when the journal counts: see recover.
	currentText = "a later release wrote this log: start that one, and leave this file as it is\n"
)

// Recovery is the result of reading the log in Open.
type Recovery struct {
	// Records in the order they were logged, after compaction.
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
	// Whole is the index of the last known end of the log. A peer with a watermark for a later record proves that the
	// log lost its tail. See Log.Confirm.
	Whole uint64
	// Life is the new incarnation number: the greater of Options.Life and the last logged incarnation plus one.
	Life uint64
	// Owner is the Options.Owner with which the log was written, nil if there was none.
	Owner []byte
	// Beside is the last stored result of Options.Beside.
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

// damage is an error that says that bytes are not those that were written.
type damage struct{ error }

func damaged(format string, args ...any) error { return damage{fmt.Errorf(format, args...)} }

// open reads the log and begins a life of it.
func (l *Log) open() (*Recovery, error) {
	if err := os.MkdirAll(l.root, 0o700); err != nil {
		return nil, err
	}
	l.dir = filepath.Join(l.root, journalDir)
	rec, err := l.recover()
	var bad damage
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
		l.alive = nil
		if rec.Aside, err = l.setAside(); err != nil {
			return nil, errors.Join(fmt.Errorf("the log is corrupt: %w", rec.Damaged), err)
		}
	}
	if rec.Last == 0 {
		rec.Birth = l.opt.Birth
	}
	if err := l.begin(rec); err != nil {
		return nil, err
	}
	return rec, nil
}

// recover reads the journal, or the log of an earlier format as long as that counts, and changes
// nothing.
func (l *Log) recover() (*Recovery, error) {
	if err := l.findFormer(); err != nil {
		return nil, err
	}
	if l.former != "" {
		return l.readFormer()
	}
	if _, err := os.Stat(l.dir); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if _, err := os.Stat(filepath.Join(l.root, currentFile)); err == nil {
			return nil, damaged("%s is missing", l.dir)
		}
		return new(Recovery), nil
	}
	list, err := numbers(l.dir, segmentSuffix)
	if err != nil {
		return nil, err
	}
	if len(list) > 0 {
		l.lastSegment = list[len(list)-1]
	}
	needed, err := l.needed(list)
	if err != nil {
		return nil, err
	}
	var groups []group
	for _, s := range needed {
		groups = append(groups, s.groups...)
	}
	all, err := records(groups)
	if err != nil {
		return nil, err
	}
	return l.resume(all)
}

// resume finds out what of all records counts.
func (l *Log) resume(all []indexed) (*Recovery, error) {
	rec := new(Recovery)
	if len(all) == 0 {
		return rec, nil
	}
	rec.First, rec.Last = all[0].index, all[len(all)-1].index
	rec.Whole = rec.Last
	for _, x := range aliveRecords(all) {
		r := x.Record
		switch r.Path {
		case aboutPath:
			b, err := readBeginning(r.Body)
			if err != nil {
				return nil, damage{err}
			}
			rec.Birth, rec.Life, rec.Owner = b.birth, b.life+1, b.owner
			if b.whole != confirmed {
				rec.Whole = b.whole
			}
			continue
		case besidePath:
			rec.Beside = r.Body
			continue
		}
		l.alive = append(l.alive, r)
		var err error
		switch {
		case r.Kind&apart != 0:
			r.Body, err = readBody(l.dir, &r)
			r.Kind &^= apart
		case r.Kind&attached != 0:
			err = l.openState(&r)
		}
		if err != nil {
			return nil, err
		}
		rec.Records = append(rec.Records, r)
	}
	return rec, nil
}

// needed returns the segments that hold live records, checked: they are a chain without a gap.
func (l *Log) needed(list []uint64) ([]segmentContent, error) {
	var out []segmentContent
	var trailing segmentContent // the first one without groups
	front := uint64(0)
	for i := len(list) - 1; i >= 0 && (len(out) == 0 || list[i] >= front); i-- {
		data, err := readFile(fileName(l.dir, list[i], segmentSuffix))
		if err != nil {
			return nil, err
		}
		s := readSegment(data, list[i])
		if errors.As(s.header, new(*LaterError)) {
			return nil, s.header
		}
		if len(out) == 0 && len(s.groups) == 0 {
			trailing = s
			continue // it was being made, or its first group was being written
		}
		if len(out) == 0 {
			front = s.groups[len(s.groups)-1].front
		}
		out = append(out, s)
	}
	slices.Reverse(out)
	if len(out) == 0 { // it got its name when it had one
		return nil, damaged("no group of records is left in %s", l.dir)
	}
	if out[0].number != front {
		return nil, damaged("segment %d is missing", front)
	}
	var last *group
	for i, s := range out {
		switch {
		case i > 0 && s.number != out[i-1].number+1:
			return nil, damaged("segment %d is missing", out[i-1].number+1)
		case s.header != nil:
			return nil, damaged("segment %d: %w", s.number, s.header)
		case s.hole != nil:
			return nil, damaged("segment %d: %w", s.number, s.hole)
		}
		for j := range s.groups {
			g := &s.groups[j]
			if last != nil && (g.previous != last.sum || g.first != last.first+uint64(last.count)) {
				return nil, damaged("segment %d: record %d does not follow the previous group", s.number, g.first)
			}
			last = g
		}
	}
	end := out[len(out)-1].number
	if last.flags&nextExists != 0 && !slices.Contains(list, end+1) {
		return nil, damaged("segment %d is missing", end+1)
	}
	if last.flags&nextExists != 0 && trailing.header != nil {
		return nil, damaged("segment %d: %w", trailing.number, trailing.header)
	}
	l.sum = last.sum
	return out, nil
}

// readFile reads a file whose absence, or whose sectors that cannot be read, are damage.
func readFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	return data, lost(err)
}

// lost makes damage of an error that says that a file, or a part of it, is gone.
func lost(err error) error {
	if errors.Is(err, fs.ErrNotExist) || disk.Unreadable(err) {
		return damage{err}
	}
	return err
}

// setAside moves the damaged log to a name of its own.
func (l *Log) setAside() (string, error) {
	from := l.dir
	if l.former != "" {
		from = l.former
	}
	to, err := disk.SetAside(from)
	if err == nil {
		l.former = ""
	}
	return to, err
}

// begin writes what is alive into a new segment, behind a record that voids everything before it.
// So each life stands on bytes that were synced in it: after a sync that failed, or that no crash
// let come to its end, older bytes may exist in memory only.
func (l *Log) begin(rec *Recovery) error {
	fresh := l.former != ""
	if _, err := os.Stat(l.dir); errors.Is(err, fs.ErrNotExist) {
		fresh = true
	}
	if fresh {
		// Under another name until it is whole.
		l.dir += ".new"
		if err := errors.Join(os.RemoveAll(l.dir), os.Mkdir(l.dir, 0o700)); err != nil {
			return err
		}
		l.lastSegment, l.sum = 0, 0
	}
	l.birth, l.next, l.durable = rec.Birth, rec.Last+1, rec.Last
	l.append(&Record{Kind: opened})
	rec.Life = max(rec.Life, l.opt.Life)
	l.life = rec.Life
	b := beginning{birth: rec.Birth, whole: rec.Whole, life: rec.Life, owner: rec.Owner}
	if rec.Last == 0 {
		b.owner = l.opt.Owner
	}
	l.append(&Record{Path: aboutPath, Kind: Sync, Body: b.append(nil)})
	if len(rec.Beside) > 0 {
		l.append(&Record{Path: besidePath, Kind: Sync, Body: rec.Beside})
	}
	for _, r := range l.alive {
		if r.Kind&^aside == Compact {
			r.Kind = Sync | r.Kind&aside // what it replaced is void already
		}
		if len(r.Body) < apartFrom || r.Kind&attached != 0 {
			l.append(&r)
		} else {
			l.appendApart(&r)
		}
	}
	l.alive = nil
	l.w.dir = l.dir
	if err := l.w.start(l.lastSegment+1, l.sum); err != nil {
		return err
	}
	g := l.take()
	err := writeBodies(l.w.disk, l.dir, g)
	if err == nil {
		err = l.w.write(&g.group, g.buf)
	}
	if err != nil {
		return errors.Join(err, l.w.close())
	}
	l.w.look(true) // the next segment may be under way
	l.wrote(g)
	l.forced = l.durable
	if fresh {
		to := filepath.Join(l.root, journalDir)
		if err := errors.Join(os.RemoveAll(to), os.Rename(l.dir, to), disk.Real{}.SyncDir(l.root)); err != nil {
			return err
		}
		l.dir, l.w.dir = to, to
	}
	if l.former == "" {
		if err := l.settle(); err != nil {
			return err
		}
	}
	return l.sweep()
}

// settle has the journal count from now on.
func (l *Log) settle() error {
	path := filepath.Join(l.root, currentFile)
	if text, err := os.ReadFile(path); err == nil && string(text) == currentText {
		return nil
	}
	return disk.Replace(path, []byte(currentText))
}

// sweep removes files that nothing refers to.
func (l *Log) sweep() error {
	list, err := numbers(l.dir, segmentSuffix)
	if err != nil {
		return err
	}
	for _, n := range list {
		if n < l.w.number {
			err = errors.Join(err, os.Remove(fileName(l.dir, n, segmentSuffix)))
		}
	}
	bodies, e := numbers(l.dir, bodySuffix)
	for _, n := range bodies {
		if !l.account.refers(n) {
			e = errors.Join(e, os.Remove(fileName(l.dir, n, bodySuffix)))
		}
	}
	states, f := numbers(l.dir, stateSuffix)
	for _, n := range states {
		f = errors.Join(f, os.Remove(fileName(l.dir, n, stateSuffix)))
	}
	return errors.Join(err, e, f)
}
