// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"os"
	"strings"

	"github.com/hashicorp/raft-wal/types"
)

// BoltFile is the name of the file in which raft-wal keeps its metadata if it is given no
// other store.
const BoltFile = "wal-meta.db"

// boltMaxBytes bounds the file size in bytes. The file is 32 KiB while a log has fewer than about a hundred segments.
const boltMaxBytes = 16 << 20

// ReadBolt reads the bbolt file in which raft-wal kept its segment list and its key-value pairs (none in a log that
// only stores entries). It never writes or maps memory. It reports invalid content as types.ErrCorrupt; any other error
// is an I/O error.
//
// A bbolt file holds the last two versions of its content, and has checksums only for the root of each version. The two
// versions differ in one key, so comparing them detects corruption of any other key. The value that was written last
// exists only once. It is checked for plausibility if it is the segment list, and is otherwise unchecked.
func ReadBolt(path string) (types.PersistentState, map[string][]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return types.PersistentState{}, nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, boltMaxBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return types.PersistentState{}, nil, err
	}
	state, values, err := parseBolt(data)
	if err != nil {
		return types.PersistentState{}, nil, fmt.Errorf("%w: %s: %w", types.ErrCorrupt, path, err)
	}
	return state, values, nil
}

func parseBolt(data []byte) (state types.PersistentState, values map[string][]byte, err error) {
	all, err := boltContent(data)
	if err != nil {
		return state, nil, err
	}
	values = make(map[string][]byte)
	for k, v := range all {
		if name, ok := strings.CutPrefix(k, boltValuePrefix); ok {
			values[name] = bytes.Clone(v)
		} else if k != boltStateKey {
			return state, nil, fmt.Errorf("%q is not a valid log metadata key", k)
		} else if err := parseSegmentList(v, &state); err != nil {
			return state, nil, fmt.Errorf("segment list: %w", err)
		}
	}
	return state, values, nil
}

// boltStateKey is the key of the segment list, and boltValuePrefix starts all other keys. Both include the bucket name.
const (
	boltStateKey    = "wal-meta/m"
	boltValuePrefix = "stable/"
)

// Constants of the bbolt file format. Numbers are read as little-endian, because the edgebft release that wrote bbolt
// files ran only on little-endian machines.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	boltHeaderSize  = 16 // page header size: page number, flags, element count, overflow pages
	boltElementSize = 16 // leaf element size: flags, key offset, key size, value size
	boltBucketSize  = 16 // bucket header size: root page (0 if inline), sequence counter

	boltLeafFlag = 2
	boltMetaFlag = 4
)

// boltRoot is the root of one version of the content, stored in one of the first two pages.
type boltRoot struct {
	pageSize   uint64 // page size in bytes
	rootPageID uint64
	pageCount  uint64 // number of pages in use
	version    uint64 // version number
}

func parseRoot(data []byte, id uint64) (r boltRoot, err error) {
	if len(data) < boltHeaderSize+64 {
		return r, fmt.Errorf("%d bytes are too few for a page", len(data))
	}
	if binary.LittleEndian.Uint64(data) != id || binary.LittleEndian.Uint16(data[8:]) != boltMetaFlag {
		return r, fmt.Errorf("page %d is not a root page", id)
	}
	m := data[boltHeaderSize:]
	sum := fnv.New64a()
	_, _ = sum.Write(m[:56]) // writing to a hash never fails
	if binary.LittleEndian.Uint32(m) != boltMagic || binary.LittleEndian.Uint32(m[4:]) != boltVersion || binary.LittleEndian.Uint64(m[56:]) != sum.Sum64() {
		return r, fmt.Errorf("root %d has a wrong checksum", id)
	}
	r = boltRoot{uint64(binary.LittleEndian.Uint32(m[8:])), binary.LittleEndian.Uint64(m[16:]), binary.LittleEndian.Uint64(m[40:]), binary.LittleEndian.Uint64(m[48:])}
	if r.pageSize < 512 || r.pageSize > 1<<16 || r.version%2 != id {
		return r, fmt.Errorf("root %d is invalid: version %d with pages of %d bytes", id, r.version, r.pageSize)
	}
	return r, nil
}

// boltContent returns the values of the latest version, keyed by "bucket/key".
func boltContent(data []byte) (map[string][]byte, error) {
	if len(data) > boltMaxBytes {
		return nil, fmt.Errorf("the file exceeds %d bytes", boltMaxBytes)
	}
	now, err := parseRoot(data, 0)
	if err != nil {
		return nil, err
	}
	if uint64(len(data)) < 2*now.pageSize {
		return nil, fmt.Errorf("%d bytes are too few for two pages", len(data))
	}
	before, err := parseRoot(data[now.pageSize:], 1)
	if err != nil {
		return nil, err
	}
	if now.version < before.version {
		now, before = before, now
	}
	// The two roots must have consecutive versions, because every update writes exactly one root, atomically.
	if now.version != before.version+1 || now.pageSize != before.pageSize {
		return nil, fmt.Errorf("the root versions %d and %d are inconsistent", before.version, now.version)
	}
	content, err := now.readContent(data)
	if err != nil {
		return nil, err
	}
	// An unfinished update may have partly overwritten the previous version. The comparison is then skipped.
	if old, err := before.readContent(data); err == nil {
		changed := 0
		for k := range union(content, old) {
			a, now := content[k]
			b, then := old[k]
			if now != then || !bytes.Equal(a, b) {
				changed++
			}
		}
		if changed > 1 {
			return nil, fmt.Errorf("%d values differ from the previous version; an update changes only one", changed)
		}
	}
	return content, nil
}

func union(a, b map[string][]byte) map[string][]byte {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

// readContent reads the buckets of a version with their values.
func (r boltRoot) readContent(data []byte) (map[string][]byte, error) {
	all := make(map[string][]byte)
	top, err := r.readLeaf(data, r.rootPageID)
	if err != nil {
		return nil, err
	}
	for _, bucket := range top {
		if !bucket.isBucket || len(bucket.value) < boltBucketSize {
			return nil, fmt.Errorf("%q is not a valid bucket", bucket.key)
		}
		var inside []boltItem
		if id := binary.LittleEndian.Uint64(bucket.value); id != 0 {
			inside, err = r.readLeaf(data, id)
		} else {
			inside, err = parseLeaf(bucket.value[boltBucketSize:], 0)
		}
		if err != nil {
			return nil, fmt.Errorf("bucket %q: %w", bucket.key, err)
		}
		for _, item := range inside {
			if item.isBucket {
				return nil, fmt.Errorf("bucket %q contains a nested bucket", bucket.key)
			}
			all[string(bucket.key)+"/"+string(item.key)] = item.value
		}
	}
	if len(top) != 2 || string(top[0].key) != "stable" || string(top[1].key) != "wal-meta" {
		return nil, fmt.Errorf("found %d buckets; expected stable and wal-meta", len(top))
	}
	return all, nil
}

// readLeaf reads a non-inline leaf page. Branch pages do not occur: a bucket is split only when it holds more than four
// keys, and these buckets hold at most three.
func (r boltRoot) readLeaf(data []byte, id uint64) ([]boltItem, error) {
	if id < 2 || id >= r.pageCount || id >= uint64(len(data))/r.pageSize {
		return nil, fmt.Errorf("page %d is out of range; the file has %d pages", id, min(r.pageCount, uint64(len(data))/r.pageSize))
	}
	page := data[id*r.pageSize:]
	more := uint64(binary.LittleEndian.Uint32(page[12:]))
	if more >= uint64(len(page))/r.pageSize {
		return nil, fmt.Errorf("page %d has an invalid overflow of %d pages", id, more)
	}
	return parseLeaf(page[:(more+1)*r.pageSize], id)
}

type boltItem struct {
	isBucket   bool
	key, value []byte
}

// parseLeaf accepts exactly the pages that the library writes: keys in order, and no gaps.
func parseLeaf(page []byte, id uint64) ([]boltItem, error) {
	if len(page) < boltHeaderSize || binary.LittleEndian.Uint64(page) != id ||
		binary.LittleEndian.Uint16(page[8:]) != boltLeafFlag {
		return nil, fmt.Errorf("page %d is not a leaf page", id)
	}
	count := int(binary.LittleEndian.Uint16(page[10:]))
	at := boltHeaderSize + count*boltElementSize // where the next key begins
	if at > len(page) {
		return nil, fmt.Errorf("page %d has %d elements", id, count)
	}
	items := make([]boltItem, 0, count)
	for i := range count {
		begin := boltHeaderSize + i*boltElementSize
		e := page[begin:]
		flags, distance := binary.LittleEndian.Uint32(e), binary.LittleEndian.Uint32(e[4:])
		key, value := uint64(binary.LittleEndian.Uint32(e[8:])), uint64(binary.LittleEndian.Uint32(e[12:]))
		if flags > 1 || uint64(distance) != uint64(at-begin) || key == 0 || key+value > uint64(len(page)-at) {
			return nil, fmt.Errorf("page %d, element %d has an invalid offset or size", id, i)
		}
		item := boltItem{flags == 1, page[at : at+int(key)], page[at+int(key) : at+int(key+value)]}
		if i > 0 && bytes.Compare(items[i-1].key, item.key) >= 0 {
			return nil, fmt.Errorf("page %d: the keys are not in order", id)
		}
		items = append(items, item)
		at += int(key + value)
	}
	return items, nil
}

// parseSegmentList decodes the segment list, and accepts only states that the library can have written.
func parseSegmentList(raw []byte, state *types.PersistentState) error {
	if err := json.Unmarshal(raw, state); err != nil {
		return err
	}
	if again, err := json.Marshal(state); err != nil || !bytes.Equal(again, raw) {
		return errors.New("the encoding differs from the library's")
	}
	return checkSegmentList(state)
}

// checkSegmentList validates a segment list: the segments must be contiguous, and only the last is unsealed.
func checkSegmentList(state *types.PersistentState) error {
	for i, s := range state.Segments {
		last := i == len(state.Segments)-1
		switch {
		case s.ID >= state.NextSegmentID:
			return fmt.Errorf("segment %d exists, but the next segment ID is %d", s.ID, state.NextSegmentID)
		case s.MinIndex < s.BaseIndex || i > 0 && s.MinIndex != s.BaseIndex:
			return fmt.Errorf("segment %d has first entry %d but base index %d", s.ID, s.MinIndex, s.BaseIndex)
		case last && (s.MaxIndex != 0 || s.IndexStart != 0 || !s.SealTime.IsZero()):
			return fmt.Errorf("segment %d is the last segment but is sealed", s.ID)
		case !last && (s.MaxIndex < s.MinIndex || s.MaxIndex+1 != state.Segments[i+1].BaseIndex || s.IndexStart == 0 || s.SealTime.IsZero()):
			return fmt.Errorf("segment %d ends with entry %d, and the next begins with %d", s.ID, s.MaxIndex, state.Segments[i+1].BaseIndex)
		}
	}
	return nil
}
