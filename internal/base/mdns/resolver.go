// SPDX-License-Identifier: Apache-2.0

package mdns

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

var (
	sharedCache = &cache{query: queryAllInterfaces}
	installOnce sync.Once
)

// Install adds multicast DNS to net.DefaultResolver, unless the program has set its own Dial function there. Only the
// entry point of a program may call it, before the first lookup.
func Install() {
	installOnce.Do(func() {
		if net.DefaultResolver.Dial == nil {
			net.DefaultResolver.Dial = sharedCache.dial
		}
	})
}

// Answered reports whether a multicast responder answered the last lookup of host.
func Answered(host string) bool { return sharedCache.wasAnswered(strings.TrimSuffix(host, ".") + ".") }

// dial is the Dial function of a net.Resolver. The resolver calls it once per query, for names that are not in
// /etc/hosts.
func (c *cache) dial(ctx context.Context, network, server string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, server)
	if network != "udp" {
		return conn, err
	}
	socket, ok := conn.(*net.UDPConn)
	if !ok { // an isolated network has no route to its name server
		socket = new(net.UDPConn) // a placeholder whose methods all return errors
	}
	return &exchange{UDPConn: socket, cache: c, unicastErr: err}, nil
}

// exchange is the connection for one query to a name server. For a .local name it also runs a multicast lookup, and
// uses whichever source returns an address first.
type exchange struct {
	*net.UDPConn
	cache           *cache
	unicastErr      error
	query           dnsmessage.Message
	multicastLookup *lookup // nil unless the query is for a .local name
}

// Write sends the query.
func (e *exchange) Write(packet []byte) (int, error) {
	if e.unicastErr == nil {
		_, e.unicastErr = e.UDPConn.Write(packet)
	}
	if e.query.Unpack(packet) != nil || len(e.query.Questions) != 1 || !needsMulticastLookup(e.query.Questions[0]) {
		return len(packet), e.unicastErr
	}
	e.multicastLookup = e.cache.startLookup(e.query.Questions[0].Name)
	return len(packet), nil
}

func needsMulticastLookup(q dnsmessage.Question) bool {
	_, domain, _ := strings.Cut(q.Name.String(), ".")
	return strings.EqualFold(domain, "local.") && (q.Type == dnsmessage.TypeA || q.Type == dnsmessage.TypeAAAA)
}

// Read returns the response.
func (e *exchange) Read(out []byte) (int, error) {
	if e.multicastLookup == nil {
		return e.UDPConn.Read(out)
	}
	packet, n, err := make([]byte, len(out)), 0, e.unicastErr
	received := make(chan struct{})
	go func() { // ends at the resolver's deadline, or when the resolver closes the socket
		defer close(received)
		if err == nil {
			n, err = e.UDPConn.Read(packet)
		}
	}()
	select {
	case <-received:
		if e.query.Questions[0].Type == dnsmessage.TypeAAAA || hasAnswer(packet[:n]) {
			return copy(out, packet[:n]), err
		}
	case <-e.multicastLookup.done:
	}
	if <-e.multicastLookup.done; len(e.multicastLookup.addresses) > 0 {
		response, err := encodeResponse(&e.query, e.multicastLookup.addresses)
		return copy(out, response), err
	}
	<-received
	return copy(out, packet[:n]), err
}

func hasAnswer(packet []byte) bool {
	var m dnsmessage.Message
	return m.Unpack(packet) == nil && len(m.Answers) > 0
}

// encodeResponse encodes the response for a host that has only these IPv4 addresses.
func encodeResponse(query *dnsmessage.Message, addresses []netip.Addr) ([]byte, error) {
	m := dnsmessage.Message{
		Header: dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true}, Questions: query.Questions,
	}
	if q := query.Questions[0]; q.Type == dnsmessage.TypeA {
		for _, a := range addresses {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: a.As4()},
			})
		}
	}
	return m.Pack()
}
