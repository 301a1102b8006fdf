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

// The segment format. Entries are written in groups, and each group ends with a checksum. The first group's checksum
// also covers the file header. All frames are aligned to 8 bytes.
const (
	segmentMagic  = 0x58eb6b0d
	segmentHeader = 32
	frameHeader   = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// groups describes the complete groups at the beginning of a segment.
type groups struct {
	end     int // the end offset of the last group, or 0
	entries int
	index   int // the offset of the index that seals the segment, or 0 if unsealed
}

// frame returns the frame at an offset, and the offset of the next frame.
func frame(data []byte, at int) (kind uint8, value uint32, next int, ok bool) {
	if at+frameHeader > len(data) {
		return 0, 0, 0, false
	}
	head := binary.LittleEndian.Uint32(data[at:])
	kind, value = uint8(head), binary.LittleEndian.Uint32(data[at+4:])
	next = at + frameHeader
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

// group reads the group whose frames start at offset at, and whose checksum covers the data starting at offset from. It
// returns the zero value for an incomplete group.
func group(data []byte, from, at int) (g groups) {
	for {
		kind, value, next, ok := frame(data, at)
		switch {
		case !ok:
			return groups{}
		case kind == segment.FrameEntry:
			g.entries++
		case kind == segment.FrameIndex:
			g.index = at + frameHeader
		case crc32.Checksum(data[from:at], castagnoli) != value:
			return groups{}
		default:
			g.end = next
			return g
		}
		at = next
	}
}

func readGroups(data []byte) (all groups) {
	at := segmentHeader
	for all.index == 0 {
		g := group(data, all.end, at)
		if g.end == 0 {
			break
		}
		all = groups{g.end, all.entries + g.entries, g.index}
		at = all.end
	}
	return all
}

// checkSegment detects corruption that the library would miss. The library reads entries without verifying checksums,
// and ends the last segment at the first incomplete group. That is correct for a torn write, but if a complete group
// follows, the incomplete group had been durable. (Whether a corrupt last group had been durable cannot be determined.)
func checkSegment(dir string, s *types.SegmentInfo, last bool) (groups, error) {
	path := filepath.Join(dir, segment.FileName(*s))
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if last { // the library creates the file after listing it in the metadata
			return groups{}, nil
		}
		return groups{}, fmt.Errorf("%w: %s is missing", types.ErrCorrupt, path)
	}
	if err != nil {
		return groups{}, err
	}
	g := readGroups(data)
	bad := func(format string, args ...any) (groups, error) {
		return g, fmt.Errorf("%w: %s: %s", types.ErrCorrupt, path, fmt.Sprintf(format, args...))
	}
	if g.end > 0 && (binary.LittleEndian.Uint64(data) != segmentMagic || binary.LittleEndian.Uint64(data[8:]) != s.BaseIndex || binary.LittleEndian.Uint64(data[16:]) != s.ID) {
		return bad("its header belongs to another segment")
	}
	if !last {
		if uint64(g.index) != s.IndexStart || s.BaseIndex+uint64(g.entries) <= s.MaxIndex {
			return bad("only %d entries are intact, up to byte %d", g.entries, g.end)
		}
		return g, nil
	}
	if g.index > 0 {
		return g, nil
	}
	for at := max(g.end, segmentHeader); at+frameHeader <= len(data); at += frameHeader {
		if data[at] == segment.FrameEntry && group(data, at, at).end > 0 {
			return bad("the entries from byte %d on are corrupt, and intact entries follow at byte %d", g.end, at)
		}
	}
	return g, nil
}
