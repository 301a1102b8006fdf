// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// local is the history that a replica has really executed, LH, with what is needed to take
// it back, to vouch for it and to give its requests to others. It is a History whose
// entries know more.
type local struct {
	marks  []mark // ascending; the first is the start
	stable int    // index into marks of the last one that all correct replicas agree on
	items  []item // after the first mark
}

type mark struct {
	Mark
	index uint64 // requests executed, without those that had no effect
	known bool   // the state was here; index and root are right
	root  protocols.Digest
}

type item struct {
	Entry
	request *protocols.Request // nil if the state came from others
	history protocols.Digest   // D(LH) up to here
	index   uint64             // requests executed up to here
}

func (l *local) start() uint64 { return l.marks[0].Position }
func (l *local) len() uint64   { return l.start() + uint64(len(l.items)) }
func (l *local) last() *mark   { return &l.marks[l.stable] }

// at returns digest and index at a position from start() to len().
func (l *local) at(position uint64) (history protocols.Digest, index uint64) {
	if position == l.start() {
		return l.marks[0].History, l.marks[0].index
	}
	i := &l.items[position-l.start()-1]
	return i.history, i.index
}

// history returns what an ABORT says: the stable marks from one of them on, and all requests
// after that.
func (l *local) history(from int) History {
	first := l.marks[from].Position - l.start()
	h := History{Entries: make([]Entry, 0, uint64(len(l.items))-first)}
	for i := from; i <= l.stable; i++ {
		h.Stable = append(h.Stable, l.marks[i].Mark)
	}
	for i := range l.items[first:] {
		h.Entries = append(h.Entries, l.items[first:][i].Entry)
	}
	return h
}

// markAt returns the mark at a position, or nil.
func (l *local) markAt(position uint64) *mark {
	i := slices.IndexFunc(l.marks, func(m mark) bool { return m.Position == position })
	if i < 0 {
		return nil
	}
	return &l.marks[i]
}

// settle says that all correct replicas agree up to a position.
func (l *local) settle(position uint64) {
	for l.stable+1 < len(l.marks) && l.marks[l.stable+1].Position <= position {
		l.stable++
	}
}

// cut forgets what is below the highest stable mark that is not above position, and
// returns how many requests these were.
func (l *local) cut(position uint64) int {
	i := l.stable
	for i > 0 && l.marks[i].Position > position {
		i--
	}
	if i == 0 {
		return 0
	}
	n := int(l.marks[i].Position - l.start())
	l.marks = append(l.marks[:0], l.marks[i:]...)
	l.stable -= i
	left := copy(l.items, l.items[n:])
	clear(l.items[left:])
	l.items = l.items[:left]
	return n
}

// back drops everything above a position and returns the requests.
func (l *local) back(position uint64) []item {
	n := int(position - l.start())
	dropped := slices.Clone(l.items[n:])
	clear(l.items[n:])
	l.items = l.items[:n]
	for l.marks[len(l.marks)-1].Position > position {
		l.marks = l.marks[:len(l.marks)-1]
	}
	l.stable = min(l.stable, len(l.marks)-1)
	return dropped
}

// common returns the highest position up to which the local history and h are the same,
// and whether there is one that both show.
func (l *local) common(hash protocols.Hasher, h *History) (uint64, bool) {
	low, high := max(l.start(), h.Start()), min(l.len(), h.Len())
	d, best, found := h.Stable[0].History, uint64(0), false
	for p := h.Start(); p <= high; p++ {
		if p > h.Start() {
			d = extend(hash, d, h.At(p))
		}
		if p < low {
			continue
		}
		if own, _ := l.at(p); own != d {
			break
		}
		best, found = p, true
	}
	return best, found
}
