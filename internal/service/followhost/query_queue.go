// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/system/httpserver"
)

const (
	// queueTimeout bounds the wait of a query for its turn.
	queueTimeout = 10 * time.Second
	// slowQuery is the duration from which a query is logged, at most once per warningPeriod.
	slowQuery     = 500 * time.Millisecond
	warningPeriod = time.Minute
)

// queryQueue passes one query at a time to the lane, so that blocks and health checks wait for at most one.
type queryQueue struct {
	turn    chan struct{} // a semaphore
	logger  *slog.Logger
	skipped atomic.Uint64

	mu     sync.Mutex
	warned map[string]time.Time // by message
}

func newQueryQueue(logger *slog.Logger) *queryQueue {
	return &queryQueue{turn: make(chan struct{}, 1), logger: logger, warned: make(map[string]time.Time)}
}

// run calls query on the lane, unless the caller has gone or its turn does not come in time.
func (q *queryQueue) run(ctx context.Context, lane Lane, query func()) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return q.skip()
	}
	var began time.Time
	switch ran := lane(func() {
		if ctx.Err() == nil {
			began = time.Now()
			query()
		}
	}); {
	case !ran:
		return ErrStopped
	case began.IsZero():
		return q.skip()
	case time.Since(began) >= slowQuery:
		q.warn("a slow query delayed blocks and other reads; make the application's Query cheaper",
			"took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

func (q *queryQueue) skip() error {
	q.warn("skipping queries whose callers have gone or have waited too long", "skipped", q.skipped.Add(1))
	return httpserver.Unavailable.With("the follower was busy for %v; retry, or send fewer or cheaper queries", queueTimeout)
}

func (q *queryQueue) warn(message string, details ...any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.logger != nil && time.Since(q.warned[message]) >= warningPeriod {
		q.warned[message] = time.Now()
		q.logger.Warn(message, details...)
	}
}
