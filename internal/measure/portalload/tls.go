// SPDX-License-Identifier: Apache-2.0

package portalload

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// Shaper is nettcp.Host.ShapeConn.
type Shaper func(c net.Conn, to protocols.NodeID) net.Conn

const serverName = "from-%d.invalid"

// Listener returns a TLS listener with shaped connections.
func Listener(inner net.Listener, certificate tls.Certificate, shape Shaper) net.Listener {
	return tls.NewListener(listener{inner}, &tls.Config{
		Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			var from protocols.NodeID
			if _, err := fmt.Sscanf(hello.ServerName, serverName, &from); err == nil {
				c := hello.Conn.(*serverConn)
				c.current.Store(new(shape(c.Conn, from)))
			}
			return nil, nil
		},
	})
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &serverConn{Conn: inner}
	c.current.Store(&inner)
	return c, nil
}

// serverConn is shaped once the client host is known.
type serverConn struct {
	net.Conn
	current atomic.Pointer[net.Conn]
}

func (c *serverConn) Read(b []byte) (int, error)  { return (*c.current.Load()).Read(b) }
func (c *serverConn) Write(b []byte) (int, error) { return (*c.current.Load()).Write(b) }
func (c *serverConn) Close() error                { return (*c.current.Load()).Close() }

var errKey = errors.New("the server does not have the portal's key; another process may use its address")

// clientConfig accepts only the portal's public key. Its certificate names a node, not a host.
func clientConfig(from protocols.NodeID, key [32]byte) *tls.Config {
	return &tls.Config{
		ServerName: fmt.Sprintf(serverName, from), MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		CurvePreferences: []tls.CurveID{tls.X25519}, // the smallest handshake
		VerifyConnection: func(s tls.ConnectionState) error {
			if !ed25519.PublicKey(key[:]).Equal(s.PeerCertificates[0].PublicKey) {
				return errKey
			}
			return nil
		},
	}
}
