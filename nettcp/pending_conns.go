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
	conns map[net.Conn]struct{}
	limit int
}

// add registers c and returns the evicted connection, or nil.
func (s *pendingConns) add(c net.Conn) (other net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= s.limit {
		for other = range s.conns { // map iteration starts at a random entry
			break
		}
		delete(s.conns, other)
	}
	s.conns[c] = struct{}{}
	return other
}

func (s *pendingConns) remove(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// blockedConnCancels holds the channels that cancel a peer's connections while they are blocked in Host.blockConnUntil.
// It has one entry per traffic class, and a final entry for native streams.
type blockedConnCancels [protocols.NumClasses + 1]chan struct{}

// blockConnUntilLogConfirmed blocks a connection until enough peers have confirmed that the host's log is complete. It
// returns false if the connection must be closed.
func (h *Host) blockConnUntilLogConfirmed(p *peer, class protocols.Class) bool {
	return h.logConfirmed.IsSet() || h.blockConnUntil(p, class, h.logConfirmed.Done())
}

// blockConnUntil blocks a connection until the given channel is closed. A newer connection of the same peer and class
// cancels the wait, which bounds the number of waiting connections. blockConnUntil returns false if the connection must
// be closed.
func (h *Host) blockConnUntil(p *peer, class protocols.Class, until <-chan struct{}) bool {
	i := min(class, protocols.NumClasses)
	gone := make(chan struct{})
	p.mu.Lock()
	if older := p.blockedConnCancels[i]; older != nil {
		close(older)
	}
	p.blockedConnCancels[i] = gone
	p.mu.Unlock()
	held := false
	select {
	case <-gone:
		return false
	case <-until:
		held = true
	case <-h.stopSignal.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.blockedConnCancels[i] == gone {
		p.blockedConnCancels[i] = nil
	}
	return held
}
