// SPDX-License-Identifier: Apache-2.0

package page

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type feature struct {
	market.Feature
	Number uint64
}

// Endless reports whether an expiry time is never reached.
func (feature) Endless(expiry uint64) bool { return expiry == market.Forever }

// software describes a device's firmware and features. Version 0 means that no firmware is recorded.
type software struct {
	Announced, Installed market.Firmware
	Features             tablePage[feature]
	Now                  uint64
}

// softwareOf returns a device's firmware and features, or nil if it has neither announced firmware nor features.
func softwareOf(v *ledger.View, in *sectorPageContext, id market.ID, d *market.Device) *software {
	x := &software{Now: v.Now()}
	x.Announced, _ = v.Announced(d.Model)
	x.Installed, _ = v.Installed(id)
	x.Features = paginate(in, "features", v.Features[id], nil, func(n uint64) feature {
		f, _ := v.Feature(id, uint16(n))
		return feature{f, n}
	})
	if x.Announced.Version == 0 && len(x.Features.Rows) == 0 {
		return nil
	}
	return x
}
