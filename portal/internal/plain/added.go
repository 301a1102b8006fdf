// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"reflect"

	"github.com/edgebft/edgebft/workloads/market"
)

// added lists the fields that version 5 of the rules added. They are omitted when zero, so that payloads and records of
// earlier versions keep their JSON.
var added = map[reflect.Type][]string{
	reflect.TypeFor[market.DeviceCheckIn]():     {"WindowMS"},
	reflect.TypeFor[market.OwnershipTransfer](): {"GrantsUntil"},
	reflect.TypeFor[market.AccessBuy]():         {"UnitMS", "Payee"},
	reflect.TypeFor[market.ServicePost]():       {"Auditor", "IntervalMS"},
	reflect.TypeFor[market.ShipmentEscrow]():    {"Payee"},
	reflect.TypeFor[market.CoverOpen]():         {"Gateway"},
	reflect.TypeFor[market.Device]():            {"WindowMS", "Gateway"},
	reflect.TypeFor[market.Auction]():           {"Deposit"},
	reflect.TypeFor[market.Topic]():             {"LongestMS", "Suspended"},
	reflect.TypeFor[market.Service]():           {"Auditor", "IntervalMS", "BonusPool"},
	reflect.TypeFor[market.Session]():           {"NoShowFee"},
	reflect.TypeFor[market.Slot]():              {"Opened", "Balancing"},
	reflect.TypeFor[market.Order]():             {"Collateral"},
	reflect.TypeFor[market.Shipment]():          {"Opened", "Payee", "Deposit"},
	reflect.TypeFor[market.Cover]():             {"Opened", "Gateway"},
}
