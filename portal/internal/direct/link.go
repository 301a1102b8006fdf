// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// The timeouts include the TLS handshake.
	directTimeout = 3 * time.Second
	tunnelTimeout = 10 * time.Second
	// MaxReply is the maximum size in bytes of a response that the device itself generates. It does not apply to the HTTP
	// service behind the device (the upstream).
	MaxReply = 128 << 10
)

// ErrUnreachable reports that a request was not sent, because no connection could be established.
var ErrUnreachable = errors.New("cannot reach the device")

// Link is a pool of authenticated connections to a device. It is safe for concurrent use.
type Link struct {
	Peer
	*http.Transport
	tls            *tls.Config
	portals        []string
	lastDialTarget atomic.Pointer[string]
}

// NewLink returns a link that dials the peer's address, and then tries a tunnel through each portal.
func NewLink(seed *[32]byte, p Peer, portals []string) *Link {
	l := &Link{Peer: p, tls: ClientTLS(seed, p.Key), portals: portals}
	l.lastDialTarget.Store(new(""))
	l.Transport = &http.Transport{
		DialTLSContext: l.dial, DisableCompression: true, MaxIdleConnsPerHost: 8, IdleConnTimeout: 45 * time.Second,
		ResponseHeaderTimeout: UpstreamTimeout + 15*time.Second, MaxResponseHeaderBytes: MaxReply,
	}
	return l
}

// RoundTrip implements http.RoundTripper. A response with status 101 has no body.
func (l *Link) RoundTrip(r *http.Request) (*http.Response, error) {
	return httpclient.RoundTrip(l.Transport, r)
}

// Via returns the device's address or the portal's URL, whichever the newest connection used.
func (l *Link) Via() string { return *l.lastDialTarget.Load() }

func (l *Link) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	failure := fmt.Errorf("%w: its description has no address", ErrUnreachable)
	if l.Address != "" {
		c, err := l.handshake(ctx, l.Address, directTimeout, func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", l.Address)
		})
		if err == nil {
			return c, nil
		}
		failure = fmt.Errorf("%w at %s: %w", ErrUnreachable, l.Address, err)
	}
	for _, portal := range l.portals {
		c, err := l.handshake(ctx, portal, tunnelTimeout, func(ctx context.Context) (net.Conn, error) {
			return devicerelay.DialTunnel(ctx, portal, market.ID(l.Device))
		})
		if err == nil {
			return c, nil
		}
		failure = fmt.Errorf("%w; through %s: %w", failure, portal, err)
	}
	return nil, failure
}

func (l *Link) handshake(ctx context.Context, via string, timeout time.Duration,
	dial func(context.Context) (net.Conn, error),
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	c := tls.Client(raw, l.tls)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	l.lastDialTarget.Store(&via)
	return c, nil
}

// Ask sends a request to a path that the device serves itself, and decodes the reply. It uses POST if there is a body.
// If the device refuses the request, the error is a Problem.
func (l *Link) Ask(ctx context.Context, path string, body []byte, into any) error {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("https://%x%s", l.Device, path), bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := l.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, MaxReply))
	if err != nil {
		return err
	}
	if response.StatusCode == http.StatusOK {
		return json.Unmarshal(data, into)
	}
	p := Problem{Detail: "the device responded " + response.Status}
	_ = json.Unmarshal(data, &p) // the status suffices
	p.Status, p.Detail = response.StatusCode, Printable(p.Detail)
	return p
}
