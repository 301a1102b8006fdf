// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// loginTimeout is how long a client may take to log in, and writeTimeout is how long a client may take to accept a
	// message.
	loginTimeout = 10 * time.Second
	writeTimeout = 10 * time.Second
)

// limitListener limits the number of connections and sets their deadlines. The MQTT library would otherwise wait
// forever for a slow client.
type limitListener struct {
	net.Listener
	maxConns int

	mu           sync.Mutex
	conns        map[net.Conn]bool
	connsPerHost map[string]int
	closing      bool // set by closeConns
}

// Accept implements net.Listener.
func (l *limitListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		if err != nil { // Errors such as "too many open files" are temporary, and returning one would stop the broker.
			time.Sleep(10 * time.Millisecond)
			continue
		}
		host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		if !l.acquire(c, host) {
			_ = c.Close()
			continue
		}
		_ = c.SetDeadline(time.Now().Add(loginTimeout))
		return &limitedConn{Conn: c, release: sync.OnceFunc(func() { l.release(c, host) })}, nil
	}
}

func (l *limitListener) acquire(c net.Conn, host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing || len(l.conns) >= l.maxConns || l.connsPerHost[host] >= (l.maxConns+3)/4 {
		return false
	}
	l.conns[c] = true
	l.connsPerHost[host]++
	return true
}

func (l *limitListener) release(c net.Conn, host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
	if l.connsPerHost[host]--; l.connsPerHost[host] == 0 {
		delete(l.connsPerHost, host)
	}
}

// connCount returns the number of open connections.
func (l *limitListener) connCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// closeConns closes all connections, and refuses further ones.
func (l *limitListener) closeConns() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closing = true
	for c := range l.conns {
		_ = c.Close()
	}
}

type limitedConn struct {
	net.Conn
	release func()
}

// Write implements net.Conn. It disconnects a client that does not read in time.
func (c *limitedConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
	n, err := c.Conn.Write(b)
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
