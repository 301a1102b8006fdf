// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

type (
	// ParcelOrder describes an Escrow that was locked.
	ParcelOrder = agent.ParcelOrder
	// EventResult is the outcome of an event that a Carrier was given.
	EventResult = agent.EventResult
	// EnergyTrade is an order or a report of a Meter.
	EnergyTrade = agent.EnergyTrade
)

// BidUpdate is a change in the state of a bid.
type BidUpdate = agent.BidUpdate
