// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/agent"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
)

// MostFee is the default maximum fee that an agent pays per transaction. SetMostFee overrides it.
const MostFee = client.MostFee

// SetMostFee sets the maximum fee per transaction for all agents in this process.
func SetMostFee(fee uint32) { client.SetMostFee(fee) }

// Agents are the programs that marketplace participants run against a portal. An agent's Run method returns when its
// context ends or its work is complete.
type (
	// Device is a smart plug that sells its readings.
	Device = agent.Device
	// Buyer holds the settings shared by all agents that buy readings.
	Buyer = agent.Buyer
	// Access is an agent that buys time-limited access to readings at the owner's price.
	Access = agent.Access
	// Auction is an agent that bids for the readings of devices.
	Auction = agent.Auction
	// Service is an agent that requests a device's readings from the provider with the best offer.
	Service = agent.Service
	// Provider delivers the data that a Service requests. Epoch describes what a provider earned or lost in one epoch
	// (billing period) of the service.
	Provider = agent.Provider
	Epoch    = agent.Epoch
	// Auditor measures a provider's uptime.
	Auditor = agent.Auditor
	// Registrar opens accounts for applicants with an invitation.
	Registrar = agent.Registrar
	// Bought describes the access to a device's readings that a Buyer has purchased.
	Bought = agent.Bought
)

// ParseID reads the id of a device or model: 32 hexadecimal digits.
var ParseID = agent.ParseID

// Agents for the charging, energy, shipment and insurance markets. An agent without a Run method has one method per
// user action.
type (
	// User holds a participant's portal address and private key. Hardware identifies the device that an agent acts for.
	User     = agent.User
	Hardware = agent.Hardware
	// Opening opens an account for a meter, a device or an operator.
	Opening = agent.Opening
	// Charger handles the billing of a charging station. Car is the vehicle at a simulated station.
	Charger = agent.Charger
	Car     = agent.Car
	// Driver reserves and pays for charging sessions. Charging is the state of a session.
	Driver   = agent.Driver
	Charging = agent.Charging
	// Slots opens the trading slots of an energy market, and Meter trades for a household. Both follow a Schedule.
	Slots    = agent.Slots
	Meter    = agent.Meter
	Schedule = agent.Schedule
	// Escrow is an agent that locks the payment for a parcel. Carrier records the hashes of the parcel's tracking events
	// in the ledger, and Trip simulates tracking events.
	Escrow  = agent.Escrow
	Carrier = agent.Carrier
	Trip    = agent.Trip
	// Covers opens, pays for and closes insurance policies. Cover is the state of a policy.
	Covers = agent.Covers
	Cover  = agent.Cover
)

var (
	// Fixed and Simulated return energy profiles for a Meter.
	Fixed     = agent.Fixed
	Simulated = agent.Simulated
	// ReadEvents reads EPCIS 2.0 files for a Carrier.
	ReadEvents = agent.ReadEvents
	// Tier2 returns ErrTier unless the portal's ledger enables the charging, energy, shipment and insurance markets.
	Tier2   = agent.Tier2
	ErrTier = agent.ErrTier
	// ErrStation reports that a Charger's settings for the connection to its station are invalid.
	ErrStation = ocpp.ErrSettings
)
