// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/agent"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
)

// MostFee is what the programs pay for a transaction at most, unless SetMostFee was called.
const MostFee = client.MostFee

// SetMostFee changes that for all programs of this process.
func SetMostFee(fee uint32) { client.SetMostFee(fee) }

// The programs that people run beside a portal. Each has a method Run, which works until its context ends or there is nothing more to do.
type (
	// Device is a smart plug that sells its readings.
	Device = agent.Device
	// Buyer is what all who buy readings say.
	Buyer = agent.Buyer
	// Access buys readings for a time at the owner's price.
	Access = agent.Access
	// Auction bids for the readings of devices.
	Auction = agent.Auction
	// Service has the readings of a device provided by whoever does it best.
	Service = agent.Service
	// Provider does that, and Epoch is what one earned or lost.
	Provider = agent.Provider
	Epoch    = agent.Epoch
	// Auditor measures whether it does.
	Auditor = agent.Auditor
	// Registrar lets newcomers in who have an invitation.
	Registrar = agent.Registrar
	// Bought is what a Buyer gets.
	Bought = agent.Bought
)

// ParseID reads the id of a device or model: 32 hexadecimal digits.
var ParseID = agent.ParseID

// The programs of the markets for charging, energy, parcels and cover. Those without a method Run have one for each thing that people do.
type (
	// User is the portal and the key of who does such a thing, and Hardware a device that a program speaks for.
	User     = agent.User
	Hardware = agent.Hardware
	// Opening is an account for a meter, a device or an operator.
	Opening = agent.Opening
	// Charger bills for a charging station, and Car is what a simulated one charges.
	Charger = agent.Charger
	Car     = agent.Car
	// Driver reserves and pays, and Charging is what comes of that.
	Driver   = agent.Driver
	Charging = agent.Charging
	// Slots keeps a market for energy open, and Meter is a household in it. Both go by a Schedule.
	Slots    = agent.Slots
	Meter    = agent.Meter
	Schedule = agent.Schedule
	// Escrow is the price of a parcel. A Carrier anchors its events, and a Trip makes them up.
	Escrow  = agent.Escrow
	Carrier = agent.Carrier
	Trip    = agent.Trip
	// Covers opens, pays and closes a Cover.
	Covers = agent.Covers
	Cover  = agent.Cover
)

var (
	// Fixed and Simulated make the profile of a Meter.
	Fixed     = agent.Fixed
	Simulated = agent.Simulated
	// ReadEvents reads files of EPCIS 2.0 for a Carrier.
	ReadEvents = agent.ReadEvents
	// Tier2 returns ErrTier unless the ledger of a portal has these markets.
	Tier2   = agent.Tier2
	ErrTier = agent.ErrTier
	// ErrStation says that what a Charger was told about the station's connection cannot work.
	ErrStation = ocpp.ErrSettings
)
