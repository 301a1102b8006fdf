// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/server/keystore"
)

const (
	// minResendTimeout leaves a new client time to find the leader, even if callers have a short timeout.
	minResendTimeout = 5 * time.Second
	// maxIgnoredResends is the number of consecutive resends that a working cluster must ignore before a result counts
	// as lost. One is not enough, because the first resend may have begun during an outage.
	maxIgnoredResends = 2
)

var errResuming = errors.New("the cluster has not yet answered the operations that were in flight at the last stop")

// resumePending recovers the results of the requests that were in flight when the gateway last stopped. During an
// outage it keeps resending those requests, and calls onOutage after each failed attempt.
func resumePending(
	ctx context.Context, s *keystore.Store, logger *slog.Logger,
	resend func([]clusterclient.Request) (clusterclient.Resent, error), onOutage func(),
) error {
	pending := s.Pending()
	for attempt, ignored := 1, 0; len(pending) > 0; attempt++ {
		logger.Warn("resending operations that were in flight when the gateway stopped",
			"count", len(pending), "attempt", attempt)
		var requests []clusterclient.Request
		for _, r := range pending {
			requests = append(requests, clusterclient.Request{Key: r.ID, Op: r.Op})
		}
		resent, err := resend(requests)
		if lostQuorum := attempt > 1 && ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded); lostQuorum {
			logger.Warn("cannot resend", "error", err)
		} else if err != nil {
			return err
		}
		if ignored++; !resent.Ordering || len(resent.Results) > 0 {
			ignored = 0
		}
		for _, r := range pending {
			result, answered := resent.Results[r.ID]
			if !answered && ignored < maxIgnoredResends {
				continue
			}
			outcomes := outcomesOf(&r, result)
			for i := 0; !answered && i < len(outcomes); i++ {
				logger.Warn("cannot recover a result; the operation was executed at most once", "key", r.Keys[i].Name)
				outcomes[i] = keystore.Outcome{Lost: true}
			}
			if err := s.Finish(r.ID, outcomes, time.Now()); err != nil {
				return err
			}
		}
		// sync now: the next attempt may reuse the finished requests' client ids for no-ops
		if err := s.Sync(); err != nil {
			return err
		}
		pending = s.Pending()
		if len(pending) > 0 && !resent.Ordering {
			onOutage()
		}
	}
	return nil
}
