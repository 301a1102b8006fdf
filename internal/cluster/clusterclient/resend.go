// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// Request is an operation that an earlier process may have sent, with the client id and timestamp that Session.Next
// returned for it.
type Request struct {
	Key protocols.RequestKey
	Op  []byte
}

// Resent holds the outcome of a call of [Resend].
type Resent struct {
	// Results maps each answered request to its result. Requests that timed out are absent.
	Results map[protocols.RequestKey][]byte
	// Ordering is true if the cluster kept executing other requests while results were missing. In that case the results
	// are missing because the replicas have discarded them, not because of an outage.
	Ordering bool
}

// While results are missing, Resend submits up to maxNoOps no-ops at equal intervals. Resent.Ordering is set if at
// least minExecutedNoOps of them are executed.
const minExecutedNoOps, maxNoOps = 3, 7

// Resend sends requests again under their original client ids and timestamps. Replicas execute the requests that are
// new to them, and answer the other requests from their reply cache. They ignore a request if its client id has since
// been used for a later request. If no quorum connects within the timeout, the error wraps context.DeadlineExceeded.
// Resend can be repeated.
//
// Resend uses a separate connection, so that new requests never continue from old timestamps. While results are
// missing, it sends no-ops under a client id that none of the requests uses. A no-op replaces that id's cached result,
// so the caller must pass in every request whose result it still needs.
func Resend(ctx context.Context, id *Identity, requests []Request, timeout time.Duration) (Resent, error) {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := dial(dialing, id, 1, requests)
	if err != nil {
		return Resent{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var (
		wg sync.WaitGroup
		mu sync.Mutex
	)
	results := make(map[protocols.RequestKey][]byte)
	for _, r := range requests {
		wg.Go(func() {
			if result, err := c.pool.session(r.Key.Client).Invoke(waiting, r.Op); err == nil {
				mu.Lock()
				defer mu.Unlock()
				results[r.Key] = result
			}
		})
	}
	probes := make(chan int)
	go func() { probes <- submitNoOps(waiting, c.pool.spareSession(requests), timeout/(maxNoOps+1)) }()
	wg.Wait()
	cancel()
	ordering := <-probes >= minExecutedNoOps
	return Resent{results, ordering}, errors.Join(ctx.Err(), c.Close())
}

// submitNoOps submits a no-op after each interval until ctx is done, and returns how many were executed. s may be nil.
func submitNoOps(ctx context.Context, s *Session, interval time.Duration) (executed int) {
	for ; s != nil && executed < maxNoOps; executed++ {
		if ctxtime.Sleep(ctx, interval) != nil {
			return executed
		}
		if _, err := s.Invoke(ctx, []byte(padding.NoOp)); err != nil {
			break
		}
	}
	return executed
}

// spareSession returns a session that none of the requests uses, or nil.
func (p *Pool) spareSession(requests []Request) *Session {
	for i := range p.sessions {
		if s := &p.sessions[i]; !slices.ContainsFunc(requests, func(r Request) bool { return r.Key.Client == s.id }) {
			return s
		}
	}
	return nil
}

// ReserveSpare keeps one client id free at all times, for the no-ops of a later Resend. Call it once, before Acquire.
// It returns the number of ids that remain available.
func (c *Conn) ReserveSpare() int {
	if len(c.pool.sessions) > 1 {
		c.pool.semaphore <- struct{}{}
	}
	return cap(c.pool.semaphore) - len(c.pool.semaphore)
}

// rewindTimestamps resets the timestamps so that each request is the next request of its client. The host must not have
// started.
func (p *Pool) rewindTimestamps(requests []Request) error {
	for _, r := range requests {
		s := p.session(r.Key.Client)
		if s == nil || s.client.timestamp != 0 || r.Key.Timestamp < 2 {
			return fmt.Errorf("cannot resend request %d of client %d: this identity cannot have had it in flight",
				r.Key.Timestamp, r.Key.Client)
		}
		s.client.timestamp = r.Key.Timestamp - 1
	}
	return nil
}

// session returns the session of a client id, or nil.
func (p *Pool) session(id protocols.NodeID) *Session {
	if i := int(id - p.sessions[0].id); i >= 0 && i < len(p.sessions) {
		return &p.sessions[i]
	}
	return nil
}
