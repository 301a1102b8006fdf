// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// parcelRules are the ledger's parameters for parcels. They are all zero before rules version 5.
type parcelRules struct {
	isVersion5OrLater   bool
	holdPrice, escrowMS uint64
}

func (v *portalSession) fetchParcelRules(ctx context.Context) (r parcelRules, err error) {
	version, err := fetchParam(ctx, v.client, market.RulesVersion)
	if r.isVersion5OrLater = version >= 5; err != nil || !r.isVersion5OrLater {
		return r, err
	}
	if r.holdPrice, err = fetchParam(ctx, v.client, market.HoldPrice); err == nil {
		r.escrowMS, err = fetchParam(ctx, v.client, market.EscrowMS)
	}
	return r, err
}

// parcel is the ledger's state for a parcel ID. Custodian is 0 until the parcel is commissioned.
type parcel struct {
	Custodian, Receiver, Sensor uint64 `json:",string"`
	EpcRoot                     hash
	EpcCount                    uint16

	id            market.ID
	escrow        shipment
	hasLiveEscrow bool // the escrow is locked and has not expired
}

// shipment is the ledger's record of a parcel's escrow. State is empty if the parcel has no escrow. Opened is 0 if the
// escrow predates rules version 5.
type shipment struct {
	Buyer, Consignee, Shipper, Payee uint64 `json:",string"`
	Amount, Paid, Deadline, Opened   uint64 `json:",string"`
	State                            string
	Excursions                       uint32
}

func (v *portalSession) fetchShipment(ctx context.Context, parcel market.ID) (s shipment, err error) {
	if err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/parcels/%x/shipment", parcel), &s); isNotFound(err) {
		return s, nil
	}
	return s, err
}

// findParcel reads a parcel, given one or more equivalent names for it. The parcel may be stored under the canonical ID
// that all names share, or under an ID derived from the literal text of one name. findParcel uses the canonical ID
// unless another record is more relevant to the given account (party); see parcel.relevance.
func (v *portalSession) findParcel(ctx context.Context, party uint64, names ...string) (best parcel, err error) {
	if best.id, err = epcis.ParcelID(names[0]); err != nil {
		return best, err
	}
	ids := []market.ID{best.id}
	for _, name := range names {
		if x := epcis.LiteralID(name); !slices.Contains(ids, x) {
			ids = append(ids, x)
		}
	}
	for _, x := range ids {
		p := parcel{id: x}
		if err := getWithRetry(ctx, v.client, fmt.Sprintf("/v1/parcels/%x", x), &p); err != nil && !isNotFound(err) {
			return best, err
		}
		if p.escrow, err = v.fetchShipment(ctx, x); err != nil {
			return best, err
		}
		p.hasLiveEscrow = p.escrow.State == "locked" && v.Time < p.escrow.Deadline
		if x == best.id || p.relevance(party) > best.relevance(party) {
			best = p
		}
	}
	return best, nil
}

// relevance ranks this parcel record for the given account. A parcel may have records under several IDs, and the record
// with the highest rank is used. A stranger can create a record under an unused ID, but such a record never gets one of
// the two highest ranks.
func (p *parcel) relevance(party uint64) int {
	switch {
	case p.Custodian == party, p.hasLiveEscrow && p.escrow.Buyer == party:
		return 4
	case p.hasLiveEscrow && p.escrow.Opened == 0:
		return 3
	case p.hasLiveEscrow:
		return 2
	case p.Custodian != 0:
		return 1
	}
	return 0
}

// checkNamedAccount returns an error if a command-line flag names an account that does not exist. The number 0 means
// that the flag names no account.
func (v *portalSession) checkNamedAccount(ctx context.Context, flag string, number uint64) error {
	if number == 0 {
		return nil
	}
	_, err := v.fetchAccount(ctx, number)
	if isNotFound(err) {
		return fmt.Errorf("account %d does not exist: check %s", number, flag)
	}
	return err
}
