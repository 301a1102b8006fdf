// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
)

// A client reads a hired sensor before the verdict, so a colluding auditor can leave epochs unpaid. Services and
// accounts are cheap, but only a registrar admits an auditor. The owner therefore limits the unpaid time per auditor.
// It reads that time from the ledger, so that a restart keeps the limit.

const (
	// maxCreditMS is the longest epoch that is served under an auditor that the owner has not named.
	maxCreditMS = hour
	// creditPause sets the pause after unpaid time: no new offers are made for this multiple of the unpaid time.
	creditPause = 16
	// paidPerUnpaid is the ratio of paid to unpaid time at which no pause is needed. The ledger keeps an existing offer
	// at the same ratio.
	paidPerUnpaid = 3
)

// servedTime holds the settled epochs that the account has served in one service.
type servedTime struct {
	auditor, paidMS uint64
	unpaid          []span
	judged          uint32 // the first epoch that is not included
}

// creditHistory covers the services of the provider's sensor that the ledger retains.
type creditHistory struct {
	services map[id]servedTime
	current  bool // the history was read in the current pass of refreshOffers
}

// pausedUntil returns the ledger time from which an auditor's services get offers again.
func (h *creditHistory) pausedUntil(auditor uint64) (until uint64) {
	var paid, total uint64
	var unpaid []span
	for _, x := range h.services {
		if x.auditor == auditor {
			paid += x.paidMS
			for _, s := range x.unpaid {
				unpaid = addSpan(unpaid, s)
			}
		}
	}
	for _, s := range unpaid {
		until, total = max(until, s[1])+creditPause*s.length(), total+s.length()
	}
	if paid >= paidPerUnpaid*total {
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
		err := eachVerdict(ctx, w.client, s, x.judged, func(epoch uint32, j *verdictRecord) {
			switch {
			case j.Provider != w.account.Number:
			case j.Verdict == "pass":
				x.paidMS += uint64(s.EpochMS)
			default:
				x.unpaid = addSpan(x.unpaid, span{s.epochStart(epoch), s.epochStart(epoch + 1)})
			}
		})
		if err != nil {
			return err
		}
		x.auditor, x.judged = s.Auditor, max(x.judged, s.Judged)
		services[s.Service] = x
	}
	w.credit = creditHistory{services, true}
	return nil
}

// creditDeclineReason returns why the owner declines to deliver readings on credit under a service's auditor, or "".
func (w *provider) creditDeclineReason(ctx context.Context, s *service) (string, error) {
	const remedy = "; name it with --auditor if you trust it"
	if s.EpochMS > maxCreditMS {
		return "this auditor could leave epochs of over an hour unpaid" + remedy, nil
	}
	if !w.credit.current {
		if err := w.readCredit(ctx); err != nil {
			return "", err
		}
	}
	if wait := (span{w.clock(), w.credit.pausedUntil(s.Auditor)}).length(); wait > 0 {
		return "epochs went unpaid under this auditor, so offers pause for " + periodText(wait) + remedy, nil
	}
	return "", nil
}
