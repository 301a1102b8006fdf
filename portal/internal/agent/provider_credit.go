// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// This file limits how long the owner of a hired sensor or camera works without pay. A client receives the data before
// it pays for the epoch, so an auditor that colludes with the client can leave the owner unpaid. The limit applies per
// auditor, because a new auditor needs a registrar's approval, whereas new services and accounts are cheap. The unpaid
// time is read from the ledger. It survives a restart for the services that name the device or still hold an offer.

const (
	// maxUntrustedEpochMS is the longest epoch that a hired device's owner accepts. The limit does not apply if
	// Provider.Auditor names a trusted auditor.
	maxUntrustedEpochMS = msPerHour
	// offerPauseFactor determines how long the provider pauses its offers for an auditor's services after unpaid epochs.
	// The pause is the unpaid time multiplied by this factor.
	offerPauseFactor = 16
	// minPaidToUnpaidRatio decides when the provider tolerates unpaid epochs. It does not pause its offers for an
	// auditor's services if the paid time under that auditor is at least this multiple of the unpaid time. The ledger
	// uses the same ratio to decide whether to keep an existing offer.
	minPaidToUnpaidRatio = 3
)

// servedTime records how long the account has provided one service, split into paid and unpaid time. It counts only
// epochs that have a verdict.
type servedTime struct {
	auditor, paidMS uint64
	unpaidSpans     []span
	nextEpoch       uint32 // the first epoch that paidMS and unpaidSpans do not cover yet
}

// epochPayHistory records how much of the provider's time was paid and unpaid, for each service that used the
// provider's device. It omits services that the ledger has pruned.
type epochPayHistory struct {
	services  map[id]servedTime
	isCurrent bool // the history was read in the current pass of refreshOffers
}

// countsUnpaidTime reports whether the limit on unpaid time applies to a service. It does not apply to voting, because
// one client's panel would pause the offers for all other panels.
func (s *service) countsUnpaidTime() bool { return s.Hire && s.mechanism() != market.Voting }

// track keeps a service in the history, even after the ledger has deleted the provider's offer.
func (h *epochPayHistory) track(s *service) {
	if _, known := h.services[s.Service]; !known {
		h.services[s.Service] = servedTime{}
	}
}

// offersPausedUntil returns the ledger time until which the provider makes no offers for services with the given
// auditor, because of unpaid epochs. It returns 0 if no pause applies.
func (h *epochPayHistory) offersPausedUntil(auditor uint64) (until uint64) {
	var paid, total uint64
	var unpaid []span
	for _, x := range h.services {
		if x.auditor == auditor {
			paid += x.paidMS
			for _, s := range x.unpaidSpans {
				unpaid = addSpan(unpaid, s)
			}
		}
	}
	for _, s := range unpaid {
		until, total = max(until, s[1])+offerPauseFactor*s.length(), total+s.length()
	}
	if paid >= minPaidToUnpaidRatio*total {
		return 0
	}
	return until
}

// refreshEpochPayHistory updates the history of paid and unpaid epochs with the ledger's new verdicts.
func (w *provider) refreshEpochPayHistory(ctx context.Context, offers map[id]offer) error {
	list, _, err := fetchList(ctx, w.party, "/v1/services?limit=500", func(s *service) string {
		_, tracked := w.payHistory.services[s.Service]
		if !s.countsUnpaidTime() || !tracked && s.Device != id(w.device) && offers[s.Service].State == "" {
			return ""
		}
		return fmt.Sprintf("/v1/services/%x", s.Service)
	})
	if err != nil {
		return err
	}
	services := make(map[id]servedTime)
	for i := range list {
		s := &list[i]
		x := w.payHistory.services[s.Service]
		err := forEachVerdict(ctx, w.client, s, x.nextEpoch, func(epoch uint32, j *verdictRecord) {
			switch {
			case j.Provider != w.account.Number, w.otherCameraServices[market.ID(s.Service)]:
			case j.Verdict == "pass":
				x.paidMS += uint64(s.EpochMS)
			case epoch < w.ownFailures[s.Service].epochs && (j.Verdict == "fail" || j.Slashed != 0):
			default:
				x.unpaidSpans = addSpan(x.unpaidSpans, span{s.epochStart(epoch), s.epochStart(epoch + 1)})
			}
		})
		if err != nil {
			return err
		}
		x.auditor, x.nextEpoch = s.Auditor, max(x.nextEpoch, s.Judged)
		services[s.Service] = x
	}
	w.payHistory = epochPayHistory{services, true}
	return nil
}

// nonpaymentDeclineReason returns why the risk of unpaid epochs under a service's auditor is too high, or "" if the
// risk is acceptable.
func (w *provider) nonpaymentDeclineReason(ctx context.Context, s *service, offers map[id]offer) (string, error) {
	switch long := s.EpochMS > maxUntrustedEpochMS; {
	case long && s.Auditor == 0:
		return "the verifiers could leave epochs of over an hour unpaid", nil
	case long:
		return "this auditor could leave epochs of over an hour unpaid" + trustAuditorRemedy, nil
	case !s.countsUnpaidTime():
		return "", nil
	}
	if !w.payHistory.isCurrent {
		if err := w.refreshEpochPayHistory(ctx, offers); err != nil {
			return "", err
		}
	}
	if wait := (span{w.ledgerTimeNow(), w.payHistory.offersPausedUntil(s.Auditor)}).length(); wait > 0 {
		return "epochs went unpaid under this auditor, so offers pause for " + formatPeriod(wait) + trustAuditorRemedy, nil
	}
	return "", nil
}
