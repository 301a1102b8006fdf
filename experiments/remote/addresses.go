// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// addressTimeout bounds the lookup and the trial connection for one machine.
const addressTimeout = 2 * time.Second

// addressFacts holds the evidence for the address of a machine. Unknown addresses are zero.
type addressFacts struct {
	client, server netip.Addr // the ends of the SSH connection, as the machine sees them
	serverPort     string
	interfaces     []netip.Addr

	target  netip.Addr // the host that ssh was given, as this machine resolves it
	literal bool       // that host is an IP address
	bypass  bool       // ssh uses a proxy or port forward, but this machine can reach server directly
}

// parseConnection reads the value of SSH_CONNECTION.
func (f *addressFacts) parseConnection(text string) {
	if fields := strings.Fields(text); len(fields) == 4 {
		f.client, f.server, f.serverPort = parseIP(fields[0]), parseIP(fields[2]), fields[3]
	}
}

func (f *addressFacts) parseInterfaces(text string) {
	for field := range strings.FieldsSeq(text) {
		if a := parseIP(field); dialable(a) {
			f.interfaces = append(f.interfaces, a)
		}
	}
}

func parseIP(text string) netip.Addr {
	a, _ := netip.ParseAddr(text) // sshd reports UNKNOWN for a pipe
	return a.Unmap()
}

// dialable reports whether an address has the same meaning on other machines.
func dialable(a netip.Addr) bool { return a.IsGlobalUnicast() || a.Is4() && a.IsLinkLocalUnicast() }

func (f *addressFacts) has(a netip.Addr) bool {
	return dialable(a) && (a == f.server || slices.Contains(f.interfaces, a))
}

// unknownAddress returns the placeholder address of a machine known only by its SSH destination. findAddresses fills in
// the host.
func unknownAddress() string { return ":" + strconv.Itoa(firstPort) }

// findAddresses completes the addresses that have no host, or adds a problem to the machine.
func findAddresses(ctx context.Context, all []*machine) {
	pending := slices.DeleteFunc(slices.Clone(all), func(m *machine) bool {
		return m.Found == nil || !strings.HasPrefix(m.address, ":")
	})
	_ = each(pending, func(m *machine) error { return m.findTarget(ctx) }) // the machine's own report may suffice
	var facts []*addressFacts
	for _, m := range pending {
		facts = append(facts, &m.Found.network)
	}
	for i, m := range pending {
		if a := facts[i].choose(slices.Concat(facts[:i], facts[i+1:])); a.IsValid() {
			m.address = net.JoinHostPort(a.String(), m.address[1:])
		} else {
			m.Problems = append(m.Problems, "found no address at which the other machines can reach this machine; "+
				"give the addresses to edgebft cluster init --hosts, and add --cluster with that directory")
		}
	}
}

// findTarget adds this machine's view to the facts that the remote machine has reported.
func (m *machine) findTarget(ctx context.Context) error {
	settings, err := m.settings(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	f := &m.Found.network
	f.target = parseIP(settings["hostname"])
	if f.literal = f.target.IsValid(); !f.literal {
		list, err := net.DefaultResolver.LookupNetIP(ctx, "ip", settings["hostname"])
		if err != nil {
			return err
		}
		f.target = slices.MinFunc(list, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() }).Unmap()
	}
	detour := settings["port"] != f.serverPort || proxied(settings) && !f.literal
	if detour && dialable(f.target) && dialable(f.server) && !f.has(f.target) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(f.server, firstPort).String())
		f.bypass = errors.Is(err, syscall.ECONNREFUSED) || err == nil && conn.Close() == nil
	}
	return nil
}

// choose returns the address that the other machines should dial, or zero.
func (f *addressFacts) choose(others []*addressFacts) netip.Addr {
	shared := slices.ContainsFunc(others, func(o *addressFacts) bool { return o.target == f.target || o.has(f.target) })
	switch {
	case !f.literal && f.has(f.client) && f.seenBy(others).IsValid(): // the command runs on this machine
		return f.seenBy(others)
	case f.has(f.target):
		return f.target
	case f.target.IsValid() && !f.target.IsLoopback() && !shared && !f.bypass: // NAT, or an address with a zone
		return f.target
	case dialable(f.server) && !slices.ContainsFunc(others, func(o *addressFacts) bool { return o.server == f.server }):
		return f.server
	}
	if a := cmp.Or(f.seenBy(others), f.nearest(others)); a.IsValid() {
		return a
	}
	if !slices.ContainsFunc(others, func(o *addressFacts) bool { return !o.target.IsLoopback() || dialable(o.server) }) {
		return f.target // all machines are on the loopback interface
	}
	return netip.Addr{}
}

// unique reports whether only this machine has an address. Container bridges have the same address everywhere.
func (f *addressFacts) unique(a netip.Addr, others []*addressFacts) bool {
	return f.has(a) && !slices.ContainsFunc(others, func(o *addressFacts) bool { return o.has(a) })
}

// seenBy returns the address from which this machine has logged in to another machine, or zero.
func (f *addressFacts) seenBy(others []*addressFacts) netip.Addr {
	for _, o := range others {
		if f.unique(o.client, others) {
			return o.client
		}
	}
	return netip.Addr{}
}

// nearest returns the address that shares the longest prefix with an address of another machine, IPv4 first, or zero.
func (f *addressFacts) nearest(others []*addressFacts) netip.Addr {
	for _, size := range []int{32, 128} {
		for bits := size; bits >= 0; bits-- {
			for _, a := range f.interfaces {
				near := func(o *addressFacts) bool {
					return slices.ContainsFunc(o.interfaces, netip.PrefixFrom(a, bits).Contains)
				}
				if a.BitLen() == size && f.unique(a, others) && (bits == 0 || slices.ContainsFunc(others, near)) {
					return a
				}
			}
		}
	}
	return netip.Addr{}
}
