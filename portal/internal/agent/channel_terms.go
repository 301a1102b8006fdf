// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// confirmTerms checks the channel terms that the relaying portal attached to a promise. If the device uses several
// portals, confirmTerms also compares the terms with the ledger. With only one portal, that comparison would prove
// nothing, because the terms and the ledger record would come from the same source.
func (s *seller) confirmTerms(ctx context.Context, p market.Promise, q *devicerelay.Request) *devicerelay.Refusal {
	if !q.Close {
		if problem := (direct.Problem{}); errors.As(s.ledgerView.CheckPeriod(ctx, q.SettleMS), &problem) {
			return &devicerelay.Refusal{Status: problem.Status, Detail: problem.Detail}
		}
	}
	if strings.Contains(s.Portal, ",") {
		if c, err := s.ledgerView.Channel(ctx, direct.ID(p.Channel), direct.Key(q.PayerKey), p.Cum); err != nil &&
			(!q.Close || !c.Open) {
			return devicerelay.Refuse(http.StatusServiceUnavailable, "the device cannot confirm the channel: %v", err)
		}
	}
	return nil
}
