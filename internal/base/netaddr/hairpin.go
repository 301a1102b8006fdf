// SPDX-License-Identifier: Apache-2.0

package netaddr

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"runtime"
	"time"
)

// hairpinTimeout is how long Dial tries an address registered with [Claim] before it falls back to the loopback
// interface. Dial tries the real route first, because any local process can call Claim and could thus divert the
// connection.
const hairpinTimeout = time.Second

// markerSocketName returns the name of the Unix socket whose existence marks an address as registered with [Claim]. The
// name is in Linux's abstract namespace, so the socket is visible to sandboxed services, and disappears with its
// process.
func markerSocketName(address string) string {
	return fmt.Sprintf("@edgebft-%x", sha256.Sum256([]byte(address)))
}

// Claim registers address as a public address that NAT forwards to the listener ln. [Dial] sees the registration in all
// processes of this machine, until the returned listener is closed. ln must listen on all interfaces, on the same port
// as address.
func Claim(ln net.Listener, address string) net.Listener {
	if runtime.GOOS != "linux" {
		return ln
	}
	claim, err := net.ListenPacket("unixgram", markerSocketName(address))
	if err != nil {
		return ln // without the registration, local processes need a router with hairpin NAT
	}
	return &claimedListener{ln, claim}
}

type claimedListener struct {
	net.Listener
	markerSocket io.Closer
}

// Close implements net.Listener.
func (l *claimedListener) Close() error {
	_ = l.markerSocket.Close() // the marker socket carries no data, so an error loses nothing
	return l.Listener.Close()
}

func isClaimed(address string) bool {
	if runtime.GOOS != "linux" {
		return false
	}
	conn, err := net.Dial("unixgram", markerSocketName(address))
	return err == nil && conn.Close() == nil
}

// Dial opens a TCP connection. If an address registered with [Claim] is unreachable, as behind a router without hairpin
// NAT, Dial connects to the same port on the loopback interface. The caller must authenticate the peer.
func Dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	if !isClaimed(address) {
		return d.DialContext(ctx, "tcp", address)
	}
	short, cancel := context.WithTimeout(ctx, hairpinTimeout)
	defer cancel()
	if conn, err := d.DialContext(short, "tcp", address); err == nil {
		return conn, nil
	}
	_, port, _ := net.SplitHostPort(address)
	return d.DialContext(ctx, "tcp", "127.0.0.1:"+port)
}
