// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

type (
	// ParcelOrder describes a payment that an Escrow has locked for a parcel.
	ParcelOrder = agent.ParcelOrder
	// EventResult is the outcome of one parcel tracking event that was passed to a Carrier.
	EventResult = agent.EventResult
	// EnergyTrade describes an order that a Meter placed, or the settlement of that order after the meter's report.
	EnergyTrade = agent.EnergyTrade
)

// BidUpdate is a change in the state of a bid.
type BidUpdate = agent.BidUpdate
