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

// forwardedListener limits an unauthenticated listener that uses all interfaces because the machine lacked its address.
// The cause may be NAT, but also a private link or VPN that was not up yet.
type forwardedListener struct {
	net.Listener
	advertised []netip.Addr
	has        func(netip.Addr) bool
}

// Accept implements net.Listener.
func (l *forwardedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && l.serves(local.AddrPort().Addr().Unmap()) {
			return conn, nil
		}
		_ = conn.Close() // nothing was written
	}
}

// serves reports whether connections to a local address are accepted.
func (l *forwardedListener) serves(local netip.Addr) bool {
	if local.IsLoopback() || slices.Contains(l.advertised, local) {
		return true
	}
	return !slices.ContainsFunc(l.advertised, l.has) && (!isPublic(local) || slices.ContainsFunc(l.advertised, isPublic))
}

func isPublic(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; VPNs use it too
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a)
}
