// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
)

// Format 1 is that of releases which kept their records in the segments of hashicorp/raft-wal:
// directories with numbers for names, of which the file current names the one that counts. Segments
// tell all that is needed, so the database in which the library keeps their names is not read.
//
//	segment  magic u32, 4 bytes, first entry u64, id u64, codec u64
//	frame    type u8, 3 bytes, size or checksum u32, then as many bytes, then zeros up to a multiple of 8
//	entry    index, term, type and size as varints, then the record, then what is not used here
//	record   CRC-32C u32, index u64, kind u8, lane u8, tag u16, size of the path u8, path, body
//
// Numbers of segments, frames and entries are little-endian, those of records big-endian.
const (
	formerMagic  = 0x58eb6b0d
	formerHeader = 32
	formerFrame  = 8
	formerRecord = 4 + 8 + 1 + 1 + 2 + 1

	frameEntry  = 1
	frameIndex  = 2
	frameCommit = 3
)

// findFormer looks for a log of format 1. As long as there is one it counts, whatever the journal says:
// it goes before the node says anything on the strength of the journal (RemoveFormer), and an earlier release
// may have gone on with it.
func (l *Log) findFormer() error {
	entries, err := os.ReadDir(l.root)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(l.root, currentFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !disk.Unreadable(err) {
		return err
	}
	named := strings.TrimSpace(string(data)) // the one that counts of two; the other was being written
	largest := uint64(0)
	for _, e := range entries {
		n, err := strconv.ParseUint(e.Name(), 10, 64)
		if err != nil || n <= largest && e.Name() != named {
			continue
		}
		dir := filepath.Join(l.root, e.Name())
		if segments, err := formerSegments(dir); err != nil || len(segments) == 0 {
			if err != nil {
				return err
			}
			continue
		}
		if l.former = dir; e.Name() == named {
			return nil
		}
		largest = n
	}
	return nil
}

// readFormer reads the log of format 1.
func (l *Log) readFormer() (*Recovery, error) {
	segments, err := formerSegments(l.former)
	if err != nil {
		return nil, err
	}
	all, err := joinFormer(segments)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return new(Recovery), nil
	}
	first, last := all[0].index, all[len(all)-1].index
	// Records of this kind meant nothing then, but they show that the node ran: a native protocol logs no others.
	rec, err := l.resume(slices.DeleteFunc(all, func(r indexed) bool { return r.Kind == opened }))
	if err != nil {
		return nil, err
	}
	rec.First, rec.Last, rec.Whole, rec.Rebuilt = first, last, last, true
	return rec, nil
}

// formerSegment is a segment of format 1.
type formerSegment struct {
	path      string
	first, id uint64
}

// formerSegments returns the segments in a directory, ascending.
func formerSegments(dir string) ([]formerSegment, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var list []formerSegment
	for _, e := range entries {
		s := formerSegment{path: filepath.Join(dir, e.Name())}
		if n, _ := fmt.Sscanf(e.Name(), "%020d-%016x.wal", &s.first, &s.id); n == 2 {
			list = append(list, s)
		}
	}
	sort.Slice(list, func(i, j int) bool {
		return cmp.Or(cmp.Compare(list[i].first, list[j].first), cmp.Compare(list[i].id, list[j].id)) < 0
	})
	return list, err
}

// joinFormer reads segments and returns their records, which have no gap.
func joinFormer(segments []formerSegment) ([]indexed, error) {
	var all []indexed
	torn := "" // a segment that ends with something that is no record
	for _, s := range segments {
		data, err := readFile(s.path)
		if err != nil {
			return nil, err
		}
		list, whole, err := readFormerSegment(data, s)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 && whole { // made, and not used before the process died
			continue
		}
		switch {
		case torn != "":
			return nil, damaged("%s is corrupt: there are records after it", torn)
		case len(all) > 0 && len(list) > 0 && list[0].index != all[len(all)-1].index+1:
			return nil, damaged("records %d to %d are missing", all[len(all)-1].index+1, list[0].index-1)
		}
		if !whole {
			torn = s.path
		}
		all = append(all, list...)
	}
	return all, nil
}

// readFormerSegment returns the records that were committed in a segment; whole says that nothing
// follows them.
func readFormerSegment(data []byte, s formerSegment) (list []indexed, whole bool, err error) {
	from := formerHeader // where the last commit ended
	crcFrom := 0         // the first commit covers the header, too
	good := len(data) >= formerHeader && binary.LittleEndian.Uint32(data) == formerMagic && binary.LittleEndian.Uint64(data[8:]) == s.first
	for good {
		group, end, ok := formerGroup(data, from, crcFrom)
		if !ok || len(group) > 0 && group[0].index != s.first+uint64(len(list)) {
			break
		}
		list = append(list, group...)
		from, crcFrom = end, end
	}
	// What follows was being written, or is damaged. A complete group behind it tells.
	for at := from; at+formerFrame <= len(data); at += 8 {
		if data[at] != frameEntry {
			continue
		}
		group, end, ok := formerGroup(data, at, at)
		if ok {
			return nil, false, damaged("%s: the data before record %d is corrupt", s.path, group[0].index)
		}
		at = max(at, end-8)
	}
	return list, len(bytes.TrimLeft(data[min(from, len(data)):], "\x00")) == 0, nil
}

// formerGroup reads the entries from a place on up to the next commit, whose checksum begins at
// sumFrom. end is how far there were frames.
func formerGroup(data []byte, at, sumFrom int) (list []indexed, end int, ok bool) {
	for at+formerFrame <= len(data) {
		kind, n := data[at], int(binary.LittleEndian.Uint32(data[at+4:]))
		if kind == frameCommit {
			return list, at + formerFrame, len(list) > 0 && crc32.Checksum(data[sumFrom:at], castagnoli) == uint32(n)
		}
		if kind != frameEntry && kind != frameIndex || n < 0 || n > len(data)-at-formerFrame {
			break
		}
		if kind == frameEntry {
			r, err := readFormerEntry(data[at+formerFrame : at+formerFrame+n])
			if err != nil {
				break
			}
			list = append(list, r)
		}
		at += formerFrame + padded(n)
	}
	return nil, at, false
}

func readFormerEntry(b []byte) (r indexed, err error) {
	for range 3 { // index, term, type
		_, n := binary.Uvarint(b)
		if n <= 0 {
			return r, errRecord
		}
		b = b[n:]
	}
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return r, errRecord
	}
	b = b[n : n+int(size)]
	if len(b) < formerRecord || crc32.Checksum(b[4:], castagnoli) != binary.BigEndian.Uint32(b) {
		return r, errRecord
	}
	r.index = binary.BigEndian.Uint64(b[4:])
	r.Kind, r.Lane, r.Tag = Kind(b[12]), b[13], protocols.Tag(binary.BigEndian.Uint16(b[14:]))
	path := int(b[16])
	if r.Kind == 0 || r.Kind > opened || len(b) < formerRecord+path {
		return r, errRecord
	}
	r.Path = string(b[formerRecord : formerRecord+path])
	r.Body = b[formerRecord+path:]
	return r, nil
}

// Former returns the directory that holds the log in the previous format, or "" if there is none. That log remains
// unchanged and authoritative until RemoveFormer, so a downgrade is possible until then.
func (l *Log) Former() string { return l.former }

// RemoveFormer makes the log in the current format authoritative and removes the log in the previous format.
func (l *Log) RemoveFormer() error {
	if err := l.settle(); err != nil {
		return err
	}
	gone := filepath.Join(l.root, "former")
	if err := errors.Join(os.RemoveAll(gone), os.Rename(l.former, gone), disk.Real{}.SyncDir(l.root)); err != nil {
		return err
	}
	l.former = ""
	return os.RemoveAll(gone)
}
