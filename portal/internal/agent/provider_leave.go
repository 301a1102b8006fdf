// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"

	"github.com/edgebft/edgebft/workloads/market"
)

// leaveIfUnfit gives notice for a standing offer whose terms the provider can no longer meet or be paid for. It reports
// whether the ledger accepted a notice. The provider offers again once a new offer passes all checks.
func (w *provider) leaveIfUnfit(ctx context.Context, s *service, offers map[id]offer) (sent bool, err error) {
	o := offers[s.Service]
	if o.State == "" || o.State == "leaving" || o.Notice || s.Epoch == s.Epochs || w.leftAsUnfit[s.Service] {
		return false, nil
	}
	var reason string
	if a := w.arrivalsFor(s); a != nil {
		// Before rules version 7, a withdrawn offer cannot be renewed.
		reason = a.leaveReason(s, s.Active == w.account.Number || !s.postedSinceVersion7())
	}
	if reason == "" && s.Active != w.account.Number {
		reason, err = w.auditorDeclineReason(ctx, s, offers)
	}
	if reason == "" || err != nil {
		return false, err
	}
	w.leftAsUnfit[s.Service] = true
	log := w.loggerWithTerms(s)
	if _, err := w.account.Send(ctx, &market.ServiceNotice{Service: market.ID(s.Service)}); err != nil {
		// Other rejections, such as for an unpaid fee, are temporary and cost nothing, so the next refresh tries again.
		w.leftAsUnfit[s.Service] = rejectedWith(err, market.ErrWindow, market.ErrWrongParty)
		return false, logRejection(log, "cannot give notice, although "+reason, err)
	}
	log.Warn("gave notice: " + reason)
	return true, nil
}
