// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"context"
	"crypto/subtle"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

const (
	// connectTimeout bounds a dial and the wait for the token.
	connectTimeout = 5 * time.Second
	// maxPendingConns is the maximum number of accepted connections that have not sent the token yet. Further connections
	// wait in the kernel's accept queue.
	maxPendingConns = 64
)

// Roles of the accepting side of a connection.
const (
	roleEcho = iota
	roleSink
	roleSource
)

// header is the first data that the dialling side sends on every connection.
type header struct {
	Token Token
	Role  uint8
	Bytes uint16 // size of a ping
}

// Probe is one machine's end of the measurements. The zero value is ready for a Listen request.
type Probe struct {
	Token         Token
	receivedBytes atomic.Int64   // bytes of all transfers
	udpConn       net.PacketConn // nil if the UDP port is taken
}

// Listen is the request to accept peers at the TCP and UDP port of Address, until the context of the request ends. It
// sets Reply.Address.
type Listen struct {
	Address string
	Token   Token
}

func (p *Probe) listen(ctx context.Context, q *Listen) (Reply, error) {
	host, port, err := net.SplitHostPort(q.Address)
	if err != nil {
		return Reply{}, err
	}
	local := q.Address
	if interfaceOf(host) == "" { // a host name or an address behind NAT: listen on all interfaces
		local = ":" + port
	}
	l, err := net.Listen("tcp", local)
	if err != nil {
		return Reply{}, err
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	if c, err := net.ListenPacket("udp", l.Addr().String()); err == nil { // packet trains are optional
		p.udpConn = c
		context.AfterFunc(ctx, func() { _ = c.Close() })
	}
	p.Token = q.Token
	go p.accept(ctx, l)
	_, port, err = net.SplitHostPort(l.Addr().String())
	return Reply{Address: net.JoinHostPort(host, port)}, err
}

func (p *Probe) accept(ctx context.Context, l net.Listener) {
	pending := make(chan struct{}, maxPendingConns)
	for {
		pending <- struct{}{}
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			var h header
			_ = c.SetDeadline(time.Now().Add(connectTimeout))
			err := binary.Read(c, binary.BigEndian, &h)
			<-pending
			if err == nil && p.isValidToken(h.Token[:]) && c.SetDeadline(time.Time{}) == nil {
				_ = p.runRole(c, h) // the dialling side reports errors
			}
		}()
	}
}

func (p *Probe) isValidToken(token []byte) bool {
	return subtle.ConstantTimeCompare(token, p.Token[:]) == 1
}

// runRole echoes, discards or sends data, as h.Role selects, until the connection fails.
func (p *Probe) runRole(c net.Conn, h header) (err error) {
	buffer := make([]byte, 1<<16)
	for err == nil {
		switch h.Role {
		case roleSink:
			var n int
			n, err = c.Read(buffer)
			p.receivedBytes.Add(int64(n))
		case roleSource:
			_, err = c.Write(buffer)
		default:
			if _, err = io.ReadFull(c, buffer[:h.Bytes]); err == nil {
				_, err = c.Write(buffer[:PongBytes])
			}
		}
	}
	return err
}

// dial opens a connection that is reset when ctx ends, so that no unsent data disturbs the next measurement.
func (p *Probe) dial(ctx context.Context, address string, h header) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	h.Token = p.Token
	return c, binary.Write(c, binary.BigEndian, h)
}

// interfaceOf returns the name of the network interface that has an IP address, or "".
func interfaceOf(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return ""
	}
	interfaces, _ := net.Interfaces() // after an error, no interface matches
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr() == ip {
				return i.Name
			}
		}
	}
	return ""
}

// isWireless reports whether Linux lists an interface as Wi-Fi.
func isWireless(device string) bool {
	_, err := os.Stat(filepath.Join("/sys/class/net", device, "phy80211"))
	return err == nil
}
