// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"net"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// pendingConns holds the connections with an incomplete handshake. At the limit, a random connection is evicted, so a
// client that opens many idle connections cannot lock out other clients for long.
type pendingConns struct {
	mu    sync.Mutex
	all   map[net.Conn]struct{}
	limit int
}

// add registers c and returns the evicted connection, or nil.
func (s *pendingConns) add(c net.Conn) (other net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) >= s.limit {
		for other = range s.all { // map iteration starts at a random entry
			break
		}
		delete(s.all, other)
	}
	s.all[c] = struct{}{}
	return other
}

func (s *pendingConns) remove(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, c)
}

// waiting holds the channels that cancel a peer's connections blocked in Host.hold. It has one entry per traffic class,
// and a last entry for streams.
type waiting [protocols.NumClasses + 1]chan struct{}

// holdUntilConfirmed blocks a connection until the host's log is confirmed. It returns false if the connection must be
// closed.
func (h *Host) holdUntilConfirmed(p *peer, class protocols.Class) bool {
	return h.confirmed.IsSet() || h.hold(p, class, h.confirmed.Done())
}

// hold blocks a connection until the given channel is closed. Only the newest connection per peer and class waits,
// which bounds their number. hold returns false if the connection must be closed.
func (h *Host) hold(p *peer, class protocols.Class, until <-chan struct{}) bool {
	i := min(class, protocols.NumClasses)
	gone := make(chan struct{})
	p.mu.Lock()
	if older := p.waiting[i]; older != nil {
		close(older)
	}
	p.waiting[i] = gone
	p.mu.Unlock()
	held := false
	select {
	case <-gone:
		return false
	case <-until:
		held = true
	case <-h.stop.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting[i] == gone {
		p.waiting[i] = nil
	}
	return held
}
