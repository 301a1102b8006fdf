// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
)

const (
	// queueTimeout is the maximum time that a query waits in the queue.
	queueTimeout = 10 * time.Second
	// slowQueryThreshold is the minimum duration of a query that is logged as slow. At most one such warning is logged
	// per warningPeriod.
	slowQueryThreshold = 500 * time.Millisecond
	warningPeriod      = time.Minute
)

// queryQueue passes one query at a time to the follower's event loop, so that blocks and health checks wait for at most
// one query.
type queryQueue struct {
	semaphore    chan struct{} // held while a query is on the event loop
	logger       *slog.Logger
	skippedCount atomic.Uint64

	mu           sync.Mutex
	lastWarnedAt map[string]time.Time // by message
}

func newQueryQueue(logger *slog.Logger) *queryQueue {
	return &queryQueue{semaphore: make(chan struct{}, 1), logger: logger, lastWarnedAt: make(map[string]time.Time)}
}

// run executes a query on the follower's event loop. It skips the query if ctx is done, or queueTimeout passes, before
// the query can start.
func (q *queryQueue) run(ctx context.Context, lane Lane, query func()) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case q.semaphore <- struct{}{}:
		defer func() { <-q.semaphore }()
	case <-ctx.Done():
		return q.recordSkip()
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
		return q.recordSkip()
	case time.Since(began) >= slowQueryThreshold:
		q.warn("a slow query delayed blocks and other reads; make the application's Query cheaper",
			"took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

func (q *queryQueue) recordSkip() error {
	q.warn("skipping queries whose callers have gone or have waited too long", "skipped", q.skippedCount.Add(1))
	return httpserver.Unavailable.With("the follower was busy for %v; retry, or send fewer or cheaper queries", queueTimeout)
}

func (q *queryQueue) warn(message string, details ...any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.logger != nil && time.Since(q.lastWarnedAt[message]) >= warningPeriod {
		q.lastWarnedAt[message] = time.Now()
		q.logger.Warn(message, details...)
	}
}
