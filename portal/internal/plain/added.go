// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"reflect"

	"github.com/edgebft/edgebft/workloads/market"
)

// addedFields lists the fields that were added in rules versions 5 to 7. They are omitted when zero, so that payloads
// and records of earlier versions keep their JSON.
var addedFields = map[reflect.Type][]string{
	reflect.TypeFor[market.DeviceCheckIn]():     {"WindowMS"},
	reflect.TypeFor[market.OwnershipTransfer](): {"GrantsUntil"},
	reflect.TypeFor[market.AccessBuy]():         {"UnitMS", "Payee"},
	reflect.TypeFor[market.ServicePost]():       {"Auditor", "IntervalMS", "Hire", "Resolution", "District", "Quorum", "Device"},
	reflect.TypeFor[market.ShipmentEscrow]():    {"Payee"},
	reflect.TypeFor[market.CoverOpen]():         {"Gateway"},
	reflect.TypeFor[market.Device]():            {"WindowMS", "Gateway", "Rekeyed"},
	reflect.TypeFor[market.ChannelOpen]():       {"Price"},
	reflect.TypeFor[market.Channel]():           {"Price", "Owner", "Claimed"},
	reflect.TypeFor[market.Auction]():           {"Deposit"},
	reflect.TypeFor[market.Topic]():             {"LongestMS", "Suspended"},
	reflect.TypeFor[market.Session]():           {"NoShowFee"},
	reflect.TypeFor[market.Slot]():              {"Opened", "Balancing"},
	reflect.TypeFor[market.Order]():             {"Collateral"},
	reflect.TypeFor[market.Shipment]():          {"Opened", "Payee", "Deposit"},
	reflect.TypeFor[market.Cover]():             {"Opened", "Gateway"},

	reflect.TypeFor[market.Service](): {
		"Auditor", "IntervalMS", "BonusPool", "Hire", "Resolution", "District", "Quorum", "Notice", "UnservedMS",
		"HoldRate", "Deposit", "Posted", "Device", "Setbacks",
	},
	reflect.TypeFor[market.ProviderOffer]():   {"Device"},
	reflect.TypeFor[market.Offer]():           {"Device", "Notice", "Queued", "Unpaid", "Lost", "LostAt", "Penalised"},
	reflect.TypeFor[market.Judgement]():       {"Cause", "Device", "UnservedMS", "Quorum", "Delayed"},
	reflect.TypeFor[market.VerdictReveal]():   {"Cause"},
	reflect.TypeFor[market.SampleReport]():    {"Cause"},
	reflect.TypeFor[market.AttestedVerdict](): {"Cause"},
	reflect.TypeFor[market.UptimeReport]():    {"Cause"},
}
