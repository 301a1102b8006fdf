// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// faultyNetwork injects faults into a cluster's TCP connections, at the dialling side. During a partition, it silently
// drops the bytes in the blocked direction and refuses new connections. When the partition heals, it closes the
// connections that lost data.
type faultyNetwork struct {
	mu           sync.Mutex
	all          map[*faultyConn]struct{}
	blockedLinks []blockedLink
}

type blockedLink struct{ from, to []protocols.NodeID }

func newFaultyNetwork() *faultyNetwork { return &faultyNetwork{all: make(map[*faultyConn]struct{})} }

var errPartitioned = errors.New("the link is partitioned")

// dial opens a connection. from is the first node of the dialling process.
func (w *faultyNetwork) dial(ctx context.Context, from protocols.NodeID, to *nettcp.Member) (net.Conn, error) {
	if w.blocked(from, to.First) || w.blocked(to.First, from) {
		return nil, errPartitioned
	}
	var d net.Dialer
	raw, err := d.DialContext(ctx, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	x := &faultyConn{Conn: raw, w: w, from: from, to: to.First}
	w.mu.Lock()
	w.all[x] = struct{}{}
	w.mu.Unlock()
	return x, nil
}

func (w *faultyNetwork) blocked(from, to protocols.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.blockedLinks, func(c blockedLink) bool { return slices.Contains(c.from, from) && slices.Contains(c.to, to) })
}

func (w *faultyNetwork) partition(a, b []protocols.NodeID, oneWay bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blockedLinks = append(w.blockedLinks, blockedLink{a, b})
	if !oneWay {
		w.blockedLinks = append(w.blockedLinks, blockedLink{b, a})
	}
}

func (w *faultyNetwork) heal() {
	w.mu.Lock()
	w.blockedLinks = nil
	var broken []*faultyConn
	for x := range w.all {
		if x.lost {
			broken = append(broken, x)
		}
	}
	w.mu.Unlock()
	for _, x := range broken {
		_ = x.Close() // the connection is already broken
	}
}

// corrupt corrupts the next write on each connection from or to a node.
func (w *faultyNetwork) corrupt(node protocols.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for x := range w.all {
		x.corrupt = x.corrupt || x.from == node || x.to == node
	}
}

// faultyConn is a connection in a faultyNetwork.
type faultyConn struct {
	net.Conn
	w        *faultyNetwork
	from, to protocols.NodeID
	lost     bool // some bytes were dropped
	corrupt  bool
}

// drops reports whether bytes in the given direction are dropped, and records the loss.
func (x *faultyConn) drops(from, to protocols.NodeID) bool {
	if !x.w.blocked(from, to) {
		return false
	}
	x.w.mu.Lock()
	defer x.w.mu.Unlock()
	x.lost = true
	return true
}

// Write implements net.Conn.
func (x *faultyConn) Write(b []byte) (int, error) {
	if x.drops(x.from, x.to) {
		return len(b), nil
	}
	x.w.mu.Lock()
	corrupt, lost := x.corrupt, x.lost
	x.corrupt = false
	x.w.mu.Unlock()
	if lost {
		return 0, errPartitioned // the stream has a gap and cannot continue
	}
	if corrupt && len(b) > 0 {
		b = slices.Clone(b)
		b[len(b)/2] ^= 1
	}
	return x.Conn.Write(b)
}

// Read implements net.Conn.
func (x *faultyConn) Read(b []byte) (int, error) {
	for {
		n, err := x.Conn.Read(b)
		if n == 0 || !x.drops(x.to, x.from) {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

// Close implements net.Conn.
func (x *faultyConn) Close() error {
	x.w.mu.Lock()
	delete(x.w.all, x)
	x.w.mu.Unlock()
	return x.Conn.Close()
}
