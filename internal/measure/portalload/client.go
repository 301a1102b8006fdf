// SPDX-License-Identifier: Apache-2.0

package portalload

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const handshakeTimeout = 30 * time.Second

// Config describes the path from a client host to a portal.
type Config struct {
	// Address is host:port.
	Address string
	// Key is the portal's public TLS key. If it is nil, the connections are neither encrypted nor shaped.
	Key          *[32]byte
	Host, Portal protocols.NodeID
	Shape        Shaper
}

// Client sends HTTP requests to one portal, with a separate connection for each concurrent request. It keeps the
// connections open for reuse. It is safe for concurrent use.
type Client struct {
	// These counters hold the numbers of requests and responses, and their sizes without TLS overhead.
	Requests, Responses, RequestBytes, ResponseBytes atomic.Uint64

	config    Config
	ctx       context.Context
	mu        sync.Mutex
	idleConns []*conn
}

// NewClient returns a client whose connections are closed when ctx is done.
func NewClient(ctx context.Context, c Config) *Client { return &Client{config: c, ctx: ctx} }

type conn struct {
	net.Conn
	client        *Client
	reader        *bufio.Reader
	requestBuffer []byte
	close         context.CancelFunc
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.client.ResponseBytes.Add(uint64(n))
	return n, err
}

// Connect opens a connection for later requests, so that its handshake is not measured. It sends one request, because a
// portal closes a never-used connection after seconds, but an idle connection only after minutes.
func (c *Client) Connect() error {
	x, err := c.dial()
	if err == nil {
		_, _, err = x.do(http.MethodGet, "/healthz", nil)
	}
	return err
}

func (c *Client) dial() (*conn, error) {
	inner, err := new(net.Dialer).DialContext(c.ctx, "tcp", c.config.Address)
	if err != nil {
		return nil, err
	}
	if c.config.Key != nil {
		inner = c.config.Shape(inner, c.config.Portal)
	}
	open, cancel := context.WithCancel(c.ctx)
	context.AfterFunc(open, func() { _ = inner.Close() }) // nothing remains to be written
	x := &conn{Conn: inner, client: c, close: cancel}
	if x.reader = bufio.NewReader(x); c.config.Key != nil {
		encrypted := tls.Client(inner, clientConfig(c.config.Host, *c.config.Key))
		handshake, stop := context.WithTimeout(open, handshakeTimeout)
		defer stop()
		if err := encrypted.HandshakeContext(handshake); err != nil {
			cancel()
			return nil, err
		}
		x.Conn = encrypted
	}
	return x, nil
}

func (c *Client) takeIdle() (x *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := len(c.idleConns) - 1; last >= 0 {
		x, c.idleConns = c.idleConns[last], c.idleConns[:last]
	}
	return x
}

func (c *Client) release(x *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idleConns = append(c.idleConns, x)
}

// Do sends a request. It retries if an idle connection fails, because the portal may have closed that connection. The
// request must therefore be idempotent.
func (c *Client) Do(method, path string, body []byte) (status int, response []byte, err error) {
	for x := c.takeIdle(); x != nil; x = c.takeIdle() {
		if status, response, err = x.do(method, path, body); err == nil {
			return status, response, nil
		}
	}
	x, err := c.dial()
	if err != nil {
		return 0, nil, err
	}
	return x.do(method, path, body)
}

// do performs one exchange, and then releases or closes the connection.
func (c *conn) do(method, path string, body []byte) (status int, response []byte, err error) {
	var r *http.Response
	if err = c.write(method, path, body); err == nil {
		r, err = http.ReadResponse(c.reader, nil)
	}
	if err == nil {
		response, err = io.ReadAll(r.Body)
		err = errors.Join(err, r.Body.Close())
	}
	if err != nil {
		c.close()
		return 0, nil, err
	}
	c.client.Responses.Add(1)
	c.client.release(c)
	return r.StatusCode, response, nil
}

func (c *conn) write(method, path string, body []byte) error {
	b := fmt.Appendf(c.requestBuffer[:0], "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: Go-http-client/1.1\r\n",
		method, path, c.client.config.Address)
	if method == http.MethodPost {
		b = fmt.Appendf(b, "Content-Length: %d\r\nContent-Type: application/octet-stream\r\n", len(body))
	}
	c.requestBuffer = append(append(b, "Accept-Encoding: gzip\r\n\r\n"...), body...)
	n, err := c.Write(c.requestBuffer)
	c.client.Requests.Add(1)
	c.client.RequestBytes.Add(uint64(n))
	return err
}
