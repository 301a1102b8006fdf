// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// remedyKey is a rejection code for a particular transaction type.
type remedyKey struct {
	txType market.Type
	code   market.Code
}

const (
	notStationRemedy  = "Only the operator of the session, or the account with the key of its station, reports on it"
	tooManyOpenRemedy = "The account has too many open sessions, orders, slots, escrows, insurance policies and the like (open_objects in GET /v1/params): wait until some have ended."
)

// remediesByType has the remedies for codes whose meaning depends on the transaction type.
var remediesByType = map[remedyKey]string{
	{market.TypeSiteOpen, market.ErrFunds}:     "At the hub, the sender pays the backing: fund that account first.",
	{market.TypeUnclaimedPay, market.ErrFunds}: "The amount exceeds the peer's unclaimed money: see GET /v1/federation.",
	{market.TypeRemoteTransfer, market.ErrLimit}: "The account has too many pending payments and other open objects " +
		"(open_objects in GET /v1/params): wait until some have ended.",
	{market.TypeOwnershipTransfer, market.ErrNonceReplay}: "The seller's account has sent a transaction since it made " +
		"this offer: unless the device is already yours, ask the seller for a new link or draft.",
	{market.TypeOwnershipTransfer, market.ErrExpired}: "The offer has expired: ask the seller for a new link or draft.",
	{market.TypeParamSet, market.ErrNonceReplay}: "The first signer has sent a transaction since signing: unless the " +
		"change is already accepted, discard the signatures and collect them again.",

	{market.TypeAuctionOpen, market.ErrEscrow}: "The bond is too small for the reserve price: raise" +
		" bond, or use mode full.",
	{market.TypeBidCommit, market.ErrEscrow}: "The lock does not fit the auction: lock at least " +
		"its reserve, or in bond mode exactly its bond.",
	{market.TypeBidReveal, market.ErrEscrow}: "The bid exceeds the amount that was locked with " +
		"it, so it cannot be revealed.",
	{market.TypeBidReveal, market.ErrReserve}: "The bid is below the auction's reserve price, so " +
		"it cannot be revealed.",
	{market.TypeAwardPay, market.ErrEscrow}: "The amount is not the price due: pay exactly your " +
		"bid.",
	{market.TypeAccessBuy, market.ErrUnits}: "The purchase is too small: buy at least one unit, " +
		"and at least the topic's minUnits.",

	{market.TypeFirmwareAnnounce, market.ErrRole}:     "Only an account with the role oem announces firmware, and only for its own models.",
	{market.TypeFirmwareAck, market.ErrRole}:          "Only the account that has the key of the device can report its firmware: send from that account.",
	{market.TypeFeatureUnlock, market.ErrNotOwner}:    "A feature is set by the owner or the maker of the device, and with a price by both: one sends it, and the other signs as counterparty.",
	{market.TypeFeatureUnlock, market.ErrFunds}:       "The owner of the device pays the price, and has too little money for it.",
	{market.TypeFeatureUnlock, market.ErrCoSignature}: "With a price, owner and maker both sign, one of them as counterparty: POST /v1/drafts gathers that. Without one, the sender signs alone.",

	{market.TypeEpcisAnchor, market.ErrUnknownRecipient}:    "The account in readPoint, who is to receive the parcel or to measure it, does not exist: check its number.",
	{market.TypeShipmentEscrow, market.ErrUnknownRecipient}: "The consignee has no account: check its number.",
	{market.TypeShipmentEscrow, market.ErrLimit}:            tooManyOpenRemedy,

	{market.TypeSessionReserve, market.ErrNotCheckedIn}: "There is no such station, or it is out of service: choose one that is checked in (GET /v1/stations).",
	{market.TypeSessionReserve, market.ErrTimestamp}:    "The reservation must end after the ledger's time, and within reserve_ms (GET /v1/params) from it: change expires.",
	{market.TypeSessionReserve, market.ErrEscrow}:       "The driver's cost limit is below the tariff's minimum: raise maxCost to cover the flat fee and the minimum price.",
	{market.TypeSessionReserve, market.ErrLimit}:        tooManyOpenRemedy,
	{market.TypeSessionStart, market.ErrRole}:           notStationRemedy + "; a station that was revoked does not.",
	{market.TypeSessionStop, market.ErrRole}:            notStationRemedy + ", and only the driver signs as counterparty. A driver confirms a stop by sending exactly the values that the session shows.",

	{market.TypeSlotOpen, market.ErrRole}:      "Only an account with the role marketOp opens slots: ask a registrar for one.",
	{market.TypeSlotOpen, market.ErrPriceBand}: "The floor of the slot is above its cap: change one of them.",
	{market.TypeSlotOpen, market.ErrLimit}:     tooManyOpenRemedy,
	{market.TypeEnergyOrder, market.ErrLimit}:  "The slot takes no more accounts: order in the next one. Or: " + tooManyOpenRemedy,

	{market.TypeCoverOpen, market.ErrUnknownRecipient}: "The account that is to be insured does not exist: check its number.",
	{market.TypeCoverOpen, market.ErrLimit}:            tooManyOpenRemedy,
	{market.TypeCoverPay, market.ErrWrongParty}:        "Only the insured account pays the premiums of a policy.",
	{market.TypeCoverPay, market.ErrRevoked}:           "The policy's device was permanently revoked and cannot trigger a payout, so no more premiums are accepted.",
	{market.TypeCoverPay, market.ErrUnits}:             "Insurance is paid in whole minutes: pay at least one, and for no more than 31 days ahead.",
	{market.TypeCoverPay, market.ErrLimit}:             "The device has the maximum number of paid insurance policies: wait until one has ended.",
	{market.TypeCoverClose, market.ErrWrongParty}:      "Only the insurer can close a policy. The insured can simply stop paying premiums.",
}

// explainRejection returns the HTTP status and the remedy for a well-formed transaction that was rejected.
func explainRejection(v *ledger.View, t market.Type, c market.Code) (int, string) {
	if c == market.ErrEncoding && t.Tier() == 2 && !v.Tier2On() {
		command := "edgebft portal param tier 2"
		if !v.Tier2Known() {
			command = "edgebft cluster upgrade --rules 4, and then " + command
		}
		return http.StatusConflict, "The transaction is well formed, but this marketplace has not enabled tier 2 (charging, energy, parcels, insurance, firmware). Its administrators can enable it with " + command + "."
	}
	federated := t >= market.TypeSiteOpen && t <= market.TypeUnclaimedPay
	if c == market.ErrEncoding && federated && v.Param(market.RulesVersion) < fedapi.Rules {
		return http.StatusConflict, "Federations need newer rules: have the administrators run edgebft cluster upgrade --rules 7."
	}
	if text, ok := deviceKeyRemedies[remedyKey{t, c}]; ok && v.Param(market.RulesVersion) >= deviceKeyRulesVersion {
		return httpStatus(c), text
	}
	fair := v.Param(market.RulesVersion) >= abuseProtectionRulesVersion
	if c == market.ErrEncoding && !fair {
		return httpStatus(c), remedies[c] + " " + needsVersion5Remedy
	}
	if text, ok := remediesSinceVersion5[remedyKey{t, c}]; ok && fair {
		return httpStatus(c), text
	}
	if text, ok := remediesByType[remedyKey{t, c}]; ok {
		return httpStatus(c), text
	}
	return httpStatus(c), remedies[c]
}
