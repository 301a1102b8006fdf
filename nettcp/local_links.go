// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"net"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// localLink returns the link between a replica and the agents of its process. The link runs over a pipe, so that local
// messages are authenticated, ordered and bounded like network messages. Local messages are neither shaped nor counted
// as traffic.
func (h *Host) localLink(class protocols.Class) *link {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.localLinks[class] == nil && !h.stopSignal.IsSet() {
		p := &peer{member: h.self, shaping: new(shapedPath), limits: h.limitsOf(h.self), isSelf: true}
		k := newLink(h, p, class)
		p.links[class], h.localLinks[class] = k, k
		p.startWriters(h)
		h.spawn(k.readLocal)
	}
	return h.localLinks[class]
}

func (k *link) readLocal() {
	for k.h.awaitLogConfirmed() {
		out, in := net.Pipe()
		c := k.h.newUnshapedConn(loopbackConn{out, in}, k.peer, k.class)
		c.version = k.h.versions.Newest
		if !k.h.conns.add(c) {
			return
		}
		k.attach(c)
		k.detach(c, c.read())
	}
}

// loopbackConn is a connection that reads what was written to it.
type loopbackConn struct {
	net.Conn
	readEnd net.Conn
}

func (p loopbackConn) Read(b []byte) (int, error)        { return p.readEnd.Read(b) }
func (p loopbackConn) SetReadDeadline(t time.Time) error { return p.readEnd.SetReadDeadline(t) }
func (p loopbackConn) Close() error                      { return errors.Join(p.Conn.Close(), p.readEnd.Close()) }
