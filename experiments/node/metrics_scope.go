// SPDX-License-Identifier: Apache-2.0

package node

import (
	"net"
	"net/netip"
	"slices"
)

// hasAddress reports whether this machine can listen on an address.
func hasAddress(a netip.Addr) bool {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
	return err == nil && socket.Close() == nil
}

// metricsScope restricts the local addresses on which the unauthenticated metrics listener accepts connections. It
// applies when the listener binds to all interfaces although its configuration names one host. Binding to all
// interfaces is needed behind NAT. However, the configured address may instead belong to a private link or VPN that is
// not up yet, and the metrics must then not become public.
type metricsScope struct {
	advertisedAddresses []netip.Addr
	// hasAddress, if set, reports whether this machine has the given address. As soon as the machine has an advertised
	// address, the listener accepts connections only on the advertised addresses.
	hasAddress func(netip.Addr) bool
	// allowAnyPrivate accepts connections on all private addresses of the machine, even if the advertised addresses are
	// private themselves.
	allowAnyPrivate bool
}

type scopedListener struct {
	net.Listener
	*metricsScope
}

// Accept implements net.Listener.
func (l *scopedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && l.isAllowed(local.AddrPort().Addr().Unmap()) {
			return conn, nil
		}
		_ = conn.Close() // nothing was written
	}
}

// isAllowed reports whether connections to a local address are accepted.
func (s *metricsScope) isAllowed(local netip.Addr) bool {
	switch {
	case local.IsLoopback() || slices.Contains(s.advertisedAddresses, local):
		return true
	case s.hasAddress != nil && slices.ContainsFunc(s.advertisedAddresses, s.hasAddress):
		return false
	}
	return s.hasPublicAddress() || s.allowAnyPrivate && !isPublic(local)
}

func (s *metricsScope) hasPublicAddress() bool {
	return slices.ContainsFunc(s.advertisedAddresses, isPublic)
}

func isPublic(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; VPNs use it too
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a)
}
