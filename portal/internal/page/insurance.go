// SPDX-License-Identifier: Apache-2.0

package page

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

type cover struct {
	market.Cover
	ID     market.ID
	On     named
	Is, In string // its state, and the name of its unit
}

// policies is the page of cover.
type policies struct {
	*scope
	Covers sheet[cover]
	Units  map[string]int64
}

func (s *server) cover(v *ledger.View, in *scope) (any, string) {
	units := s.o.Vocabulary.Units
	return &policies{in, leaf(in, "covers", in.choose(v.Covers, v.CoversOf, v.CoversOn), func(id market.ID) uint64 {
		c, _ := v.Cover(id)
		return urgency(c.State <= market.CoverClosing, c.Due)
	}, func(id market.ID) cover {
		c, _ := v.Cover(id)
		return cover{c, id, s.named(v, c.Device), plain.Name(c.State), nameOf(units, "of unit", int64(c.Unit))}
	}), units}, ""
}
