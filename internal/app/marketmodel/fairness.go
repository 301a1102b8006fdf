// SPDX-License-Identifier: Apache-2.0

package marketmodel

import "github.com/edgebft/edgebft/workloads/market"

const hourMS = 60 * minuteMS

// hasRulesVersion5 reports whether the ledger runs version 5 or later of the rules; see docs/reference/ledger-rules.md.
func (l *Ledger) hasRulesVersion5() bool { return l.rulesVersion >= 5 }

// zeroBeforeV5 returns its argument under version 5 or later of the rules, and 0 under earlier versions. It is used for
// the fields that version 5 added to the ledger's records.
func (l *Ledger) zeroBeforeV5(value uint64) uint64 {
	if !l.hasRulesVersion5() {
		return 0
	}
	return value
}

// reservationCost returns the price of reserving a resource for a duration.
func (l *Ledger) reservationCost(ms uint64) uint64 { return l.reservationCostAt(ms, l.appliedCount) }

// reservationCostAt is like reservationCost, but uses the price that applied at the given ledger position.
func (l *Ledger) reservationCostAt(ms, position uint64) uint64 {
	return l.zeroBeforeV5(mulDiv(ms/hourMS+min(ms%hourMS, 1), l.paramAt(market.HoldPrice, position), 1))
}

// needsVersion5 reports whether a payload has a type or field that rules before version 5 cannot decode.
func needsVersion5(p market.Payload) bool {
	switch p := p.(type) {
	case *market.GatewaySet, *market.DeviceClaim:
		return true
	case *market.DeviceCheckIn:
		return p.WindowMS != 0
	case *market.OwnershipTransfer:
		return p.GrantsUntil != 0
	case *market.AccessBuy:
		return p.UnitMS != 0 || p.Payee != 0
	case *market.ServicePost:
		return p.Auditor != 0 || p.IntervalMS != 0
	case *market.ShipmentEscrow:
		return p.Payee != 0
	case *market.CoverOpen:
		return p.Gateway != 0
	}
	return false
}
