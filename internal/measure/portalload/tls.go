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

// Shaper applies traffic shaping to a connection to the given node. It has the signature of nettcp.Host.ShapeConn.
type Shaper func(c net.Conn, to protocols.NodeID) net.Conn

const serverNameFormat = "from-%d.invalid"

// Listener returns a TLS listener with shaped connections.
func Listener(inner net.Listener, certificate tls.Certificate, shape Shaper) net.Listener {
	return tls.NewListener(listener{inner}, &tls.Config{
		Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			var from protocols.NodeID
			if _, err := fmt.Sscanf(hello.ServerName, serverNameFormat, &from); err == nil {
				c := hello.Conn.(*serverConn)
				c.activeConn.Store(new(shape(c.Conn, from)))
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
	c.activeConn.Store(&inner)
	return c, nil
}

// serverConn is an accepted connection. Its traffic shaping starts when the TLS handshake identifies the client host.
type serverConn struct {
	net.Conn
	activeConn atomic.Pointer[net.Conn]
}

func (c *serverConn) Read(b []byte) (int, error)  { return (*c.activeConn.Load()).Read(b) }
func (c *serverConn) Write(b []byte) (int, error) { return (*c.activeConn.Load()).Write(b) }
func (c *serverConn) Close() error                { return (*c.activeConn.Load()).Close() }

var errWrongKey = errors.New("the server does not have the portal's key; another process may use its address")

// clientConfig returns a TLS configuration that accepts only the portal's public key. It skips the standard
// verification, because the portal's certificate names a node, not a host.
func clientConfig(from protocols.NodeID, key [32]byte) *tls.Config {
	return &tls.Config{
		ServerName: fmt.Sprintf(serverNameFormat, from), MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		CurvePreferences: []tls.CurveID{tls.X25519}, // the smallest handshake
		VerifyConnection: func(s tls.ConnectionState) error {
			if !ed25519.PublicKey(key[:]).Equal(s.PeerCertificates[0].PublicKey) {
				return errWrongKey
			}
			return nil
		},
	}
}
