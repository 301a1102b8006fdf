// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// maxAckAgeMillis is how recent a connection's last TCP acknowledgement must be for its round-trip time to be sampled.
// The limit is needed because the kernel's estimate for an idle connection is stale.
const maxAckAgeMillis = 1000

// roundTripTime returns the smoothed round trip of a connection, if something was acknowledged in the last second.
func roundTripTime(c net.Conn) (time.Duration, bool) {
	info := tcpInfo(c)
	if info == nil {
		return 0, false
	}
	return time.Duration(info.Rtt) * time.Microsecond, info.Last_ack_recv <= maxAckAgeMillis && info.Rtt > 0
}

// unsentBytes returns how many bytes of a connection the kernel has not transmitted yet.
func unsentBytes(c net.Conn) int {
	if info := tcpInfo(c); info != nil {
		return int(info.Notsent_bytes)
	}
	return 0
}

// tcpInfo returns the kernel's statistics of a connection, or nil.
func tcpInfo(c net.Conn) *unix.TCPInfo {
	if s, ok := c.(*shapedStream); ok {
		c = s.Conn
	}
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	s, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return nil
	}
	var info *unix.TCPInfo
	if e := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }); e != nil || err != nil {
		return nil
	}
	return info
}

// setRetransmissionTimeout makes the kernel close a connection whose data stays unacknowledged for the timeout.
// Keepalive covers only idle connections, so a peer that lost power or changed its address would otherwise not be
// redialled for up to 15 minutes.
func setRetransmissionTimeout(socket syscall.RawConn, timeout time.Duration) error {
	return socket.Control(func(fd uintptr) {
		// some emulators lack this option
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
	})
}
