// SPDX-License-Identifier: Apache-2.0

package mdns

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	maxAttempts    = 3 // queries are repeated because Wi-Fi does not retransmit multicast frames
	attemptTimeout = 500 * time.Millisecond
	// extraAnswerWait is how long a lookup waits for answers on other interfaces after the first answer. It waits because
	// a machine's own name has an address on each interface.
	extraAnswerWait = 50 * time.Millisecond
	maxPacketBytes  = 9000 // RFC 6762, section 17
	maxAddresses    = 32   // this many addresses fit into one DNS response
)

// queryAllInterfaces sends a multicast query on every network interface, and returns the addresses in the order of the
// interfaces.
func queryAllInterfaces(name dnsmessage.Name) []netip.Addr {
	return queryFrom(sourceAddresses(), netip.MustParseAddrPort("224.0.0.251:5353"), name)
}

// sourceAddresses returns the IPv4 addresses and subnets of the interfaces that support multicast. Linux sends a
// multicast packet through the interface of its source address, even without a route.
func sourceAddresses() (list []*net.IPNet) {
	const wanted, unwanted = net.FlagUp | net.FlagMulticast, net.FlagLoopback | net.FlagPointToPoint
	interfaces, _ := net.Interfaces() // on error, the lookup uses only unicast DNS
	for _, link := range interfaces {
		if link.Flags&(wanted|unwanted) != wanted {
			continue
		}
		addresses, _ := link.Addrs() // the interface may have just been removed
		for _, a := range addresses {
			if subnet, ok := a.(*net.IPNet); ok && subnet.IP.To4() != nil {
				list = append(list, subnet)
			}
		}
	}
	return list
}

func queryFrom(sources []*net.IPNet, group netip.AddrPort, name dnsmessage.Name) []netip.Addr {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	found := make([][]netip.Addr, len(sources))
	var queries sync.WaitGroup
	for i, source := range sources {
		queries.Go(func() {
			socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: source.IP})
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { _ = socket.Close() })
			found[i] = querySocket(socket, source, group, name)
			if found[i] != nil {
				time.AfterFunc(extraAnswerWait, cancel)
			}
		})
	}
	queries.Wait()
	all := slices.Concat(found...)
	return all[:min(len(all), maxAddresses)]
}

// querySocket returns the addresses in the first response, or nil. It ignores responses that were routed from outside
// the socket's subnet (RFC 6762, section 11).
func querySocket(socket *net.UDPConn, subnet *net.IPNet, group netip.AddrPort, name dnsmessage.Name) []netip.Addr {
	query := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: uint16(rand.Uint32())},
		Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
	}
	packet, err := query.Pack()
	if err != nil {
		return nil
	}
	response := make([]byte, maxPacketBytes)
	for range maxAttempts {
		_ = socket.SetDeadline(time.Now().Add(attemptTimeout)) // on a closed socket, the write fails too
		if _, err := socket.WriteToUDPAddrPort(packet, group); err != nil {
			return nil
		}
		for {
			n, from, err := socket.ReadFromUDPAddrPort(response)
			if err != nil {
				break
			}
			onLink := subnet.Contains(from.Addr().AsSlice()) || from.Addr().IsLinkLocalUnicast()
			if addresses := addressesIn(response[:n], &query); addresses != nil && onLink && from.Port() == group.Port() {
				return addresses
			}
		}
	}
	return nil
}

// addressesIn returns the addresses in a packet that answers the query. It drops loopback and unspecified addresses, so
// that a responder cannot direct a name to loopback, or make a listener use all interfaces.
func addressesIn(packet []byte, query *dnsmessage.Message) (list []netip.Addr) {
	var m dnsmessage.Message
	if m.Unpack(packet) != nil || !m.Response || m.ID != query.ID || m.RCode != dnsmessage.RCodeSuccess {
		return nil
	}
	for _, answer := range m.Answers {
		record, ok := answer.Body.(*dnsmessage.AResource)
		if !ok || !strings.EqualFold(answer.Header.Name.String(), query.Questions[0].Name.String()) {
			continue
		}
		if a := netip.AddrFrom4(record.A); a.IsGlobalUnicast() || a.IsLinkLocalUnicast() {
			list = append(list, a)
		}
	}
	return list
}
