// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// cover is an insurance policy.
type cover struct {
	Cover market.ID
	CoverRecord
	recordMeta
}

// CoverFilter narrows a list of insurance policies.
type CoverFilter struct {
	State string `query:"state" enum:"open,closing,paidOut,closed"`
}

func (f CoverFilter) rowReader(v *ledger.View) func(market.ID) (cover, bool) {
	return func(id market.ID) (x cover, ok bool) {
		x.Cover = id
		x.CoverRecord, ok = v.Cover(id)
		return x, ok && matchesState(f.State, x.State)
	}
}

func (s *server) addCoverRoutes() {
	registerGet(s, "cover", "/v1/covers/{cover}", "Get a per-minute insurance policy", func(in *struct {
		Cover object `path:"cover"`
		About
	},
	) (x cover, err error) {
		x.Cover = market.ID(in.Cover)
		x.CoverRecord, x.recordMeta, err = readRecordByID(s, "cover", in.About, market.QueryCover, x.Cover, (*market.State).Cover)
		return x, err
	})
	registerGet(s, "coversOfAccount", "/v1/accounts/{account}/covers", "List an account's insurance policies, as insurer or insured", func(in *struct {
		OfAccount
		CoverFilter
	},
	) (x page[cover], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.CoversOf[in.Account.Value], in.Objects, in.rowReader(v)) })
		return x, nil
	})
	registerGet(s, "coversOfDevice", "/v1/devices/{device}/covers", "List the insurance policies that a device can trigger", func(in *struct {
		OfDevice
		CoverFilter
	},
	) (x page[cover], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.CoversOn[market.ID(in.Device)], in.Objects, in.rowReader(v))
		})
		return x, nil
	})
}
