// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"context"
	"fmt"
	"sync"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// PoolConfig describes the client ids of a Pool.
type PoolConfig struct {
	First protocols.NodeID
	Count int
	// Loops is the number of event loops, which sign and authenticate in parallel; 0 means 1.
	Loops int
	New   func(protocols.NodeID) protocols.Client
}

// Pool shares client ids among goroutines. Each id has at most one operation in flight.
type Pool struct {
	stopCtx   context.Context
	sessions  []Session     // by client id
	semaphore chan struct{} // a semaphore

	// freeSessions is a stack, so that a light load reuses the same few clients. This matters after a leader change,
	// because each client must discover the new leader by itself, often through a timeout.
	mu           sync.Mutex
	freeSessions []*Session
}

// AddPool adds a pool of clients to a host that has not started. Once the context is done, the pool's methods return
// ErrClosed.
func AddPool(stop context.Context, host *nettcp.Host, cfg PoolConfig) (*Pool, error) {
	p := &Pool{stopCtx: stop, sessions: make([]Session, cfg.Count), semaphore: make(chan struct{}, cfg.Count)}
	loops := max(cfg.Loops, 1)
	perLoop := (cfg.Count + loops - 1) / loops
	for from := 0; from < cfg.Count; from += perLoop {
		l := &eventLoop{host: host, firstClientID: cfg.First + protocols.NodeID(from)}
		if err := host.AddClients(nettcp.ClientsSpec{
			First: l.firstClientID, Count: min(perLoop, cfg.Count-from),
			New: func(id protocols.NodeID) protocols.Client {
				s := &p.sessions[id-cfg.First]
				*s = Session{pool: p, loop: l, id: id, result: make(chan protocols.Completion, 1)}
				s.client.Client = cfg.New(id)
				return &s.client
			},
			OnComplete: func(_ protocols.Time, id protocols.NodeID, c protocols.Completion) {
				p.sessions[id-cfg.First].result <- c
			},
		}); err != nil {
			return nil, err
		}
	}
	for rank := perLoop - 1; rank >= 0; rank-- { // interleave the sessions, so that load spreads over the event loops
		for i := rank; i < cfg.Count; i += perLoop {
			p.freeSessions = append(p.freeSessions, &p.sessions[i])
		}
	}
	return p, nil
}

// Acquire waits for a free client id.
func (p *Pool) Acquire(ctx context.Context) (*Session, error) {
	if p.stopCtx.Err() != nil {
		return nil, ErrClosed
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	select {
	case p.semaphore <- struct{}{}:
	case <-p.stopCtx.Done():
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("all %d client ids are waiting for results: %w", len(p.sessions), context.Cause(ctx))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.freeSessions[len(p.freeSessions)-1]
	p.freeSessions = p.freeSessions[:len(p.freeSessions)-1]
	return s, nil
}

func (p *Pool) put(s *Session) {
	p.mu.Lock()
	p.freeSessions = append(p.freeSessions, s)
	p.mu.Unlock()
	<-p.semaphore
}

// Invoke runs one operation on a free client id.
func (p *Pool) Invoke(ctx context.Context, op []byte) ([]byte, error) {
	s, err := p.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Release()
	return s.Invoke(ctx, op)
}
