// SPDX-License-Identifier: Apache-2.0

package ledger

import "github.com/edgebft/edgebft/workloads/market"

// OfferEnd is the cause of an OfferWithdrawn event.
type OfferEnd uint8

// Causes of OfferWithdrawn.
const (
	EndedWithService OfferEnd = iota + 1
	OfferExpired
	ReplacedAfterFailure
	ReplacedByBetter
	GaveNotice
	EndedAfterFailure
	EndedUnpaid
	EndedWithDevice
)

// FailedLast reports whether the latest verdict on an offer is Fail.
func FailedLast(o *market.Offer) bool { return market.Verdict(o.Verdicts&3) == market.Fail }

// offerEndReason returns the reason why an offer has just entered the state OfferLeaving.
func (v *View) offerEndReason(service market.ID, provider uint64, o *market.Offer) OfferEnd {
	d, _ := v.Device(o.Device)
	switch s, _ := v.Service(service); {
	case s.State == market.ServiceEnded:
		return EndedWithService
	case o.Notice:
		return GaveNotice
	case s.Hire && s.Accepts(&d, provider) != market.OK:
		return EndedWithDevice
	case (o.LastTill <= s.Epoch || s.Active == 0) && FailedLast(o):
		return EndedAfterFailure
	case o.LastTill <= s.Epoch:
		return OfferExpired
	case FailedLast(o):
		return ReplacedAfterFailure
	case o.Unpaid != 0:
		return EndedUnpaid
	}
	return ReplacedByBetter
}
