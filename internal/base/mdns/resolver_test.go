// SPDX-License-Identifier: Apache-2.0

package mdns

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var (
	boardName       = dnsmessage.MustNewName("board-under-test.local.")
	multicastAnswer = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	unicastAnswer   = []netip.Addr{netip.MustParseAddr("192.0.2.2")}
	loopback        = net.IPv4(127, 0, 0, 1)
)

// serve starts a name server that answers with the given addresses. The parameter ignore is the number of initial
// queries that get no answer.
func serve(t *testing.T, ignore int, addresses []netip.Addr) string {
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback})
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	go func() {
		for packet := make([]byte, maxPacketBytes); ; ignore-- {
			n, from, err := socket.ReadFrom(packet)
			var query dnsmessage.Message
			if err != nil || query.Unpack(packet[:n]) != nil {
				return
			}
			if response, err := encodeResponse(&query, addresses); err == nil && ignore <= 0 {
				_, _ = socket.WriteTo(response, from)
			}
		}
	}()
	return socket.LocalAddr().String()
}

func TestResolverCombinesUnicastAndMulticast(t *testing.T) {
	answers := func(dnsmessage.Name) []netip.Addr { return multicastAnswer }
	fails := func(dnsmessage.Name) []netip.Addr { return nil }
	hangs := func(dnsmessage.Name) []netip.Addr { <-t.Context().Done(); return nil }
	for _, c := range []struct {
		name, host, server string
		query              func(dnsmessage.Name) []netip.Addr
		want               []netip.Addr
	}{
		{"unknown to the server", boardName.String(), serve(t, 0, nil), answers, multicastAnswer},
		{"silent server", boardName.String(), serve(t, 1000, nil), answers, multicastAnswer},
		{"the server cannot be dialled", boardName.String(), "", answers, multicastAnswer},
		{"unicast does not wait", boardName.String(), serve(t, 0, unicastAnswer), hangs, unicastAnswer},
		{"unicast after multicast", boardName.String(), serve(t, 0, unicastAnswer), fails, unicastAnswer},
		{"unknown everywhere", boardName.String(), serve(t, 0, nil), fails, nil},
		{"Kubernetes", "a.svc.cluster.local.", serve(t, 0, unicastAnswer), hangs, unicastAnswer},
		{"unknown to Kubernetes", "a.svc.cluster.local.", serve(t, 0, nil), answers, nil},
		{"another domain", "a.example.", "", answers, nil},
	} {
		names := &cache{query: c.query}
		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return names.dial(ctx, "udp", c.server)
		}}
		got, err := resolver.LookupNetIP(t.Context(), "ip", c.host)
		require.Equal(t, c.want == nil, err != nil, "%s: %v", c.name, err)
		require.Equal(t, c.want, got, c.name)
		require.Equal(t, got != nil && got[0] == multicastAnswer[0], names.wasAnswered(c.host), c.name)
	}
	require.Nil(t, net.DefaultResolver.Dial, "only Install changes the default resolver")
}

func TestCacheExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries atomic.Int32
		c := &cache{query: func(dnsmessage.Name) []netip.Addr { queries.Add(1); return multicastAnswer }}
		<-c.startLookup(boardName).done
		<-c.startLookup(boardName).done
		<-time.After(cacheTTL)
		<-c.startLookup(boardName).done
		require.EqualValues(t, 2, queries.Load())
	})
}

func TestQueryRepeatsAndFiltersAddresses(t *testing.T) {
	t.Parallel()
	responder := serve(t, 1, []netip.Addr{netip.IPv4Unspecified(), netip.MustParseAddr("127.0.0.1"), multicastAnswer[0]})
	source := &net.IPNet{IP: loopback, Mask: net.CIDRMask(8, 32)}
	require.Equal(t, multicastAnswer, queryFrom([]*net.IPNet{source}, netip.MustParseAddrPort(responder), boardName))
}

func TestResponsesFromOtherLinksAreIgnored(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	responder := netip.MustParseAddrPort(serve(t, 0, multicastAnswer))
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback})
	require.NoError(t, err)
	defer socket.Close()
	subnet := &net.IPNet{IP: net.IPv4(192, 0, 2, 9), Mask: net.CIDRMask(24, 32)}
	require.Nil(t, querySocket(socket, subnet, responder, boardName))
}

func TestResponsesToOtherQueriesAreIgnored(t *testing.T) {
	query := dnsmessage.Message{Questions: []dnsmessage.Question{{Name: boardName, Type: dnsmessage.TypeA}}}
	packet, err := encodeResponse(&query, multicastAnswer)
	require.NoError(t, err)
	require.Equal(t, multicastAnswer, addressesIn(packet, &query))
	require.Nil(t, addressesIn(packet[:len(packet)-1], &query))
	query.ID++
	require.Nil(t, addressesIn(packet, &query))
	query.ID, query.Questions[0].Name = 0, dnsmessage.MustNewName("other.local.")
	require.Nil(t, addressesIn(packet, &query))
}
