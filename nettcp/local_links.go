// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"net"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// localLink returns the link between a replica and the agents of its process. It runs over a pipe, so that local
// messages have the same admission, order and bounds as others. They are neither shaped nor counted as traffic.
func (h *Host) localLink(class protocols.Class) *link {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.local[class] == nil && !h.stop.IsSet() {
		p := &peer{member: h.self, shaping: new(shapedPath), limits: h.limitsOf(h.self), local: true}
		k := newLink(h, p, class)
		p.links[class], h.local[class] = k, k
		p.run(h)
		h.goRun(k.readLocal)
	}
	return h.local[class]
}

func (k *link) readLocal() {
	for k.h.awaitConfirmed() {
		out, in := net.Pipe()
		c := k.h.connOver(pipeLoop{out, in}, k.peer, k.class)
		c.version = k.h.versions.Newest
		if !k.h.conns.add(c) {
			return
		}
		k.attach(c)
		k.detach(c, c.read())
	}
}

// pipeLoop is a connection that reads what was written to it.
type pipeLoop struct {
	net.Conn
	in net.Conn
}

func (p pipeLoop) Read(b []byte) (int, error)        { return p.in.Read(b) }
func (p pipeLoop) SetReadDeadline(t time.Time) error { return p.in.SetReadDeadline(t) }
func (p pipeLoop) Close() error                      { return errors.Join(p.Conn.Close(), p.in.Close()) }
