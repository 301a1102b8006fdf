// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"net"

	"github.com/edgebft/edgebft/protocols"
)

// ShapeConn applies the host's Shape to a connection that the host does not manage. The connection leads to the process
// of the given node, and shares the rate limits of the host's own connections. Only one goroutine may write at a time,
// and a write fails while the path is partitioned. Close the connection before stopping the host.
func (h *Host) ShapeConn(c net.Conn, to protocols.NodeID) net.Conn {
	first := protocols.Nobody
	if m := h.member(to); m != nil {
		first = m.First
	}
	s := h.newShapedStream(c, &peer{shaping: h.shaper.pathTo(first)})
	s.onFailure = func(error) { _ = s.Close() } // the next read or write reports the failure
	return shapedConn{s}
}

type shapedConn struct{ *shapedStream }

func (c shapedConn) Write(b []byte) (int, error) {
	if c.shaping.isPartitioned() {
		return 0, errPartitioned
	}
	return c.shapedStream.Write(b)
}
