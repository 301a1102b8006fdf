// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
)

// A client receives a hired sensor's readings before the epoch is paid, so an auditor that colludes with the client can
// leave the owner unpaid. New services and accounts are cheap to create, but a new auditor needs a registrar's
// approval. The owner therefore limits the unpaid time per auditor. The unpaid time is read from the ledger, so that
// the limit survives a restart.

const (
	// maxCreditMS is the maximum epoch length that the owner accepts, unless Provider.Auditor names a trusted auditor.
	maxCreditMS = hour
	// creditPauseFactor determines how long an auditor's services get no new offers after unpaid epochs. The pause is the
	// unpaid time multiplied by this factor.
	creditPauseFactor = 16
	// minPaidToUnpaidRatio is the minimum ratio of paid to unpaid time at which offers continue without a pause. The
	// ledger uses the same ratio to decide whether to keep an existing offer.
	minPaidToUnpaidRatio = 3
)

// servedTime records the paid and unpaid time that the account has served in one service. It counts only epochs that
// have a verdict.
type servedTime struct {
	auditor, paidMS uint64
	unpaidSpans     []span
	nextEpoch       uint32 // the first epoch that is not included
}

// creditHistory records the paid and unpaid time in each service that hired the provider's sensor. It omits services
// that the ledger has pruned.
type creditHistory struct {
	services  map[id]servedTime
	isCurrent bool // the history was read in the current pass of refreshOffers
}

// pausedUntil returns the ledger time from which an auditor's services get offers again.
func (h *creditHistory) pausedUntil(auditor uint64) (until uint64) {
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
		until, total = max(until, s[1])+creditPauseFactor*s.length(), total+s.length()
	}
	if paid >= minPaidToUnpaidRatio*total {
		return 0
	}
	return until
}

// readCredit adds the new verdicts to the history.
func (w *provider) readCredit(ctx context.Context) error {
	list, _, err := fetchList(ctx, w.party, "/v1/services?limit=500", func(s *service) string {
		if s.Device != id(w.device) || !s.hiresSensor() || s.Judged == 0 {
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
		x := w.credit.services[s.Service]
		err := forEachVerdict(ctx, w.client, s, x.nextEpoch, func(epoch uint32, j *verdictRecord) {
			switch {
			case j.Provider != w.account.Number:
			case j.Verdict == "pass":
				x.paidMS += uint64(s.EpochMS)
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
	w.credit = creditHistory{services, true}
	return nil
}

// creditDeclineReason returns why the risk of unpaid epochs under a service's auditor is too high, or "" if the risk is
// acceptable.
func (w *provider) creditDeclineReason(ctx context.Context, s *service) (string, error) {
	const remedy = "; name it with --auditor if you trust it"
	if s.EpochMS > maxCreditMS {
		return "this auditor could leave epochs of over an hour unpaid" + remedy, nil
	}
	if !w.credit.isCurrent {
		if err := w.readCredit(ctx); err != nil {
			return "", err
		}
	}
	if wait := (span{w.clock(), w.credit.pausedUntil(s.Auditor)}).length(); wait > 0 {
		return "epochs went unpaid under this auditor, so offers pause for " + periodText(wait) + remedy, nil
	}
	return "", nil
}
