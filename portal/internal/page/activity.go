// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// activityItem is a ledger event, formatted for display.
type activityItem struct {
	Time   displayTime
	Text   string
	Device string // the ID of the event's device, if any
	Title  string // the device's title
}

// eventTemplates holds the text template for each event type. WHO stands for the account, OTHER for the counterparty,
// SUM for the amount, END for the deadline, and SLOT or PARCEL for the object.
var eventTemplates = map[string]string{
	ledger.AccountOpened:    "WHO has an account now",
	ledger.Transferred:      "WHO paid SUM to OTHER",
	ledger.DeviceRegistered: "registered for WHO",
	ledger.DeviceDescribed:  "WHO changed its description",
	ledger.DeviceCheckedIn:  "WHO offers its data at auction, from SUM",
	ledger.DeviceCheckedOut: "WHO no longer offers its data at auction",
	ledger.DeviceSold:       "OTHER sold it to WHO",
	ledger.DeviceRevoked:    "revoked: nobody can trade with it any more",
	ledger.DeviceRekeyed:    "its owner replaced its key",
	ledger.GatewaySet:       "its owner changed its gateway",
	ledger.TopicSuspended:   "live data are not sold until the owner sets a price",
	ledger.AuctionOpened:    "WHO opened an auction; bids until END",
	ledger.AuctionRevealing: "bidders reveal their bids until END",
	ledger.PaymentDue:       "WHO has to pay SUM by END",
	ledger.AuctionAwarded:   "WHO won the auction at SUM; the key is due by END",
	ledger.KeyDelivered:     "WHO got the key; OTHER earned SUM",
	ledger.KeyWithheld:      "OTHER did not send the key in time; WHO has SUM back, and the reputation of OTHER fell",
	ledger.AuctionCancelled: "an auction was cancelled",
	ledger.AuctionFailed:    "an auction ended without a winner",
	ledger.BidPlaced:        "WHO made a bid",
	ledger.BidTopped:        "somebody bid more than WHO",
	ledger.BidRevealed:      "WHO bid SUM",
	ledger.BidWon:           "WHO made the best bid, SUM",
	ledger.BidLost:          "WHO was outbid",
	ledger.BidForfeited:     "WHO lost a deposit",
	ledger.TopicOffered:     "data offered at a fixed price",
	ledger.AccessBought:     "WHO bought access from OTHER for SUM, until END",
	ledger.AccessGranted:    "WHO has access until END",
	ledger.AccessEnded:      "the access of WHO ended",
	ledger.ServicePosted:    "WHO is looking for a provider",
	ledger.ServiceEnded:     "a service for WHO ended",
	ledger.ProviderSelected: "WHO provides a service for OTHER now",
	ledger.OfferMade:        "WHO offers a service for SUM per epoch",
	ledger.ChannelOpened:    "WHO opened a payment channel to OTHER with SUM",
	ledger.ChannelSettling:  "the payment channel of WHO to OTHER ends at END",
	ledger.ChannelClosed:    "WHO paid OTHER SUM by a channel",

	ledger.TariffSet:       "WHO set a tariff of SUM a kWh",
	ledger.SessionReserved: "WHO reserved connector NUMBER until END, and locked SUM",
	ledger.SessionStarted:  "WHO began to charge at connector NUMBER",
	ledger.SessionStopped:  "WHO stopped charging after ENERGY, which cost SUM",
	ledger.SessionClosed:   "WHO paid SUM to OTHER for ENERGY",
	ledger.SessionExpired:  "the session of WHO expired; SUM refunded",
	ledger.NoShowCharged:   "WHO paid SUM to OTHER for an unused reservation",

	ledger.SlotOpened:          "WHO opened SLOT; orders until END",
	ledger.SlotCleared:         "SLOT was cleared: ENERGY at SUM a kWh",
	ledger.OrderPlaced:         "WHO wants to SIDE ENERGY at SUM a kWh in SLOT",
	ledger.OrderFilled:         "WHO TRADED ENERGY for SUM in SLOT",
	ledger.OrderUnfilled:       "WHO TRADED nothing in SLOT",
	ledger.MeterReported:       "the meter of WHO reported FLOW in SLOT",
	ledger.ShortfallCharged:    "WHO was ENERGY short in SLOT, and paid SUM",
	ledger.SurplusCredited:     "WHO had a surplus of ENERGY in SLOT, and got SUM",
	ledger.CollateralForfeited: "WHO lost SUM of collateral in SLOT because no meter reported",

	ledger.ParcelCommissioned: "WHO packed PARCEL",
	ledger.ParcelPacked:       "WHO recorded the contents of PARCEL",
	ledger.ParcelShipped:      "WHO sent PARCEL to OTHER",
	ledger.ParcelMeasured:     "WHO measured DEGREES in PARCEL",
	ledger.ParcelReceived:     "WHO received PARCEL from OTHER",
	ledger.ShipmentLocked:     "WHO locked SUM for PARCEL, which is due by END",
	ledger.ShipmentOverheated: "PARCEL was warmer than WHO allows",
	ledger.ShipmentDelivered:  "WHO paid SUM to OTHER for PARCEL",
	ledger.ShipmentRefunded:   "PARCEL was not received in time; WHO has SUM back",

	ledger.CoverOpened:    "OTHER offers WHO insurance of SUM",
	ledger.CoverExtended:  "WHO paid SUM to OTHER for insurance until END",
	ledger.CoverLapsed:    "the insurance of WHO has lapsed",
	ledger.CoverCancelled: "OTHER cancelled the policy of WHO, which remains active until END",
	ledger.CoverPaidOut:   "reading NUMBER met the threshold: the policy of OTHER paid SUM to WHO",
	ledger.CoverClosed:    "the policy of WHO was closed; OTHER has SUM back",

	ledger.FirmwareAnnounced: "WHO announced firmware NUMBER for a model",
	ledger.FirmwareInstalled: "reported running firmware NUMBER",
	ledger.FeatureSet:        "feature NUMBER is SWITCHED",

	ledger.PaymentSent:       "WHO sent SUM to CHAIN",
	ledger.PaymentHandedOver: "SUM from WHO to CHAIN reached the next ledger",
	ledger.PaymentFrozen:     "SUM from WHO to CHAIN had no acknowledgement before the freeze",
	ledger.PaymentReturned:   "WHO got SUM back from CHAIN: REASON",
	ledger.PaymentReceived:   "WHO received SUM from CHAIN",
	ledger.PeerOpened:        "the administrators opened payments with CHAIN, backed by SUM",
	ledger.PeerFrozen:        "CHAIN was frozen",
	ledger.UnclaimedPaid:     "the administrators paid WHO SUM of the unclaimed money of CHAIN",
}

func (s *server) describeEvent(v *ledger.View, e *ledger.Event) string {
	switched := "off"
	if e.Until == market.Forever {
		switched = "on permanently"
	} else if e.Until > e.Time {
		switched = "on until " + s.displayTime(e.Until).String()
	}
	return strings.NewReplacer(
		"WHO", s.namedAccount(e.Account).Name, "OTHER", s.namedAccount(e.Counterparty).Name, "SUM", formatTokens(e.Amount),
		"END", s.displayTime(e.Until).String(), "NUMBER", groupDigits(e.Number), "SWITCHED", switched,
		"ENERGY", formatSigned(e.Wh)+"\u00a0Wh", "FLOW", formatEnergyFlow(e.Wh), "SIDE", plain.Name(e.Side), "TRADED", tradeVerb(e.Side), "SLOT", s.slotName(e.Object, e.Time),
		"PARCEL", "parcel "+shortID(e.Object), "DEGREES", formatCelsius(int(e.Temp)),
		"CHAIN", s.ledgerName(v, e.Chain), "REASON", returnReasons[e.Reason],
	).Replace(eventTemplateFor(e))
}

// recentActivity returns the latest events that satisfy want, newest first. It omits the events for sensor readings,
// which would crowd out all other events.
func (s *server) recentActivity(want func(*ledger.Event) bool) (list []activityItem) {
	events := s.ledger.Recent(eventsShown, func(e *ledger.Event) bool {
		return e.Type != ledger.ReadingAppended && (want == nil || want(e))
	})
	s.ledger.View(func(v *ledger.View) {
		for i := range events {
			e := &events[i]
			n := activityItem{Time: s.displayTime(e.Time), Text: s.describeEvent(v, e)}
			if x, ok := v.Service(e.Object); ok && isServiceEvent(e) {
				e.Device = s.serviceSubjects.find(v, &x).Subject
			}
			if d, ok := v.Device(e.Device); ok && e.Device != (market.ID{}) {
				n.Device, n.Title = hex.EncodeToString(e.Device[:]), s.title(&d)
			}
			list = append(list, n)
		}
	})
	return list
}
