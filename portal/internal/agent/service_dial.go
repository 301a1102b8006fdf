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

var errPrivateBrokerAddress = errors.New("the device's description names a local or private address; " +
	"if you trust that broker, add its portal to --portal")

var (
	thisNetworkPrefix   = netip.MustParsePrefix("0.0.0.0/8")
	sharedAddressPrefix = netip.MustParsePrefix("100.64.0.0/10") // carrier-grade NAT and overlay networks
	siteLocalPrefix     = netip.MustParsePrefix("fec0::/10")
	nat64Prefix         = netip.MustParsePrefix("64:ff9b::/96")
)

// mayDial reports whether it is safe to dial an IP address that comes from an untrusted device description.
func mayDial(ip netip.Addr, allowPrivate bool) bool {
	if ip = ip.WithZone("").Unmap(); nat64Prefix.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	private := ip.IsPrivate() || sharedAddressPrefix.Contains(ip) || siteLocalPrefix.Contains(ip)
	return ip.IsGlobalUnicast() && !thisNetworkPrefix.Contains(ip) && (allowPrivate || !private)
}

// allPrivate reports whether the host of every non-empty URL can be resolved and has no public IP address.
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

// checkAddress is the ControlContext function of a net.Dialer. It checks the resolved IP address, so DNS rebinding
// cannot bypass it.
func (p *party) checkAddress(ctx context.Context, _, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || mayDial(to.Addr(), false) {
		return err
	}
	if mayDial(to.Addr(), allPrivate(ctx, p.client.URL(), p.ownBrokers.brokerInUse().address)) {
		return nil
	}
	return errPrivateBrokerAddress
}

// restrictDial returns an MQTT option that checks the broker's address with checkAddress. The check is skipped if the
// user chose the device, or if the broker belongs to one of the user's portals. A checked connection uses no proxy,
// because a proxy would hide the address. onDial, if set, receives the result of each attempt.
func (p *party) restrictDial(ctx context.Context, at brokerInfo, onDial func(error)) func(*paho.ClientOptions) {
	dial := func(u *url.URL, o paho.ClientOptions) (c net.Conn, err error) {
		d := &net.Dialer{Timeout: o.ConnectTimeout}
		if !p.ownBrokers.contains(at) { // check again: a standby portal may have advertised this broker meanwhile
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
		if p.usesForeignDevices && !p.ownBrokers.contains(at) {
			o.SetCustomOpenConnectionFn(dial)
		}
	}
}
