// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// Session reserves a client id for one operation. Replicas cache the last result of each client id, so Resend can
// recover the result as long as the session has not been released.
type Session struct {
	pool     *Pool
	loop     *eventLoop
	id       protocols.NodeID
	client   timestampTrackingClient // owned by the event loop
	op       []byte
	result   chan protocols.Completion
	view     uint64
	inFlight bool
}

// Next returns the client id and timestamp that Invoke will use.
func (s *Session) Next() (protocols.RequestKey, error) {
	key := protocols.RequestKey{Client: s.id}
	if !s.loop.host.Do(s.id, func(protocols.LoadEnv) { key.Timestamp = s.client.timestamp + 1 }) {
		return protocols.RequestKey{}, ErrClosed
	}
	return key, nil
}

// Invoke sends a copy of op and waits for the result. Every error wraps ErrOutcomeUnknown.
func (s *Session) Invoke(ctx context.Context, op []byte) ([]byte, error) {
	s.op, s.inFlight = bytes.Clone(op), true
	s.loop.submit(s)
	select {
	case c := <-s.result:
		s.inFlight, s.view = false, c.View
		return bytes.Clone(c.Result), nil // c.Result aliases a message buffer
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, context.Cause(ctx))
	case <-s.pool.stopCtx.Done():
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed)
	}
}

// View returns the number of the view or protocol instance in which the last Invoke completed.
func (s *Session) View() uint64 { return s.view }

// Release returns the client id to the pool. Protocols cannot withdraw a request, so the id of an abandoned operation
// becomes free only when the result arrives.
func (s *Session) Release() {
	if !s.inFlight {
		s.pool.put(s)
		return
	}
	go func() {
		select {
		case <-s.result:
			s.inFlight = false
			s.pool.put(s)
		case <-s.pool.stopCtx.Done():
		}
	}()
}

// timestampTrackingClient tracks the timestamp of a client's last request. Like package epoch, it relies on clients
// counting their requests from Boot.Timestamp.
type timestampTrackingClient struct {
	protocols.Client
	timestamp uint64 // if set before Start, it overrides Boot.Timestamp
}

// Start implements protocols.Node.
func (c *timestampTrackingClient) Start(env protocols.Env, boot protocols.Boot) {
	if c.timestamp != 0 {
		boot.Incarnation, boot.Offset = uint32(c.timestamp>>32), uint32(c.timestamp)
	}
	c.timestamp = boot.Timestamp()
	c.Client.Start(env, boot)
}

// Invoke implements protocols.Client.
func (c *timestampTrackingClient) Invoke(id uint64, op []byte) {
	c.timestamp++
	c.Client.Invoke(id, op)
}

// eventLoop passes operations to one event loop of the host in batches, so that most callers block only once.
type eventLoop struct {
	host          *nettcp.Host
	firstClientID protocols.NodeID

	mu    sync.Mutex
	queue []*Session
}

func (l *eventLoop) submit(s *Session) {
	l.mu.Lock()
	l.queue = append(l.queue, s)
	first := len(l.queue) == 1
	l.mu.Unlock()
	if first {
		l.host.Do(l.firstClientID, l.drain)
	}
}

func (l *eventLoop) drain(env protocols.LoadEnv) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.queue {
		env.Invoke(int(s.id-l.firstClientID), 0, s.op)
		s.op = nil
	}
	l.queue = l.queue[:0]
}
