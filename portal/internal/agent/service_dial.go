// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"syscall"

	paho "github.com/eclipse/paho.mqtt.golang"
)

var errLocalBroker = errors.New("the device's description names a local or private address; " +
	"if you trust that broker, add its portal to --portal")

var (
	thisNetwork = netip.MustParsePrefix("0.0.0.0/8")
	sharedSpace = netip.MustParsePrefix("100.64.0.0/10") // carrier-grade NAT and overlay networks
	siteLocal   = netip.MustParsePrefix("fec0::/10")
	nat64       = netip.MustParsePrefix("64:ff9b::/96")
)

// mayDial reports whether a stranger's description may direct a connection to an address.
func mayDial(ip netip.Addr, allowPrivate bool) bool {
	if ip = ip.WithZone("").Unmap(); nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	private := ip.IsPrivate() || sharedSpace.Contains(ip) || siteLocal.Contains(ip)
	return ip.IsGlobalUnicast() && !thisNetwork.Contains(ip) && (allowPrivate || !private)
}

// allPrivate reports whether the hosts of the non-empty URLs resolve, and have no public address.
func allPrivate(ctx context.Context, urls ...string) bool {
	for _, text := range urls {
		if text == "" {
			continue
		}
		u, err := url.Parse(text)
		if err != nil {
			return false
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname())
		if err != nil || slices.ContainsFunc(ips, func(ip netip.Addr) bool { return mayDial(ip, false) }) {
			return false
		}
	}
	return true
}

// checkAddress is a net.Dialer.ControlContext. It sees the resolved address, so DNS rebinding cannot bypass it.
func (p *party) checkAddress(ctx context.Context, _, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || mayDial(to.Addr(), false) {
		return err
	}
	if mayDial(to.Addr(), allPrivate(ctx, p.client.URL(), p.ownBrokers.inUse().address)) {
		return nil
	}
	return errLocalBroker
}

// restrictDial applies checkAddress to a broker, unless the user chose the device or the broker's portal. Such a
// connection uses no proxy, which would hide the address. onDial, if set, receives the result of each attempt.
func (p *party) restrictDial(ctx context.Context, at brokerInfo, onDial func(error)) func(*paho.ClientOptions) {
	dial := func(u *url.URL, o paho.ClientOptions) (c net.Conn, err error) {
		d := &net.Dialer{Timeout: o.ConnectTimeout}
		if !p.ownBrokers.contains(at) { // a standby portal may have answered meanwhile
			d.ControlContext = p.checkAddress
		}
		if u.Scheme == "mqtts" {
			c, err = (&tls.Dialer{NetDialer: d, Config: o.TLSConfig}).DialContext(ctx, "tcp", u.Host)
		} else {
			c, err = d.DialContext(ctx, "tcp", u.Host)
		}
		if onDial != nil && ctx.Err() == nil {
			onDial(err)
		}
		return c, err
	}
	return func(o *paho.ClientOptions) {
		if p.foreignDevices && !p.ownBrokers.contains(at) {
			o.SetCustomOpenConnectionFn(dial)
		}
	}
}
