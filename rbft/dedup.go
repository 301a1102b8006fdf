// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// requestSet records the completed requests of each client: the clientWindow highest timestamps. It only avoids
// redundant work. The replicated client table decides which requests are executed.
//
// The set follows the table's rule: an unrecorded request is obsolete, and will never be executed, if and only if
// clientWindow later requests are recorded. The distance between timestamps is irrelevant, because a restarted client
// uses timestamps far above those of its earlier requests that are still in flight.
type requestSet map[protocols.NodeID]*timestampSet

type timestampSet struct {
	ranges        []timestampRange  // ascending, neither overlapping nor adjacent
	count         int               // total number of timestamps in ranges
	inlineStorage [1]timestampRange // storage for a single range, which saves a cache miss per lookup
}

func newTimestampSet() *timestampSet {
	c := new(timestampSet)
	c.ranges = c.inlineStorage[:0]
	return c
}

// timestampRange is a range of consecutive timestamps, both ends included.
type timestampRange struct{ first, last uint64 }

// has reports whether the request is done, or will never be executed.
func (m requestSet) has(k protocols.RequestKey) bool {
	c := m[k.Client]
	if c == nil {
		return false
	}
	i, found := c.search(k.Timestamp)
	return found || i == 0 && c.count == clientWindow
}

func (m requestSet) add(k protocols.RequestKey) {
	c := m[k.Client]
	if c == nil {
		c = newTimestampSet()
		m[k.Client] = c
	}
	c.add(k.Timestamp)
}

// merge adds all requests of other to the set.
func (m requestSet) merge(other requestSet) {
	for id, c := range other { //lint:allow determinism each client's set is merged independently
		own := m[id]
		if own == nil {
			m[id] = &timestampSet{ranges: slices.Clone(c.ranges), count: c.count}
			continue
		}
		for _, r := range c.ranges {
			for i := range r.last - r.first + 1 {
				own.add(r.first + i)
			}
		}
	}
}

// search returns the index of the first range that ends at or after t, and whether that range contains t. It scans
// backwards because most lookups are for recent requests.
func (c *timestampSet) search(t uint64) (i int, found bool) {
	i = len(c.ranges)
	for i > 0 && c.ranges[i-1].last >= t {
		i--
	}
	return i, i < len(c.ranges) && c.ranges[i].first <= t
}

func (c *timestampSet) add(t uint64) {
	i, found := c.search(t)
	if found || i == 0 && c.count == clientWindow {
		return
	}
	below := i > 0 && c.ranges[i-1].last+1 == t
	above := i < len(c.ranges) && t+1 == c.ranges[i].first
	switch {
	case below && above:
		c.ranges[i-1].last = c.ranges[i].last
		c.ranges = slices.Delete(c.ranges, i, i+1)
	case below:
		c.ranges[i-1].last = t
	case above:
		c.ranges[i].first = t
	default:
		c.ranges = slices.Insert(c.ranges, i, timestampRange{t, t})
	}
	c.count++
	if c.count > clientWindow {
		c.count--
		if oldest := &c.ranges[0]; oldest.first < oldest.last {
			oldest.first++
		} else {
			c.ranges = slices.Delete(c.ranges, 0, 1)
		}
	}
}
