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

// metricsScope limits an unauthenticated listener that uses all interfaces although its configuration names one host.
// A missing address may be behind NAT, but may also belong to a private link or VPN that is not up yet.
type metricsScope struct {
	advertised []netip.Addr
	// has, if set, narrows the scope to the advertised addresses once the machine has one of them.
	has func(netip.Addr) bool
	// anyPrivate includes the machine's private addresses even if the advertised ones are private too.
	anyPrivate bool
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
		if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && l.serves(local.AddrPort().Addr().Unmap()) {
			return conn, nil
		}
		_ = conn.Close() // nothing was written
	}
}

// serves reports whether connections to a local address are accepted.
func (s *metricsScope) serves(local netip.Addr) bool {
	switch {
	case local.IsLoopback() || slices.Contains(s.advertised, local):
		return true
	case s.has != nil && slices.ContainsFunc(s.advertised, s.has):
		return false
	}
	return s.public() || s.anyPrivate && !isPublic(local)
}

func (s *metricsScope) public() bool { return slices.ContainsFunc(s.advertised, isPublic) }

func isPublic(a netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; VPNs use it too
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a)
}
