// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/system/warn"
)

const (
	// catchUpTime is how long a correct portal may take to report what another portal has reported.
	catchUpTime = maxLagMS*time.Millisecond + probeTimeout
	// requestTimeout exceeds the 10 seconds after which a portal reports a transaction as pending.
	requestTimeout = 15 * time.Second
)

var errBehind = errors.New("its data is out of date")

// response is the result of a request to one of several portals.
type response[T any] struct {
	value T
	err   error
}

func hasStatus(err error, status int) bool {
	p := problem(err)
	return p != nil && p.Status == status
}

func throttled(err error) bool {
	return errors.Is(err, errThrottled) || hasStatus(err, http.StatusTooManyRequests)
}

// withoutWarnings suppresses the warnings about portals that are not in use.
func withoutWarnings(ctx context.Context) context.Context { return warn.To(ctx, io.Discard) }

// retryTransient repeats a request while the portal lags or rate-limits the client, until ctx ends.
func retryTransient[T any](ctx context.Context, request func() (T, error)) (r response[T]) {
	for {
		previous := r
		if r.value, r.err = request(); r.err != nil && ctx.Err() != nil && throttled(previous.err) {
			return previous // the portal must not count as down
		}
		if !throttled(r.err) && !errors.Is(r.err, errBehind) || pause(ctx, retryInterval) != nil {
			return r
		}
	}
}

// gather sends a request to all portals, and waits for at most probeTimeout.
func gather[T any](ctx context.Context, peers []*Client, request func(context.Context, *Client) (T, error),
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

// race sends a request to all portals and returns the first success, which request must have verified. A failure is
// temporary, except that "not found" is accepted if no portal refutes it within catchUpTime.
func race[T any](ctx context.Context, peers []*Client, request func(context.Context, *Client) (T, error),
) (none T, err error) {
	requests, abort := context.WithTimeout(withoutWarnings(ctx), requestTimeout)
	defer time.AfterFunc(probeTimeout, abort) // aborting the slower requests now would close their connections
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
			time.AfterFunc(catchUpTime, abort)
		}
	}
	switch {
	case ctx.Err() != nil:
		return none, context.Cause(ctx)
	case absent != nil:
		return none, absent
	}
	return none, unavailable(err)
}

// unavailable hides the status that an untrusted portal chose, so that callers retry.
func unavailable(cause error) *Problem {
	return &Problem{Status: http.StatusServiceUnavailable, Detail: "no portal gave a valid response: " + cause.Error()}
}
