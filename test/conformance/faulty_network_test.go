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
	conns        map[*faultyConn]struct{}
	blockedLinks []blockedLink
}

type blockedLink struct{ from, to []protocols.NodeID }

func newFaultyNetwork() *faultyNetwork { return &faultyNetwork{conns: make(map[*faultyConn]struct{})} }

var errPartitioned = errors.New("the link is partitioned")

// dial opens a connection. from is the first node of the dialling process.
func (w *faultyNetwork) dial(ctx context.Context, from protocols.NodeID, to *nettcp.Member) (net.Conn, error) {
	if w.isBlocked(from, to.First) || w.isBlocked(to.First, from) {
		return nil, errPartitioned
	}
	var d net.Dialer
	raw, err := d.DialContext(ctx, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	x := &faultyConn{Conn: raw, network: w, from: from, to: to.First}
	w.mu.Lock()
	w.conns[x] = struct{}{}
	w.mu.Unlock()
	return x, nil
}

func (w *faultyNetwork) isBlocked(from, to protocols.NodeID) bool {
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
	for x := range w.conns {
		if x.lostBytes {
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
	for x := range w.conns {
		x.corruptNextWrite = x.corruptNextWrite || x.from == node || x.to == node
	}
}

// faultyConn is a connection in a faultyNetwork.
type faultyConn struct {
	net.Conn
	network          *faultyNetwork
	from, to         protocols.NodeID
	lostBytes        bool // some bytes were dropped
	corruptNextWrite bool
}

// dropIfBlocked reports whether bytes in the given direction are dropped, and records the loss.
func (x *faultyConn) dropIfBlocked(from, to protocols.NodeID) bool {
	if !x.network.isBlocked(from, to) {
		return false
	}
	x.network.mu.Lock()
	defer x.network.mu.Unlock()
	x.lostBytes = true
	return true
}

// Write implements net.Conn.
func (x *faultyConn) Write(b []byte) (int, error) {
	if x.dropIfBlocked(x.from, x.to) {
		return len(b), nil
	}
	x.network.mu.Lock()
	corrupt, lost := x.corruptNextWrite, x.lostBytes
	x.corruptNextWrite = false
	x.network.mu.Unlock()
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
		if n == 0 || !x.dropIfBlocked(x.to, x.from) {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

// Close implements net.Conn.
func (x *faultyConn) Close() error {
	x.network.mu.Lock()
	delete(x.network.conns, x)
	x.network.mu.Unlock()
	return x.Conn.Close()
}
