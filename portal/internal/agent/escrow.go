// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// Escrow is the price of a parcel, which its buyer locks until it arrives.
type Escrow struct {
	User
	// Parcel is its name in EPCIS events. Consignee is the account that is to receive it, if not the buyer.
	Parcel    string
	Consignee uint64
	Amount    uint64
	// Within is how long it may take. After that everything goes back.
	Within time.Duration
	// If a temperature above Celsius is reported, the buyer keeps Penalty percent.
	Celsius, Penalty float64
}

// shipment is what the portal says of an escrow.
type shipment struct {
	Consignee, Amount, Paid uint64 `json:",string"`
	State                   string
	Excursions              uint32
}

func (v *visit) shipment(ctx context.Context, parcel market.ID) (s shipment, err error) {
	if err = ask(ctx, v.client, fmt.Sprintf("/v1/parcels/%x/shipment", parcel), &s); absent(err) {
		return s, nil
	}
	return s, err
}

// Check returns what is wrong with it.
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
	if err := e.Check(); err != nil {
		return parcel, err
	}
	parcel, _ = epcis.ParcelID(e.Parcel)
	v, a, err := e.login(ctx)
	if err != nil {
		return parcel, err
	}
	_, err = a.Send(ctx, &market.ShipmentEscrow{
		Parcel: parcel, Consignee: cmp.Or(e.Consignee, a.Number), Amount: e.Amount, Deadline: v.Time + uint64(e.Within.Milliseconds()),
		MaxTemp: int16(math.Round(10 * e.Celsius)), PenaltyBps: uint16(math.Round(100 * e.Penalty)),
	})
	return parcel, err
}
