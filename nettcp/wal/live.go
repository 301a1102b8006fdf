// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"cmp"
	"fmt"
	"slices"
)

// owner identifies the writer of a record by lane and path.
type owner struct {
	lane uint8
	path string
}

// Paths of the log's internal records. No protocol instance has such a path.
const (
	identityPath = "\x00about"  // a logIdentity
	metadataPath = "\x00beside" // the result of Options.Beside
)

// ref describes a live record.
type ref struct {
	index    uint64
	size     int
	body     uint64 // number of the file that holds its body, or 0
	bodySize uint64 // in bytes
}

// live holds the live records of one owner in ascending order.
type live struct {
	refs  []ref
	bytes int64
}

// liveIndex tracks which records are live.
type liveIndex struct {
	owners map[owner]*live
	alive  int64 // bytes
	// dead lists the body files to which no live record refers any more.
	dead []uint64
}

func newLiveIndex() liveIndex { return liveIndex{owners: make(map[owner]*live)} }

// add indexes a record and drops the records that it supersedes.
func (a *liveIndex) add(r *Record, index uint64) {
	if r.Kind == opened {
		for _, o := range a.owners {
			a.drop(o)
		}
		return
	}
	k := owner{r.Lane, r.Path}
	o := a.owners[k]
	if o == nil {
		o = new(live)
		a.owners[k] = o
	}
	if k := r.Kind &^ fileFlags; k == Compact || k == rewritten {
		a.drop(o)
	}
	x := ref{index: index, size: r.size()}
	if r.Kind&fileFlags != 0 {
		if b, err := r.reference(); err == nil { // an error is reported when the body is read
			x.body, x.bodySize = b.name, b.size
		}
	}
	o.refs = append(o.refs, x)
	o.bytes += int64(x.size)
	a.alive += int64(x.size)
}

func (a *liveIndex) drop(o *live) {
	for _, x := range o.refs {
		if x.body != 0 {
			a.dead = append(a.dead, x.body)
		}
	}
	a.alive -= o.bytes
	o.refs, o.bytes = o.refs[:0], 0
}

// refers reports whether a live record refers to a body file.
func (a *liveIndex) refers(body uint64) bool {
	for _, o := range a.owners {
		if slices.ContainsFunc(o.refs, func(x ref) bool { return x.body == body }) {
			return true
		}
	}
	return false
}

// minIndex returns the index of the first live record, or limit if that is lower.
func (a *liveIndex) minIndex(limit uint64) uint64 {
	for _, o := range a.owners {
		if len(o.refs) > 0 {
			limit = min(limit, o.refs[0].index)
		}
	}
	return limit
}

// sorted returns the owners by lane and path.
func (a *liveIndex) sorted() []owner {
	keys := make([]owner, 0, len(a.owners))
	for k := range a.owners {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b owner) int {
		return cmp.Or(cmp.Compare(a.lane, b.lane), cmp.Compare(a.path, b.path))
	})
	return keys
}

// indexed is a record with its log index.
type indexed struct {
	Record
	index uint64
}

// records decodes the records of groups, without loading external bodies.
func records(groups []group) ([]indexed, error) {
	var out []indexed
	for i := range groups {
		g := &groups[i]
		rest, index := g.records, g.first
		for ; len(rest) > 0; index++ {
			r, after, err := readRecord(rest)
			if err != nil {
				return nil, fmt.Errorf("record %d: %w", index, err)
			}
			out = append(out, indexed{r, index})
			rest = after
		}
		if index != g.first+uint64(g.count) {
			return nil, corruptionf("the group of record %d has %d records, not %d", g.first, index-g.first, g.count)
		}
	}
	return out, nil
}

// aliveRecords takes all records of a log and returns the live ones.
func aliveRecords(all []indexed) []indexed {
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
	return slices.DeleteFunc(slices.Clone(all), func(r indexed) bool { return !alive[r.index] || r.Kind == rewritten })
}
