// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/warn"
)

const (
	// maxCatchUpDelay is how long a correct portal may take to catch up with a state that another portal has already
	// reported.
	maxCatchUpDelay = maxLagMS*time.Millisecond + probeTimeout
	// requestTimeout bounds one request to a portal. It must exceed 10 seconds, which is how long a portal waits before
	// it reports a transaction as pending.
	requestTimeout = 15 * time.Second
)

var errPortalBehind = errors.New("its data is out of date")

// response is the result of a request to one of several portals.
type response[T any] struct {
	value T
	err   error
}

func hasStatus(err error, status int) bool {
	p := asProblem(err)
	return p != nil && p.Status == status
}

func isThrottled(err error) bool {
	return errors.Is(err, errThrottled) || hasStatus(err, http.StatusTooManyRequests)
}

// withoutWarnings returns a context that discards warnings. It is for requests to portals other than the selected one.
func withoutWarnings(ctx context.Context) context.Context { return warn.To(ctx, io.Discard) }

// retryTransient repeats a request while the portal lags or rate-limits the client, until ctx ends.
func retryTransient[T any](ctx context.Context, request func() (T, error)) (r response[T]) {
	for {
		previous := r
		if r.value, r.err = request(); r.err != nil && ctx.Err() != nil && isThrottled(previous.err) {
			return previous // report the rate limit instead of the timeout, so that the portal does not count as down
		}
		if !isThrottled(r.err) && !errors.Is(r.err, errPortalBehind) || ctxtime.Sleep(ctx, retryInterval) != nil {
			return r
		}
	}
}

// askAll sends a request to all portals, and waits for at most probeTimeout.
func askAll[T any](ctx context.Context, peers []*Client, request func(context.Context, *Client) (T, error),
) []response[T] {
	ctx, cancel := context.WithTimeout(withoutWarnings(ctx), probeTimeout)
	defer cancel()
	responses := make([]response[T], len(peers))
	var running sync.WaitGroup
	for i, peer := range peers {
		running.Go(func() { responses[i] = retryTransient(ctx, func() (T, error) { return request(ctx, peer) }) })
	}
	running.Wait()
	return responses
}

// firstSuccess sends a request to all portals and returns the first successful result. The callback that sends the
// request must verify the response before it reports success.
//
// If a portal responds "not found" and no other portal succeeds within maxCatchUpDelay, that error is returned. All
// other failures are returned as temporary.
func firstSuccess[T any](ctx context.Context, peers []*Client, request func(context.Context, *Client) (T, error),
) (none T, err error) {
	requests, abort := context.WithTimeout(withoutWarnings(ctx), requestTimeout)
	// Let the slower requests finish after this call returns. Aborting them at once would close their connections.
	defer time.AfterFunc(probeTimeout, abort)
	undecided, decide := context.WithCancel(requests)
	defer decide()
	responses := make(chan response[T], len(peers))
	for _, peer := range peers {
		go func() { responses <- retryTransient(undecided, func() (T, error) { return request(requests, peer) }) }()
	}
	var absent error
	for range peers {
		r := <-responses
		if r.err == nil {
			return r.value, nil
		}
		if err = errors.Join(err, r.err); hasStatus(r.err, http.StatusNotFound) {
			absent = r.err
			time.AfterFunc(maxCatchUpDelay, abort)
		}
	}
	switch {
	case ctx.Err() != nil:
		return none, context.Cause(ctx)
	case absent != nil:
		return none, absent
	}
	return none, unavailableProblem(err)
}

// unavailableProblem returns an error with status 503, so that callers retry. It discards the original status, which an
// untrusted portal chose.
func unavailableProblem(cause error) *Problem {
	return &Problem{Status: http.StatusServiceUnavailable, Detail: "no portal gave a valid response: " + cause.Error()}
}
