// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"cmp"
	"fmt"
	"slices"
)

// owner identifies the writer of a record: an event loop (lane) and a protocol instance on that loop (path).
type owner struct {
	lane uint8
	path string
}

// Paths of the log's internal records. No protocol instance has such a path.
const (
	identityPath = "\x00about"  // a logIdentity
	metadataPath = "\x00beside" // the metadata that the callback Options.Beside returned
)

// recordRef describes a live record.
type recordRef struct {
	index          uint64
	size           int
	bodyFileNumber uint64 // number of the file that holds its body, or 0
	bodySize       uint64 // in bytes
}

// ownerRecords holds the live records of one owner in ascending order.
type ownerRecords struct {
	refs  []recordRef
	bytes int64
}

// liveIndex tracks which records are live, that is, not yet superseded by a later record.
type liveIndex struct {
	owners    map[owner]*ownerRecords
	liveBytes int64 // total size of the live records
	// deadBodyFiles lists the body files to which no live record refers any more.
	deadBodyFiles []uint64
}

func newLiveIndex() liveIndex { return liveIndex{owners: make(map[owner]*ownerRecords)} }

// add indexes a record and drops the records that it supersedes.
func (a *liveIndex) add(r *Record, index uint64) {
	if r.Kind == kindIncarnationStart {
		for _, o := range a.owners {
			a.drop(o)
		}
		return
	}
	k := owner{r.Lane, r.Path}
	o := a.owners[k]
	if o == nil {
		o = new(ownerRecords)
		a.owners[k] = o
	}
	if k := r.Kind &^ fileFlags; k == Compact || k == kindRewriteMarker {
		a.drop(o)
	}
	x := recordRef{index: index, size: r.size()}
	if r.Kind&fileFlags != 0 {
		if b, err := r.fileRef(); err == nil { // an error is reported when the body is read
			x.bodyFileNumber, x.bodySize = b.fileNumber, b.size
		}
	}
	o.refs = append(o.refs, x)
	o.bytes += int64(x.size)
	a.liveBytes += int64(x.size)
}

func (a *liveIndex) drop(o *ownerRecords) {
	for _, x := range o.refs {
		if x.bodyFileNumber != 0 {
			a.deadBodyFiles = append(a.deadBodyFiles, x.bodyFileNumber)
		}
	}
	a.liveBytes -= o.bytes
	o.refs, o.bytes = o.refs[:0], 0
}

// refersToBodyFile reports whether a live record refers to a body file.
func (a *liveIndex) refersToBodyFile(body uint64) bool {
	for _, o := range a.owners {
		if slices.ContainsFunc(o.refs, func(x recordRef) bool { return x.bodyFileNumber == body }) {
			return true
		}
	}
	return false
}

// minIndex returns the lower of limit and the index of the first live record.
func (a *liveIndex) minIndex(limit uint64) uint64 {
	for _, o := range a.owners {
		if len(o.refs) > 0 {
			limit = min(limit, o.refs[0].index)
		}
	}
	return limit
}

// sortedOwners returns the owners, sorted by lane and path.
func (a *liveIndex) sortedOwners() []owner {
	keys := make([]owner, 0, len(a.owners))
	for k := range a.owners {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b owner) int {
		return cmp.Or(cmp.Compare(a.lane, b.lane), cmp.Compare(a.path, b.path))
	})
	return keys
}

// indexedRecord is a record with its log index.
type indexedRecord struct {
	Record
	index uint64
}

// decodeRecords decodes the records of groups, without loading external bodies.
func decodeRecords(groups []group) ([]indexedRecord, error) {
	var out []indexedRecord
	for i := range groups {
		g := &groups[i]
		rest, index := g.records, g.firstIndex
		for ; len(rest) > 0; index++ {
			r, after, err := readRecord(rest)
			if err != nil {
				return nil, fmt.Errorf("record %d: %w", index, err)
			}
			out = append(out, indexedRecord{r, index})
			rest = after
		}
		if index != g.firstIndex+uint64(g.recordCount) {
			return nil, corruptionf("the group of record %d has %d records, not %d",
				g.firstIndex, index-g.firstIndex, g.recordCount)
		}
	}
	return out, nil
}

// liveRecords takes all records of a log and returns the live ones.
func liveRecords(all []indexedRecord) []indexedRecord {
	a := newLiveIndex()
	for i := range all {
		a.add(&all[i].Record, all[i].index)
	}
	alive := make(map[uint64]bool)
	for _, o := range a.owners {
		for _, x := range o.refs {
			alive[x.index] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r indexedRecord) bool { return !alive[r.index] || r.Kind == kindRewriteMarker })
}
