// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"

	"github.com/edgebft/edgebft/workloads/market"
)

// OfferKey identifies an offer.
type OfferKey struct {
	Service  market.ID
	Provider uint64
}

func compareOffer(a, b OfferKey) int {
	return cmp.Or(compareID(a.Service, b.Service), cmp.Compare(a.Provider, b.Provider))
}

// offeredDevice returns the device that a provider's offer names. It returns nil if the offer is nil, is being
// withdrawn or names no device.
func offeredDevice(o *market.Offer) *market.ID {
	if o == nil || o.State == market.OfferLeaving || o.Device == (market.ID{}) {
		return nil
	}
	return &o.Device
}
