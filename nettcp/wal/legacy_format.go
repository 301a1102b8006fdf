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

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// Format 1 was written by releases that stored their records in hashicorp/raft-wal segments. The segments are in
// numbered directories, and the file "current" names the authoritative directory. Segments are self-describing, so the
// library's database of segment names is not read.
//
//	segment  magic u32, 4 bytes, first entry u64, id u64, codec u64
//	frame    type u8, 3 bytes, size or checksum u32, then size bytes, then zeros up to a multiple of 8
//	entry    index, term, type and size as varints, then the record, then unused fields
//	record   CRC-32C u32, index u64, kind u8, lane u8, tag u16, size of the path u8, path, body
//
// Integers are little-endian in segments, frames and entries, and big-endian in records.
const (
	legacyMagic            = 0x58eb6b0d
	legacyHeaderSize       = 32
	legacyFrameHeaderSize  = 8
	legacyRecordHeaderSize = 4 + 8 + 1 + 1 + 2 + 1

	frameTypeEntry  = 1
	frameTypeIndex  = 2
	frameTypeCommit = 3
)

// findLegacyLog looks for a log of format 1. Such a log takes precedence over the journal (the current format), because
// an earlier release may have appended to the legacy log. Ignoring the journal is safe: the node sends nothing that
// relies on the journal until RemoveFormer has removed the legacy log.
func (l *Log) findLegacyLog() error {
	entries, err := os.ReadDir(l.root)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(l.root, currentFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !disk.Unreadable(err) {
		return err
	}
	named := strings.TrimSpace(string(data)) // names the authoritative directory; any other directory is incomplete
	largest := uint64(0)
	for _, e := range entries {
		n, err := strconv.ParseUint(e.Name(), 10, 64)
		if err != nil || n <= largest && e.Name() != named {
			continue
		}
		dir := filepath.Join(l.root, e.Name())
		if segments, err := legacySegments(dir); err != nil || len(segments) == 0 {
			if err != nil {
				return err
			}
			continue
		}
		if l.legacyDir = dir; e.Name() == named {
			return nil
		}
		largest = n
	}
	return nil
}

// readLegacyLog reads the log of format 1.
func (l *Log) readLegacyLog() (*Recovery, error) {
	segments, err := legacySegments(l.legacyDir)
	if err != nil {
		return nil, err
	}
	all, err := readLegacySegments(segments)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return new(Recovery), nil
	}
	first, last := all[0].index, all[len(all)-1].index
	// Drop the kindIncarnationStart records: buildRecovery would discard everything before them, which is wrong for
	// format 1. They still count in Recovery.First and Recovery.Last, which show that the node has run. That matters for
	// a protocol that manages its own log, because such a protocol leaves no other records in this log.
	rec, err := l.buildRecovery(slices.DeleteFunc(all, func(r indexedRecord) bool { return r.Kind == kindIncarnationStart }))
	if err != nil {
		return nil, err
	}
	rec.First, rec.Last, rec.Whole, rec.Rebuilt = first, last, last, true
	return rec, nil
}

// legacySegment is a segment of format 1.
type legacySegment struct {
	path           string
	firstIndex, id uint64
}

// legacySegments returns the segments in a directory in ascending order.
func legacySegments(dir string) ([]legacySegment, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var list []legacySegment
	for _, e := range entries {
		s := legacySegment{path: filepath.Join(dir, e.Name())}
		if n, _ := fmt.Sscanf(e.Name(), "%020d-%016x.wal", &s.firstIndex, &s.id); n == 2 {
			list = append(list, s)
		}
	}
	sort.Slice(list, func(i, j int) bool {
		return cmp.Or(cmp.Compare(list[i].firstIndex, list[j].firstIndex), cmp.Compare(list[i].id, list[j].id)) < 0
	})
	return list, err
}

// readLegacySegments returns the records of the segments, and checks that they are consecutive.
func readLegacySegments(segments []legacySegment) ([]indexedRecord, error) {
	var all []indexedRecord
	torn := "" // path of a segment with trailing invalid data
	for _, s := range segments {
		data, err := readFile(s.path)
		if err != nil {
			return nil, err
		}
		list, whole, err := readLegacySegment(data, s)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 && whole { // the segment was created, but the process crashed before using it
			continue
		}
		switch {
		case torn != "":
			return nil, corruptionf("%s is corrupt: there are records after it", torn)
		case len(all) > 0 && len(list) > 0 && list[0].index != all[len(all)-1].index+1:
			return nil, corruptionf("records %d to %d are missing", all[len(all)-1].index+1, list[0].index-1)
		}
		if !whole {
			torn = s.path
		}
		all = append(all, list...)
	}
	return all, nil
}

// readLegacySegment returns the committed records of a segment. The boolean result is true if only zeros follow those
// records.
func readLegacySegment(data []byte, s legacySegment) (list []indexedRecord, whole bool, err error) {
	from := legacyHeaderSize // where the last commit ended
	crcFrom := 0             // the first commit covers the header, too
	good := len(data) >= legacyHeaderSize && binary.LittleEndian.Uint32(data) == legacyMagic && binary.LittleEndian.Uint64(data[8:]) == s.firstIndex
	for good {
		group, end, ok := readLegacyGroup(data, from, crcFrom)
		if !ok || len(group) > 0 && group[0].index != s.firstIndex+uint64(len(list)) {
			break
		}
		list = append(list, group...)
		from, crcFrom = end, end
	}
	// The rest is a torn write or corruption. A complete group further on proves corruption.
	for at := from; at+legacyFrameHeaderSize <= len(data); at += 8 {
		if data[at] != frameTypeEntry {
			continue
		}
		group, end, ok := readLegacyGroup(data, at, at)
		if ok {
			return nil, false, corruptionf("%s: the data before record %d is corrupt", s.path, group[0].index)
		}
		at = max(at, end-8)
	}
	return list, len(bytes.TrimLeft(data[min(from, len(data)):], "\x00")) == 0, nil
}

// readLegacyGroup reads the entries from the given offset to the next commit frame. That frame's checksum covers the
// bytes from offset sumFrom on. The second result is the offset after the last well-formed frame.
func readLegacyGroup(data []byte, at, sumFrom int) (list []indexedRecord, end int, ok bool) {
	for at+legacyFrameHeaderSize <= len(data) {
		kind, n := data[at], int(binary.LittleEndian.Uint32(data[at+4:]))
		if kind == frameTypeCommit {
			return list, at + legacyFrameHeaderSize, len(list) > 0 && crc32.Checksum(data[sumFrom:at], castagnoli) == uint32(n)
		}
		if kind != frameTypeEntry && kind != frameTypeIndex || n < 0 || n > len(data)-at-legacyFrameHeaderSize {
			break
		}
		if kind == frameTypeEntry {
			r, err := readLegacyEntry(data[at+legacyFrameHeaderSize : at+legacyFrameHeaderSize+n])
			if err != nil {
				break
			}
			list = append(list, r)
		}
		at += legacyFrameHeaderSize + paddedSize(n)
	}
	return nil, at, false
}

func readLegacyEntry(b []byte) (r indexedRecord, err error) {
	for range 3 { // index, term, type
		_, n := binary.Uvarint(b)
		if n <= 0 {
			return r, errTruncatedRecord
		}
		b = b[n:]
	}
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return r, errTruncatedRecord
	}
	b = b[n : n+int(size)]
	if len(b) < legacyRecordHeaderSize || crc32.Checksum(b[4:], castagnoli) != binary.BigEndian.Uint32(b) {
		return r, errTruncatedRecord
	}
	r.index = binary.BigEndian.Uint64(b[4:])
	r.Kind, r.Lane, r.Tag = Kind(b[12]), b[13], protocols.Tag(binary.BigEndian.Uint16(b[14:]))
	path := int(b[16])
	if r.Kind == 0 || r.Kind > kindIncarnationStart || len(b) < legacyRecordHeaderSize+path {
		return r, errTruncatedRecord
	}
	r.Path = string(b[legacyRecordHeaderSize : legacyRecordHeaderSize+path])
	r.Body = b[legacyRecordHeaderSize+path:]
	return r, nil
}

// Former returns the directory that holds the log in the previous format, or "" if there is none. That log remains
// unchanged and authoritative until RemoveFormer, so a downgrade is possible until then.
func (l *Log) Former() string { return l.legacyDir }

// RemoveFormer makes the log in the current format authoritative and removes the log in the previous format.
func (l *Log) RemoveFormer() error {
	if err := l.activateJournal(); err != nil {
		return err
	}
	gone := filepath.Join(l.root, "former")
	if err := errors.Join(os.RemoveAll(gone), os.Rename(l.legacyDir, gone), disk.Real{}.SyncDir(l.root)); err != nil {
		return err
	}
	l.legacyDir = ""
	return os.RemoveAll(gone)
}
