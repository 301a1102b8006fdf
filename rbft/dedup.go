// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// marks remembers which requests are done, of each client the window latest ones by timestamp. It
// serves to save work; what is executed is decided by the clients' table, which is the same on all nodes.
// So it judges by the rule of that table: a request that is not among them will never be executed if
// there are window later ones, and only then. Timestamps alone say nothing: those of a client that
// restarted are far above those of its requests that are still under way.
type marks map[protocols.NodeID]*mark

type mark struct {
	runs  []run  // ascending, with gaps between them
	count int    // of timestamps in them
	first [1]run // backs runs until there are two, which saves a cache miss in each lookup
}

func newMark() *mark {
	c := new(mark)
	c.runs = c.first[:0]
	return c
}

// run holds timestamps without a gap, both ends included.
type run struct{ first, last uint64 }

// has reports whether the request is done, or will never be executed.
func (m marks) has(k protocols.RequestKey) bool {
	c := m[k.Client]
	if c == nil {
		return false
	}
	i, found := c.search(k.Timestamp)
	return found || i == 0 && c.count == window
}

func (m marks) add(k protocols.RequestKey) {
	c := m[k.Client]
	if c == nil {
		c = newMark()
		m[k.Client] = c
	}
	c.add(k.Timestamp)
}

// merge adds what another one knows.
func (m marks) merge(other marks) {
	for id, c := range other { //lint:allow determinism each client's marks are merged by themselves
		own := m[id]
		if own == nil {
			m[id] = &mark{runs: slices.Clone(c.runs), count: c.count}
			continue
		}
		for _, r := range c.runs {
			for i := range r.last - r.first + 1 {
				own.add(r.first + i)
			}
		}
	}
}

// search returns the first run that does not end before t, and whether t is in it. Most requests
// are among the latest.
func (c *mark) search(t uint64) (i int, found bool) {
	i = len(c.runs)
	for i > 0 && c.runs[i-1].last >= t {
		i--
	}
	return i, i < len(c.runs) && c.runs[i].first <= t
}

func (c *mark) add(t uint64) {
	i, found := c.search(t)
	if found || i == 0 && c.count == window {
		return
	}
	below := i > 0 && c.runs[i-1].last+1 == t
	above := i < len(c.runs) && t+1 == c.runs[i].first
	switch {
	case below && above:
		c.runs[i-1].last = c.runs[i].last
		c.runs = slices.Delete(c.runs, i, i+1)
	case below:
		c.runs[i-1].last = t
	case above:
		c.runs[i].first = t
	default:
		c.runs = slices.Insert(c.runs, i, run{t, t})
	}
	if c.count++; c.count > window {
		c.count--
		if oldest := &c.runs[0]; oldest.first < oldest.last {
			oldest.first++
		} else {
			c.runs = slices.Delete(c.runs, 0, 1)
		}
	}
}
