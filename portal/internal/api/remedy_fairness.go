// SPDX-License-Identifier: Apache-2.0

package api

import "github.com/edgebft/edgebft/workloads/market"

// abuseProtectionRulesVersion is the first version of the ledger's rules that protects users from hostile accounts.
const abuseProtectionRulesVersion = 5

const (
	needsVersion5Remedy = "This ledger also rejects gatewaySet and the " +
		"optional fields of rules version 5: omit them, or have its administrators run edgebft cluster upgrade " +
		"--rules 5."
	deviceInUseRemedy = "The device is in a live auction or serves a client: wait for the auction to end, or send " +
		"serviceNotice and wait for the end of the epoch."
	notAuditorRemedy = "Only the auditor in the service's record may " +
		"report, and it must not belong to the organisation of the client or the provider."
)

// remediesSinceVersion5 holds the advice for rejected transactions under abuseProtectionRulesVersion and later
// versions. It takes precedence over remediesByType and the general remedies.
var remediesSinceVersion5 = map[remedyKey]string{
	{market.TypeOwnershipTransfer, market.ErrTermsChanged}: "A third party's access ends later than the buyer " +
		"accepted: check GET /v1/devices/{device}/grants, and sign again with grantsUntil set to the latest end.",
	{market.TypeDeviceRevoke, market.ErrRole}: "Only the maker or the owner of a device can revoke" +
		" it.",
	{market.TypeDeviceClaim, market.ErrOEMMismatch}: "The certificate is not signed for this marketplace by the " +
		"current key of the model's maker: ask the maker for a new certificate.",
	{market.TypeGatewaySet, market.ErrRole}: "The account does not exist or lacks the role " +
		"gateway: name a gateway's account, or 0 for none.",
	{market.TypeReadingAppend, market.ErrRole}: "Only the device's own account or its appointed " +
		"gateway may append readings: the owner appoints one with gatewaySet.",
	{market.TypeAnchorReadings, market.ErrRole}: "A service's site is anchored by its active " +
		"provider, and any other site by a gateway of that organisation: send from that account.",
	{market.TypeAuctionOpen, market.ErrWindowShort}: "A window is too short: allow w_min_ms (GET " +
		"/v1/params) for revealing. Unless you own the device, also allow its windowMs (default w_min_ms) for " +
		"bidding, and in bond mode w_min_ms for payMs.",
	{market.TypeAuctionOpen, market.ErrReserve}: "The reserve is below the owner's minimum price, " +
		"which for a non-owner's auction covers the owner's full term: see minPrice, hourPrice and term of the " +
		"device, and raise reserve.",
	{market.TypeAuctionOpen, market.ErrEscrow}: "The bond is too small for the reserve price, or a " +
		"non-owner set it above the reserve: change bond, or use mode full.",
	{market.TypeAuctionOpen, market.ErrFunds}: "A non-owner deposits hold_price (GET /v1/params) " +
		"per started hour of the auction: shorten it, or fund the account.",
	{market.TypeTopicPut, market.ErrUnits}: "A live topic needs a unit of time: set unitMs " +
		"above 0.",
	{market.TypeTopicPut, market.ErrLimit}: "The device has the maximum number of topics: reuse" +
		" one of them.",
	{market.TypeAccessBuy, market.ErrTermsChanged}: "The topic's unit became shorter, or its device was" +
		" sold: read both again, and sign their unitMs and payee. A suspended topic sells nothing until the new " +
		"owner sets a price.",
	{market.TypeServicePost, market.ErrRole}: "The service needs an auditor outside your " +
		"organisation: name such an account in auditor. Voting takes no auditor.",
	{market.TypeProviderOffer, market.ErrRole}: "The sender needs the role provider unless the service names its " +
		"device, and must not belong to the organisation of the service's auditor.",
	{market.TypeServicePost, market.ErrLimit}: "The account has too many open objects, or a value is out of range: " +
		"epochs must be at least 1, epochMs at least 10, and qMin and uptimeBps at most 10000. A district needs hire " +
		"and ascending bounds. A quorum needs voting and is 2 to 33. A device needs hire. With hire or voting, an " +
		"epoch lasts at most a day.",
	{market.TypeServicePost, market.ErrFunds}: "The balance must cover the budget and, from rules version 7, a deposit " +
		"for the hold cost of twice the service's duration: post fewer epochs, or get more tokens.",
	{market.TypeProviderOffer, market.ErrDeviceUnknown}: "This service hires a device: set device to the ID of one " +
		"that you own.",
	{market.TypeProviderOffer, market.ErrTermsChanged}: "Set device only if the service has hire, and keep the device " +
		"of your earlier offer. If the service names a device, offer that one.",
	{market.TypeServiceNotice, market.ErrWindow}: "Notice was already given, the service or offer is over, or the " +
		"service was posted before rules version 6.",
	{market.TypeServiceNotice, market.ErrWrongParty}: "Only the client or a provider with an offer can give notice. " +
		"A voter sends voterLeave.",
	{market.TypeVoterEnrol, market.ErrRole}: "The sender needs the role voter, and must not belong to the client's " +
		"organisation.",
	{market.TypeVoterEnrol, market.ErrWindow}: "The service is over, is not verified by voting, or was posted before " +
		"rules version 6.",
	{market.TypeVoterEnrol, market.ErrLimit}:       "All seats of this service are taken: wait until a voter leaves.",
	{market.TypeVoterLeave, market.ErrNotInPanel}:  "The account has no seat in this service, or has already left.",
	{market.TypeOwnershipTransfer, market.ErrBusy}: deviceInUseRemedy,
	{market.TypeDeviceRevoke, market.ErrBusy}:      deviceInUseRemedy,
	{market.TypeSampleReport, market.ErrRole}:      notAuditorRemedy,
	{market.TypeUptimeReport, market.ErrRole}:      notAuditorRemedy,
	{market.TypeAttestedVerdict, market.ErrRole}:   notAuditorRemedy,
	{market.TypeSessionReserve, market.ErrEscrow}: "The cost limit must cover the tariff's minimum and" +
		" the no-show fee (hourPrice for the length of the reservation, at least hold_price per started hour): " +
		"raise maxCost, or reserve for less time.",
	{market.TypeSlotOpen, market.ErrRole}: "The sender needs the role marketOp, and the market" +
		" must not have another operator's slots: ask a registrar for the role, or choose another market number.",
	{market.TypeEnergyOrder, market.ErrFunds}: "A buyer locks the order's value, and a seller its " +
		"value at the slot's cap as collateral: order less, or fund the account.",
	{market.TypeEpcisAnchor, market.ErrFunds}: "A new parcel ID costs hold_price (GET /v1/params):" +
		" fund the account first.",
	{market.TypeEpcisAnchor, market.ErrCustody}: "The sender may not report this event, or the event" +
		" repacks the parcel: its record shows the custodian, the recipient and the sensor. If an escrow names a " +
		"payee, only that account can commission the parcel.",
	{market.TypeEpcisAnchor, market.ErrTermsChanged}: "The receipt would pay a shipper that you have not " +
		"named: check shipper in the parcel's escrow, and if that is your seller, set readPoint to it.",
	{market.TypeShipmentEscrow, market.ErrPurchaseOrder}: "The parcel has a locked escrow, the penalty is " +
		"above 10000, or the deadline is not within escrow_ms (GET /v1/params) from now.",
	{market.TypeShipmentEscrow, market.ErrUnknownRecipient}: "The consignee or the payee has no account: check " +
		"their numbers.",
	{market.TypeShipmentEscrow, market.ErrTermsChanged}: "The payee does not hold this parcel: check its " +
		"custodian, or agree on a new parcel ID with the seller.",
	{market.TypeShipmentEscrow, market.ErrFunds}: "The buyer locks the price and a deposit of " +
		"hold_price (GET /v1/params) per started hour: choose an earlier deadline, or fund the account.",
	{market.TypeCoverOpen, market.ErrTermsChanged}: "The gateway is not the appointed one: name the " +
		"gateway in the device's record, or 0 to trust only the device.",
	{market.TypeCoverPay, market.ErrTermsChanged}: "The policy's gateway is no longer appointed: ask " +
		"the device's owner to reappoint it, or the insurer for a new policy.",
	{market.TypeCoverPay, market.ErrFunds}: "The balance does not cover the premium and, on a " +
		"device with many paid policies, hold_price per hour: pay for fewer minutes, or fund the account.",
}
