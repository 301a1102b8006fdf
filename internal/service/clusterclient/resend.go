// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Request is an operation that an earlier process may have sent under the key from Session.Next.
type Request struct {
	Key protocols.RequestKey
	Op  []byte
}

// Resend sends requests again under their original client ids and timestamps. Replicas execute a request that is new to
// them, and answer the others from their reply cache. The map lacks the requests that got no result within the timeout,
// which is expected if the identity has been used in the meantime. Without a quorum, Resend returns an error and can be
// retried.
//
// It uses a separate connection, so that new requests never continue from old timestamps.
func Resend(
	ctx context.Context, id *Identity, requests []Request, timeout time.Duration,
) (map[protocols.RequestKey][]byte, error) {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := dial(dialing, id, requests)
	if err != nil {
		return nil, err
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
	wg.Wait()
	return results, errors.Join(ctx.Err(), c.awaitQuorum(waiting), c.Close())
}

// rewind makes each request the next one of its client. The host must not have started.
func (p *Pool) rewind(requests []Request) error {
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
