// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A segment is a file with a header, then groups, then zeros. A group holds the records of one write and one sync, and
// is recovered completely or not at all.
//
//	segment  magic "EBFLOG", version u16, number u64, salt u64, checksum u32, padded to 32 bytes
//	group    half of the salt u32, size u32, first record u64, records u32, flags u32, first needed segment u64,
//	         checksum of the previous group u32, checksum u32, then size bytes of records,
//	         then zeros up to a multiple of 8 bytes
//
// A group's checksum is a CRC-32C of the salt and the rest of the group. Only the writer has the salt, so a record's
// body cannot forge a group. Each group stores the checksum of the previous group, so the groups form a chain that a
// missing or stale group breaks. Each group also names the oldest segment that recovery still needs; if that segment or
// a later one is missing, the log is corrupt.
const (
	segmentMagic      = "EBFLOG"
	segmentVersion    = 2
	segmentHeaderSize = 32
	groupHeaderSize   = 40
	groupAlign        = 8

	// flagNextSegmentExists is a group flag: the next segment has been created, and recovery must find it.
	flagNextSegmentExists = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File name suffixes of segments and external bodies.
const (
	segmentSuffix = ".log"
	bodySuffix    = ".body"
)

func numberedFilePath(dir string, number uint64, suffix string) string {
	return filepath.Join(dir, fmt.Sprintf("%016x%s", number, suffix))
}

// fileNumbers returns the numbers of a directory's files with this suffix, in ascending order.
func fileNumbers(dir, suffix string) ([]uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var list []uint64
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), suffix)
		if n, err := strconv.ParseUint(name, 16, 64); ok && err == nil {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list, nil
}

// salt is a random value per segment that seeds the checksums of its groups.
type salt uint64

func newSalt() salt {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return salt(binary.BigEndian.Uint64(b[:]) | 1<<32)
}

// magic returns the first word of every group. It is never 0.
func (s salt) magic() uint32 { return uint32(s >> 32) }

// checksum computes a group's checksum, skipping the checksum field at the end of its header.
func (s salt) checksum(header, records []byte) uint32 {
	return crc32.Update(crc32.Update(uint32(s), castagnoli, header[:groupHeaderSize-4]), castagnoli, records)
}

func appendSegmentHeader(dst []byte, number uint64, s salt) []byte {
	start := len(dst)
	dst = append(dst, segmentMagic...)
	dst = binary.BigEndian.AppendUint16(dst, segmentVersion)
	dst = binary.BigEndian.AppendUint64(dst, number)
	dst = binary.BigEndian.AppendUint64(dst, uint64(s))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
	return append(dst, 0, 0, 0, 0)
}

// checkSegmentHeader returns an error unless b begins with a valid header for this segment number.
func checkSegmentHeader(b []byte, number uint64) error {
	switch {
	case len(b) < segmentHeaderSize || string(b[:6]) != segmentMagic || binary.BigEndian.Uint32(b[24:]) != crc32.Checksum(b[:24], castagnoli):
		return errors.New("its header is corrupt")
	case binary.BigEndian.Uint16(b[6:]) != segmentVersion:
		return &LaterError{fmt.Sprintf("the log has format %d, but this release supports formats up to %d", binary.BigEndian.Uint16(b[6:]), segmentVersion)}
	case binary.BigEndian.Uint64(b[8:]) != number:
		return fmt.Errorf("its header identifies it as segment %d", binary.BigEndian.Uint64(b[8:]))
	}
	return nil
}

// LaterError reports that a later release wrote the log. It does not indicate corruption.
type LaterError struct{ what string }

// Error implements error.
func (e *LaterError) Error() string {
	return e.what + "; start the release that wrote it, or a later one"
}

// group holds the records of one group commit (one write and one sync) and the fields of the group's header.
type group struct {
	firstIndex         uint64 // number of its first record
	recordCount        uint32
	flags              uint32
	firstNeededSegment uint64
	previousChecksum   uint32
	checksum           uint32
	records            []byte
}

// paddedSize rounds the size of a group up to a multiple of groupAlign.
func paddedSize(n int) int { return (n + groupAlign - 1) &^ (groupAlign - 1) }

// seal writes the group's header into b and returns b with padding, ready to be written. b must consist of space for
// the header, followed by the records.
func (g *group) seal(b []byte, s salt) []byte {
	binary.BigEndian.PutUint32(b, s.magic())
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-groupHeaderSize))
	binary.BigEndian.PutUint64(b[8:], g.firstIndex)
	binary.BigEndian.PutUint32(b[16:], g.recordCount)
	binary.BigEndian.PutUint32(b[20:], g.flags)
	binary.BigEndian.PutUint64(b[24:], g.firstNeededSegment)
	binary.BigEndian.PutUint32(b[32:], g.previousChecksum)
	g.checksum = s.checksum(b, b[groupHeaderSize:])
	binary.BigEndian.PutUint32(b[36:], g.checksum)
	for len(b)%groupAlign != 0 {
		b = append(b, 0)
	}
	return b
}

// readGroup decodes the group at the start of b. size includes its header and padding.
func readGroup(b []byte, s salt) (g group, size int, ok bool) {
	if len(b) < groupHeaderSize || binary.BigEndian.Uint32(b) != s.magic() {
		return g, 0, false
	}
	n := int(binary.BigEndian.Uint32(b[4:]))
	if n < 0 || n > len(b)-groupHeaderSize { // n can overflow to a negative value if int has 32 bits
		return g, 0, false
	}
	g = group{
		firstIndex: binary.BigEndian.Uint64(b[8:]), recordCount: binary.BigEndian.Uint32(b[16:]), flags: binary.BigEndian.Uint32(b[20:]),
		firstNeededSegment: binary.BigEndian.Uint64(b[24:]), previousChecksum: binary.BigEndian.Uint32(b[32:]), checksum: binary.BigEndian.Uint32(b[36:]),
		records: b[groupHeaderSize : groupHeaderSize+n : groupHeaderSize+n],
	}
	return g, paddedSize(groupHeaderSize + n), s.checksum(b, g.records) == g.checksum
}

// segmentContent is a decoded segment.
type segmentContent struct {
	number uint64
	groups []group
	// headerErr is the result of checkSegmentHeader.
	headerErr error
	// holeErr is set if invalid bytes precede a valid group.
	holeErr error
}

// readSegment finds the valid groups of a segment. It ignores data after the last of them, because a torn write cannot
// be distinguished from corruption of the last write.
func readSegment(data []byte, number uint64) segmentContent {
	c := segmentContent{number: number, headerErr: checkSegmentHeader(data, number)}
	if c.headerErr != nil {
		return c // the groups cannot be verified without the checksum salt from the header
	}
	s := salt(binary.BigEndian.Uint64(data[16:]))
	last := segmentHeaderSize // where the last group ended
	for at := segmentHeaderSize; at < len(data); {
		g, size, ok := readGroup(data[at:], s)
		if ok {
			if at > last && c.holeErr == nil {
				c.holeErr = fmt.Errorf("%d bytes before record %d are corrupt", at-last, g.firstIndex)
			}
			c.groups = append(c.groups, g)
			at += size
			last = at
			continue
		}
		at += groupAlign
		at += leadingZeroBytes(data[min(at, len(data)):]) &^ (groupAlign - 1)
	}
	return c
}

// leadingZeroBytes counts the zero bytes at the start of b. It must be fast, because the unused part of a segment
// consists of megabytes of zeros.
func leadingZeroBytes(b []byte) int {
	var zeros [512]byte
	rest := b
	for bytes.HasPrefix(rest, zeros[:]) {
		rest = rest[len(zeros):]
	}
	return len(b) - len(bytes.TrimLeft(rest, "\x00"))
}
