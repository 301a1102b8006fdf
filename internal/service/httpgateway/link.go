// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/service/clusterclient"
)

const (
	// minResendTimeout leaves a new client time to find the leader, even if callers have a short timeout.
	minResendTimeout = 5 * time.Second
	// ignoredResends is the number of consecutive resends that a working cluster must ignore before a result counts as
	// lost. The first may have begun during an outage.
	ignoredResends = 2
)

var errResuming = errors.New("the cluster has not yet answered the operations that were in flight at the last stop")

// link is the gateway's connection to the cluster. It opens only when no key is pending, because a new request would
// displace a pending key's result from the replicas' reply cache.
type link struct {
	stalled chan struct{} // closed if an outage delays the pending keys
	opened  chan struct{} // closed when conn is set
	conn    *clusterclient.Conn
}

func newLink() *link { return &link{stalled: make(chan struct{}), opened: make(chan struct{})} }

// run finishes the pending keys, and then keeps the connection open until ctx is done.
func (l *link) run(ctx context.Context, id *clusterclient.Identity, s *store, o *Options) (err error) {
	resend := func(requests []clusterclient.Request) (clusterclient.Resent, error) {
		return clusterclient.Resend(ctx, id, requests, max(o.Timeout, minResendTimeout))
	}
	if err := resumePending(ctx, s, o.Logger, resend, sync.OnceFunc(func() { close(l.stalled) })); err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if l.conn, err = clusterclient.Dial(dialing, id); err != nil {
		return err
	}
	l.conn.ReserveSpare()
	close(l.opened)
	<-ctx.Done()
	return l.conn.Close()
}

func (l *link) await(ctx context.Context) (*clusterclient.Conn, error) {
	select {
	case <-l.opened:
		return l.conn, nil
	case <-ctx.Done():
		return nil, errResuming
	}
}

func (l *link) checkReady() error {
	select {
	case <-l.opened:
	default:
		return errResuming
	}
	if !l.conn.Ready() {
		return errors.New("no quorum of replicas is connected")
	}
	return nil
}

func (l *link) acquire(ctx context.Context) (*clusterclient.Session, error) {
	conn, err := l.await(ctx)
	if err != nil {
		return nil, err
	}
	return conn.Acquire(ctx)
}

func (l *link) invoke(ctx context.Context, op []byte) ([]byte, error) {
	conn, err := l.await(ctx)
	if err != nil {
		return nil, err
	}
	return conn.Invoke(ctx, op)
}

// resumePending finishes the keys that were in flight when the gateway last stopped. It resends them for as long as an
// outage lasts, and calls onOutage after each such attempt.
func resumePending(
	ctx context.Context, s *store, logger *slog.Logger,
	resend func([]clusterclient.Request) (clusterclient.Resent, error), onOutage func(),
) error {
	pending, err := s.pending()
	if err != nil {
		return err
	}
	for attempt, ignored := 1, 0; len(pending) > 0; attempt++ {
		logger.Warn("resending operations that were in flight when the gateway stopped",
			"count", len(pending), "attempt", attempt)
		var requests []clusterclient.Request
		for _, r := range pending {
			requests = append(requests, clusterclient.Request{Key: r.request(), Op: r.Op})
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
		for key, r := range pending {
			result, answered := resent.Results[r.request()]
			if !answered && ignored < ignoredResends {
				continue
			}
			done := r.finished(result)
			if done.Lost = !answered; done.Lost {
				logger.Warn("cannot recover a result; the operation was executed at most once", "key", key)
			}
			if err := s.finish(key, done, time.Now()); err != nil {
				return err
			}
			delete(pending, key)
		}
		if len(pending) > 0 && !resent.Ordering {
			onOutage()
		}
	}
	return nil
}
