// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"encoding/binary"
	"strings"

	"github.com/tidwall/btree"
)

const (
	// recordHeaderSize is the size of a record's header: the key length (2 bytes) and the value length (4 bytes), both
	// big-endian. The key and the value follow the header.
	recordHeaderSize = 6
	// pageSize is the maximum size in bytes of a page with more than one record. It is small because every write copies
	// its page.
	pageSize = 1 << 10
)

// index is an ordered map whose copies cost O(1). The zero value is empty.
//
// Adjacent records share an immutable page, in the format of the snapshot. Compared with one B-tree entry per key, a
// lookup misses the CPU cache less often, and the garbage collector and snapshots visit far fewer objects.
type index struct {
	// pages maps the lower bound of each page's keys to the page. A page holds all records up to the next page's bound,
	// and is never empty.
	pages btree.Map[string, string]
	// size is the total size of all pages, in bytes.
	size     int64
	keyCount int64
}

func appendRecord[K, V string | []byte](b []byte, key K, value V) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(key)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(value)))
	return append(append(b, key...), value...)
}

// cutRecord decodes the first record of a page.
func cutRecord(page string) (key, value, rest string) {
	header := []byte(page[:recordHeaderSize])
	keyEnd := recordHeaderSize + int(binary.BigEndian.Uint16(header))
	end := keyEnd + int(binary.BigEndian.Uint32(header[2:]))
	return page[recordHeaderSize:keyEnd], page[keyEnd:end], page[end:]
}

// keyLocation is the result of a lookup: the key's cell, the lower bound of its page, and the page's records before and
// after the key.
type keyLocation struct {
	cell
	pageLowerBound, recordsBefore, recordsAfter string
}

func (x *index) find(key string) (p keyLocation) {
	var page string
	x.pages.Descend(key, func(bound, records string) bool {
		p.pageLowerBound, page = bound, records
		return false
	})
	for p.key, p.recordsAfter = key, page; p.recordsAfter != ""; {
		k, value, rest := cutRecord(p.recordsAfter)
		if k >= key {
			if k == key {
				p.value, p.present, p.recordsAfter = value, true, rest
			}
			break
		}
		p.recordsBefore, p.recordsAfter = page[:len(page)-len(rest)], rest
	}
	return p
}

func (x *index) get(key string) cell { return x.find(key).cell }

// set writes the cell c, and returns the key's previous cell. The result shares no memory with a page or with c.
func (x *index) set(c cell) cell {
	p := x.find(c.key)
	var buffer [pageSize / 4]byte
	record := buffer[:0]
	if c.present {
		record = appendRecord(record, c.key, c.value)
		x.size += int64(len(record))
		x.keyCount++
	}
	if p.present {
		x.size -= int64(recordHeaderSize + len(p.key) + len(p.value))
		x.keyCount--
	}
	if c.present || p.present {
		x.setPage(p.pageLowerBound, p.recordsBefore+string(record)+p.recordsAfter)
	}
	return cell{strings.Clone(p.key), strings.Clone(p.value), p.present}
}

// setPage stores a page under its lower bound. A page that exceeds pageSize is split near the middle.
func (x *index) setPage(bound, page string) {
	if page == "" {
		x.pages.Delete(bound)
		return
	}
	if len(page) > pageSize {
		for _, _, upper := cutRecord(page); upper != ""; {
			key, _, rest := cutRecord(upper)
			if len(rest) < len(page)/2 {
				x.setPage(bound, strings.Clone(page[:len(page)-len(upper)]))
				x.setPage(strings.Clone(key), strings.Clone(upper))
				return
			}
			upper = rest
		}
	}
	x.pages.Set(bound, page)
}

// ascend visits the key-value pairs in key order, beginning at the key start, until yield returns false.
func (x *index) ascend(start string, yield func(key, value string) bool) {
	x.pages.Ascend(x.find(start).pageLowerBound, func(_, page string) bool {
		for page != "" {
			var key, value string
			if key, value, page = cutRecord(page); key >= start && !yield(key, value) {
				return false
			}
		}
		return true
	})
}

func (x *index) clone() *index { return &index{*x.pages.Copy(), x.size, x.keyCount} }

// indexBuilder fills an index with ascending keys, and copies each page only once.
type indexBuilder struct {
	index index
	page  []byte
}

func (b *indexBuilder) add(key, value []byte) {
	if len(b.page)+recordHeaderSize+len(key)+len(value) > pageSize {
		b.flush()
	}
	b.page = appendRecord(b.page, key, value)
	b.index.keyCount++
}

func (b *indexBuilder) flush() {
	if page := string(b.page); page != "" {
		bound, _, _ := cutRecord(page)
		b.index.pages.Load(strings.Clone(bound), page)
		b.index.size += int64(len(page))
		b.page = b.page[:0]
	}
}

// finish returns the built index as a copy-on-write clone, so that later writes replace the bulk-loaded B-tree nodes.
// Those nodes share arrays with their siblings, so updating them in place would keep overwritten pages reachable.
func (b *indexBuilder) finish() *index {
	b.flush()
	return b.index.clone()
}
