// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// mirror is a copy of the rows, maintained through a Watcher.
type mirror struct {
	t    *testing.T
	rows map[any]any
}

func newMirror(t *testing.T) *mirror { return &mirror{t: t, rows: make(map[any]any)} }

func mirrorChange[V any](m *mirror, k any, before, now *V) {
	if before == nil {
		require.NotContains(m.t, m.rows, k)
	} else {
		require.Equal(m.t, *before, m.rows[k])
	}
	if now == nil {
		delete(m.rows, k)
	} else {
		m.rows[k] = *now
	}
}

func (m *mirror) watcher() *Watcher {
	type epoch struct {
		id ID
		n  uint32
	}
	type party struct {
		kind string
		id   ID
		acc  uint64
	}
	type object struct {
		kind string
		id   ID
	}
	return &Watcher{
		Account: func(id uint64, before, now *Account) { mirrorChange(m, id, before, now) },
		Model:   func(id ID, before, now *Model) { mirrorChange(m, object{"model", id}, before, now) },
		Device:  func(id ID, before, now *Device) { mirrorChange(m, object{"device", id}, before, now) },
		Auction: func(id ID, before, now *Auction) { mirrorChange(m, object{"auction", id}, before, now) },
		Bid:     func(id ID, acc uint64, before, now *Bid) { mirrorChange(m, party{"bid", id, acc}, before, now) },
		Grant: func(id ID, acc uint64, before,
			now *Grant,
		) {
			mirrorChange(m, party{"grant", id, acc}, before, now)
		},
		Topic:   func(id ID, before, now *Topic) { mirrorChange(m, object{"topic", id}, before, now) },
		Service: func(id ID, before, now *Service) { mirrorChange(m, object{"service", id}, before, now) },
		Offer: func(id ID, acc uint64, before,
			now *Offer,
		) {
			mirrorChange(m, party{"offer", id, acc}, before, now)
		},
		Judgement: func(id ID, n uint32, before, now *Judgement) { mirrorChange(m, epoch{id, n}, before, now) },
		Channel:   func(id ID, before, now *Channel) { mirrorChange(m, object{"channel", id}, before, now) },
	}
}

// A Watcher that receives all changes sees the old and new value of every row.
func TestChangesReportsEveryRow(t *testing.T) {
	c := newTxGenerator(t, 3)
	m := newMirror(t)
	w := m.watcher()
	c.s.Rows(w)
	for i := range 4000 {
		before := c.s.Version()
		c.s.Apply(c.next(), c.verify)
		if i%3 == 0 { // so that one call of Changes covers several operations
			c.s.Apply(c.next(), c.verify)
		}
		c.s.Changes(before, w)
		c.s.Release(c.s.Version())
	}
	all := newMirror(t)
	c.s.Rows(all.watcher())
	require.Greater(t, len(all.rows), 100)
	require.Equal(t, all.rows, m.rows)
	c.s.Changes(c.s.Version(), &Watcher{Account: func(uint64, *Account, *Account) { t.Error("nothing has changed") }})
}
