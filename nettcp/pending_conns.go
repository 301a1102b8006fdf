// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"net"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// strangers are connections without a greeting yet. When there are too many a random one is ended, so that
// a client that opens many and sends nothing does not keep the others out for long.
type strangers struct {
	mu   sync.Mutex
	all  map[net.Conn]struct{}
	most int
}

// add returns the connection that had to go, or nil.
func (s *strangers) add(c net.Conn) (other net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) >= s.most {
		for other = range s.all { // maps begin anywhere
			break
		}
		delete(s.all, other)
	}
	s.all[c] = struct{}{}
	return other
}

func (s *strangers) remove(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, c)
}

// waiting holds, by traffic class and last for streams, what ends the connection of a peer that waits until this
// process may speak.
type waiting [protocols.NumClasses + 1]chan struct{}

// await lets a connection wait until the process may speak. Of each peer and class only the latest one
// waits, so that their number is bounded. false says that the connection has to end.
func (h *Host) await(p *peer, class protocols.Class) bool {
	return h.confirmed.IsSet() || h.hold(p, class, h.confirmed.Done())
}

// hold lets a connection wait for something. false says that it has to end.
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
