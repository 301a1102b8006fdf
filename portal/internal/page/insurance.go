// SPDX-License-Identifier: Apache-2.0

package page

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

type policyRow struct {
	market.Cover
	ID     market.ID
	On     titledDevice
	Is, In string // the names of the policy's state and of its unit
}

// insurancePage is the template data of /cover.
type insurancePage struct {
	*sectorPageContext
	Covers tablePage[policyRow]
	Units  map[string]int64
}

func (s *server) fillInsurancePage(v *ledger.View, in *sectorPageContext) (any, string) {
	units := s.options.Vocabulary.Units
	return &insurancePage{in, paginate(in, "covers", in.selectIDs(v.Covers, v.CoversOf, v.CoversOn), func(id market.ID) uint64 {
		c, _ := v.Cover(id)
		return activeFirstRank(c.State <= market.CoverClosing, c.Due)
	}, func(id market.ID) policyRow {
		c, _ := v.Cover(id)
		return policyRow{c, id, s.titledDevice(v, c.Device), plain.Name(c.State), nameOf(units, "of unit", int64(c.Unit))}
	}), units}, ""
}
