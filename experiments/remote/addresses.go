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

// addressFacts holds the observations from which a machine's address is chosen. Unknown addresses are zero.
type addressFacts struct {
	sshClientAddr, sshServerAddr netip.Addr // the ends of the SSH connection, as the machine sees them
	serverPort                   string
	interfaceAddrs               []netip.Addr

	sshTarget         netip.Addr // the host that was passed to ssh, as resolved locally
	targetIsLiteralIP bool       // ssh was given an IP address, not a name
	canBypassProxy    bool       // ssh uses a proxy or port forward, but the server's address is directly reachable
}

// parseConnection reads the value of SSH_CONNECTION.
func (f *addressFacts) parseConnection(text string) {
	if fields := strings.Fields(text); len(fields) == 4 {
		f.sshClientAddr, f.sshServerAddr, f.serverPort = parseIP(fields[0]), parseIP(fields[2]), fields[3]
	}
}

func (f *addressFacts) parseInterfaces(text string) {
	for field := range strings.FieldsSeq(text) {
		if a := parseIP(field); isDialable(a) {
			f.interfaceAddrs = append(f.interfaceAddrs, a)
		}
	}
}

func parseIP(text string) netip.Addr {
	a, _ := netip.ParseAddr(text) // sshd reports UNKNOWN for a pipe
	return a.Unmap()
}

// isDialable reports whether other machines could dial an address. That excludes loopback and IPv6 link-local
// addresses, for example.
func isDialable(a netip.Addr) bool { return a.IsGlobalUnicast() || a.Is4() && a.IsLinkLocalUnicast() }

func (f *addressFacts) hasAddress(a netip.Addr) bool {
	return isDialable(a) && (a == f.sshServerAddr || slices.Contains(f.interfaceAddrs, a))
}

// placeholderAddress returns the placeholder address of a machine known only by its SSH destination. findAddresses
// fills in the host.
func placeholderAddress() string { return ":" + strconv.Itoa(defaultBenchPort) }

// findAddresses fills in the host of each machine address that lacks one. If it finds no host, it records a problem for
// that machine.
func findAddresses(ctx context.Context, all []*machine) {
	pending := slices.DeleteFunc(slices.Clone(all), func(m *machine) bool {
		return m.Found == nil || !strings.HasPrefix(m.address, ":")
	})
	// Ignore errors, because the addresses that the machine itself has reported may be enough to choose from.
	_ = forEachMachine(pending, func(m *machine) error { return m.resolveSSHTarget(ctx) })
	var facts []*addressFacts
	for _, m := range pending {
		facts = append(facts, &m.Found.network)
	}
	for i, m := range pending {
		if a := facts[i].chooseAddress(slices.Concat(facts[:i], facts[i+1:])); a.IsValid() {
			m.address = net.JoinHostPort(a.String(), m.address[1:])
		} else {
			m.Problems = append(m.Problems, "found no address at which the other machines can reach this machine; "+
				"give the addresses to edgebft cluster init --hosts, and add --cluster with that directory")
		}
	}
}

// resolveSSHTarget resolves m's SSH host locally, and tests whether a proxy or port forward can be bypassed. It adds
// the results to m.Found.network.
func (m *machine) resolveSSHTarget(ctx context.Context) error {
	settings, err := m.effectiveSSHConfig(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	f := &m.Found.network
	f.sshTarget = parseIP(settings["hostname"])
	if f.targetIsLiteralIP = f.sshTarget.IsValid(); !f.targetIsLiteralIP {
		list, err := net.DefaultResolver.LookupNetIP(ctx, "ip", settings["hostname"])
		if err != nil {
			return err
		}
		f.sshTarget = slices.MinFunc(list, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() }).Unmap()
	}
	detour := settings["port"] != f.serverPort || usesProxy(settings) && !f.targetIsLiteralIP
	if detour && isDialable(f.sshTarget) && isDialable(f.sshServerAddr) && !f.hasAddress(f.sshTarget) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(f.sshServerAddr, defaultBenchPort).String())
		f.canBypassProxy = errors.Is(err, syscall.ECONNREFUSED) || err == nil && conn.Close() == nil
	}
	return nil
}

// chooseAddress returns the address that the other machines should dial, or zero.
func (f *addressFacts) chooseAddress(others []*addressFacts) netip.Addr {
	shared := slices.ContainsFunc(others, func(o *addressFacts) bool { return o.sshTarget == f.sshTarget || o.hasAddress(f.sshTarget) })
	switch {
	// This machine is the one from which ssh is run, so use the source address that the other machines saw on their SSH
	// connections.
	case !f.targetIsLiteralIP && f.hasAddress(f.sshClientAddr) && f.addressSeenBy(others).IsValid():
		return f.addressSeenBy(others)
	case f.hasAddress(f.sshTarget):
		return f.sshTarget
	// The SSH target is not among the machine's addresses, because of NAT or because the target has an IPv6 zone.
	case f.sshTarget.IsValid() && !f.sshTarget.IsLoopback() && !shared && !f.canBypassProxy:
		return f.sshTarget
	case isDialable(f.sshServerAddr) && !slices.ContainsFunc(others, func(o *addressFacts) bool { return o.sshServerAddr == f.sshServerAddr }):
		return f.sshServerAddr
	}
	if a := cmp.Or(f.addressSeenBy(others), f.nearestAddress(others)); a.IsValid() {
		return a
	}
	if !slices.ContainsFunc(others, func(o *addressFacts) bool { return !o.sshTarget.IsLoopback() || isDialable(o.sshServerAddr) }) {
		return f.sshTarget // all machines are on the loopback interface
	}
	return netip.Addr{}
}

// isSoleOwnerOf reports whether f's machine has the address a, and no other machine has it. This rules out container
// bridges, which have the same address everywhere.
func (f *addressFacts) isSoleOwnerOf(a netip.Addr, others []*addressFacts) bool {
	return f.hasAddress(a) && !slices.ContainsFunc(others, func(o *addressFacts) bool { return o.hasAddress(a) })
}

// addressSeenBy returns the address of f's machine that another machine saw as the source of its SSH connection, or
// zero.
func (f *addressFacts) addressSeenBy(others []*addressFacts) netip.Addr {
	for _, o := range others {
		if f.isSoleOwnerOf(o.sshClientAddr, others) {
			return o.sshClientAddr
		}
	}
	return netip.Addr{}
}

// nearestAddress returns the address of f's machine that shares the longest prefix with an address of another machine.
// It prefers IPv4, and returns the zero address if it finds none.
func (f *addressFacts) nearestAddress(others []*addressFacts) netip.Addr {
	for _, size := range []int{32, 128} {
		for bits := size; bits >= 0; bits-- {
			for _, a := range f.interfaceAddrs {
				near := func(o *addressFacts) bool {
					return slices.ContainsFunc(o.interfaceAddrs, netip.PrefixFrom(a, bits).Contains)
				}
				if a.BitLen() == size && f.isSoleOwnerOf(a, others) && (bits == 0 || slices.ContainsFunc(others, near)) {
					return a
				}
			}
		}
	}
	return netip.Addr{}
}
