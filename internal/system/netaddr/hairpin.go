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

// hairpinTimeout is how long Dial tries a claimed address before it uses the loopback interface. Any local process can
// claim an address, so a claim does not replace a working route.
const hairpinTimeout = time.Second

// claimName is a socket name in Linux's abstract namespace. Such a socket is visible to sandboxed services, and
// disappears with its process.
func claimName(address string) string {
	return fmt.Sprintf("@edgebft-%x", sha256.Sum256([]byte(address)))
}

// Claim tells Dial in all processes of this machine that NAT forwards an address to a listener, until that listener is
// closed. The listener must use the same port on all interfaces.
func Claim(ln net.Listener, address string) net.Listener {
	if runtime.GOOS != "linux" {
		return ln
	}
	claim, err := net.ListenPacket("unixgram", claimName(address))
	if err != nil {
		return ln // local processes then depend on the router
	}
	return &claimedListener{ln, claim}
}

type claimedListener struct {
	net.Listener
	claim io.Closer
}

// Close implements net.Listener.
func (l *claimedListener) Close() error {
	_ = l.claim.Close() // it carries no data
	return l.Listener.Close()
}

func claimed(address string) bool {
	if runtime.GOOS != "linux" {
		return false
	}
	conn, err := net.Dial("unixgram", claimName(address))
	return err == nil && conn.Close() == nil
}

// Dial opens a TCP connection. It reaches a claimed address even if the router lacks hairpin NAT. The caller must
// authenticate the peer.
func Dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	if !claimed(address) {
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
