// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// Constants of raft-wal's segment file format. Entries are written in groups, and each group ends with a checksum. The
// first group's checksum also covers the file header. All frames are aligned to 8 bytes.
const (
	segmentMagic      = 0x58eb6b0d
	segmentHeaderSize = 32
	frameHeaderSize   = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// completeGroups describes the intact prefix of a segment: the groups of entries that end with a valid checksum.
type completeGroups struct {
	endOffset   int // the end offset of the last group, or 0
	entryCount  int
	indexOffset int // the offset of the index that seals the segment, or 0 if unsealed
}

// readFrame returns the frame at an offset, and the offset of the next frame.
func readFrame(data []byte, at int) (kind uint8, value uint32, next int, ok bool) {
	if at+frameHeaderSize > len(data) {
		return 0, 0, 0, false
	}
	head := binary.LittleEndian.Uint32(data[at:])
	kind, value = uint8(head), binary.LittleEndian.Uint32(data[at+4:])
	next = at + frameHeaderSize
	switch {
	case head != uint32(kind):
		return 0, 0, 0, false
	case kind == segment.FrameCommit:
	case kind == segment.FrameEntry || kind == segment.FrameIndex:
		next += (int(min(int64(value), int64(len(data)))) + 7) &^ 7
	default:
		return 0, 0, 0, false
	}
	return kind, value, next, next <= len(data)
}

// readGroup reads one checksummed group of entries. The group's frames start at data[at], and its checksum covers the
// bytes starting at data[from]. readGroup returns the zero value for an incomplete group.
func readGroup(data []byte, from, at int) (g completeGroups) {
	for {
		kind, value, next, ok := readFrame(data, at)
		switch {
		case !ok:
			return completeGroups{}
		case kind == segment.FrameEntry:
			g.entryCount++
		case kind == segment.FrameIndex:
			g.indexOffset = at + frameHeaderSize
		case crc32.Checksum(data[from:at], castagnoli) != value:
			return completeGroups{}
		default:
			g.endOffset = next
			return g
		}
		at = next
	}
}

func readGroups(data []byte) (all completeGroups) {
	at := segmentHeaderSize
	for all.indexOffset == 0 {
		g := readGroup(data, all.endOffset, at)
		if g.endOffset == 0 {
			break
		}
		all = completeGroups{g.endOffset, all.entryCount + g.entryCount, g.indexOffset}
		at = all.endOffset
	}
	return all
}

// checkSegment detects corruption that the library would miss. The library reads entries without verifying checksums,
// and treats the first incomplete group of entries in the last segment as a torn write. If a complete group follows,
// however, the incomplete group was once durable and is corrupt. A corrupt last group cannot be distinguished from a
// torn write.
func checkSegment(dir string, s *types.SegmentInfo, last bool) (completeGroups, error) {
	path := filepath.Join(dir, segment.FileName(*s))
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		// The last segment may be missing after a crash, because the library lists a segment before creating its file.
		if last {
			return completeGroups{}, nil
		}
		return completeGroups{}, fmt.Errorf("%w: %s is missing", types.ErrCorrupt, path)
	}
	if err != nil {
		return completeGroups{}, err
	}
	g := readGroups(data)
	bad := func(format string, args ...any) (completeGroups, error) {
		return g, fmt.Errorf("%w: %s: %s", types.ErrCorrupt, path, fmt.Sprintf(format, args...))
	}
	if g.endOffset > 0 && (binary.LittleEndian.Uint64(data) != segmentMagic || binary.LittleEndian.Uint64(data[8:]) != s.BaseIndex || binary.LittleEndian.Uint64(data[16:]) != s.ID) {
		return bad("its header belongs to another segment")
	}
	if !last {
		if uint64(g.indexOffset) != s.IndexStart || s.BaseIndex+uint64(g.entryCount) <= s.MaxIndex {
			return bad("only %d entries are intact, up to byte %d", g.entryCount, g.endOffset)
		}
		return g, nil
	}
	if g.indexOffset > 0 {
		return g, nil
	}
	for at := max(g.endOffset, segmentHeaderSize); at+frameHeaderSize <= len(data); at += frameHeaderSize {
		if data[at] == segment.FrameEntry && readGroup(data, at, at).endOffset > 0 {
			return bad("the entries from byte %d on are corrupt, and intact entries follow at byte %d", g.endOffset, at)
		}
	}
	return g, nil
}
