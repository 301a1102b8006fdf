// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// Escrow acts for the buyer of a parcel: it locks the payment until the parcel arrives.
type Escrow struct {
	User
	// Parcel is the parcel's name in EPCIS events. Consignee is the receiving account; the default is the buyer.
	Parcel    string
	Consignee uint64
	Amount    uint64
	// Within is the time allowed for delivery. If the parcel has not arrived by then, the price is refunded.
	Within time.Duration
	// Celsius is the maximum temperature. If a higher temperature is reported, the buyer keeps Penalty percent of the
	// price.
	Celsius, Penalty float64
	// Payee is the account of the seller. If it is 0, the payee is the custodian of an existing parcel; for a new parcel,
	// the consignee identifies the payee on receiving it, through Carrier.Payees or the seller's shipping document.
	Payee uint64
}

// ParcelOrder describes a payment that an Escrow has locked for a parcel.
type ParcelOrder struct {
	Parcel market.ID
	// Payee is the only account that the escrow can pay, or 0 if the ledger has recorded none.
	Payee uint64
	// Deposit is locked in addition to the price. The deposit is refunded on delivery, up to the amount paid.
	Deposit  uint64
	Deadline time.Time
	// Warning is a message for the buyer. It explains which accounts can be paid if Payee is 0, and points out a parcel
	// name that looks mistyped.
	Warning string
}

// Check validates the settings.
func (e *Escrow) Check() error {
	switch {
	case e.Within < time.Millisecond:
		return fmt.Errorf("the delivery period %v is too short", e.Within)
	case !(10*e.Celsius >= epcis.Coldest && 10*e.Celsius <= epcis.Hottest):
		return fmt.Errorf("the temperature limit %v °C is out of range: must be %v to %v", e.Celsius, epcis.Coldest/10.0, epcis.Hottest/10.0)
	case !(e.Penalty >= 0 && e.Penalty <= 100):
		return fmt.Errorf("the penalty %v %% is out of range: must be 0 to 100", e.Penalty)
	}
	_, err := epcis.ParcelID(e.Parcel)
	return err
}

// Lock locks the money, and returns the ledger's id of the parcel.
func (e *Escrow) Lock(ctx context.Context) (parcel market.ID, _ error) {
	o, err := e.Place(ctx)
	return o.Parcel, err
}

// Place locks the money and returns the terms of the escrow.
func (e *Escrow) Place(ctx context.Context) (o ParcelOrder, _ error) {
	if err := e.Check(); err != nil {
		return o, err
	}
	v, a, err := e.login(ctx)
	if err != nil {
		return o, err
	}
	if o, err = e.resolveTerms(ctx, v, a.Number); err != nil {
		return o, err
	}
	buyer, err := v.fetchAccount(ctx, a.Number)
	if err != nil {
		return o, err
	}
	if buyer.Balance < e.Amount || buyer.Balance-e.Amount < o.Deposit+uint64(a.Fee()) {
		return o, fmt.Errorf("account %d has %d tokens and needs the price of %d, a deposit of %d and a fee of %d: add funds",
			a.Number, buyer.Balance, e.Amount, o.Deposit, a.Fee())
	}
	deadline := v.Time + uint64(e.Within.Milliseconds())
	o.Deadline = v.wallTime(deadline)
	_, err = a.Send(ctx, &market.ShipmentEscrow{
		Parcel: o.Parcel, Consignee: cmp.Or(e.Consignee, a.Number), Amount: e.Amount, Deadline: deadline, Payee: o.Payee,
		MaxTemp: int16(math.Round(10 * e.Celsius)), PenaltyBps: uint16(math.Round(100 * e.Penalty)),
	})
	return o, err
}

// resolveTerms checks the order against the ledger and determines its ID, payee and deposit.
func (e *Escrow) resolveTerms(ctx context.Context, v *portalSession, buyer uint64) (o ParcelOrder, _ error) {
	rules, err := v.fetchParcelRules(ctx)
	if err != nil {
		return o, err
	}
	p, err := v.findParcel(ctx, cmp.Or(e.Payee, buyer), e.Parcel)
	if err != nil {
		return o, err
	}
	ms := uint64(e.Within.Milliseconds())
	o = ParcelOrder{Parcel: p.id, Payee: cmp.Or(e.Payee, p.Custodian), Deposit: (ms + msPerHour - 1) / msPerHour * rules.holdPrice}
	switch {
	case p.hasLiveEscrow:
		return o, fmt.Errorf("account %d has already ordered this parcel: wait until %s, or use another parcel name",
			p.escrow.Buyer, v.wallTime(p.escrow.Deadline).Format(time.RFC3339))
	case p.Custodian != 0 && p.Custodian != o.Payee:
		return o, fmt.Errorf("account %d has the parcel, not %d: check --payee and the parcel name", p.Custodian, o.Payee)
	case !rules.isVersion5OrLater:
		o.Payee, o.Warning = 0, "before rules version 5, an escrow has no payee and pays the first shipper: "+
			"pass --payee with the receipt to check that account"
	case ms > rules.escrowMS:
		return o, fmt.Errorf("the delivery period %v exceeds the ledger's limit of %v: shorten --within",
			e.Within, time.Duration(rules.escrowMS)*time.Millisecond)
	case o.Payee == 0:
		o.Warning = "the order names no payee, so any account can ship the parcel: " +
			"the receipt needs --payee or the seller's shipping document"
	}
	if epcis.MalformedSSCC(e.Parcel) {
		o.Warning = strings.TrimSuffix("an SSCC has 17 digits; the seller must use this exact name; "+o.Warning, "; ")
	}
	return o, cmp.Or(v.checkNamedAccount(ctx, "--payee", e.Payee), v.checkNamedAccount(ctx, "--to", e.Consignee))
}
