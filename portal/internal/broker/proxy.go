// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// acceptLoop proxies clients to Mosquitto until the listener is closed.
func (m *mosquitto) acceptLoop() {
	for {
		c, err := m.ln.Accept()
		if err != nil { // limitListener fails only when it is closed
			return
		}
		m.tasks.Go(func() {
			if err := m.serve(c); err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
				m.Logger.Debug("client rejected", "from", c.RemoteAddr().String(), "reason", err)
			}
			_ = c.Close()
		})
	}
}

// serve authenticates a client and proxies its connection to Mosquitto.
func (m *mosquitto) serve(c net.Conn) error {
	raw := c
	if t, ok := c.(*tls.Conn); ok {
		raw = t.NetConn() // closing the TLS connection can block, but closing the underlying connection cannot
	}
	defer context.AfterFunc(m.ctx, func() { _ = raw.Close() })()
	l := &packetReader{input: bufio.NewReader(c)}
	p, err := l.readConnect()
	if err != nil {
		return err
	}
	s, err := m.Access.Login(string(p.Connect.Username), string(p.Connect.Password))
	if err != nil {
		_, _ = c.Write(l.rejectingConnack())
		return err
	}
	out := &clientWriter{
		mosquitto: m, client: c, session: s, ledgerChanged: m.Access.Ledger.Changed(), rights: m.Access.Rights(s),
	}
	g, upstream, connack, err := m.connectClient(s, raw, p)
	if err != nil {
		return err
	}
	defer m.detach(g, raw)
	defer upstream.Close()
	if _, err := c.Write(connack); err != nil {
		return err
	}
	if err := c.SetDeadline(time.Time{}); err != nil { // from now on Mosquitto times out silent clients
		return err
	}
	out.user = g
	m.tasks.Go(func() {
		_, _ = io.Copy(out, upstream)
		_ = c.Close()
	})
	l.onReading = func(device market.ID) {
		if m.Access.MayPublish(s, feed.Topic(device, feed.Live)) {
			m.recordReading(device, time.Now())
		}
	}
	l.onMean = func(device market.ID, message []byte) {
		if m.Access.MayPublish(s, feed.Topic(device, feed.Minute)) {
			m.addMean(device, message, time.Now())
		}
	}
	l.onFramePart = func(topic string, message []byte) {
		if m.Access.MayPublish(s, topic) {
			m.addFramePart(topic, message, m.Access.Now())
		}
	}
	return l.forward(upstream, func() error { return m.refreshUser(s, g) })
}

// clientWriter forwards data from Mosquitto to a client. It drops data that is still in transit when access ends.
type clientWriter struct {
	*mosquitto
	user   *proxyUser
	client io.Writer

	session       Session
	rights        Rights // the session's rights, valid until ledgerChanged is closed
	ledgerChanged <-chan struct{}
}

// Write implements io.Writer.
func (o *clientWriter) Write(b []byte) (int, error) {
	if o.checkRevoked() {
		return 0, errNoAccess
	}
	if o.hasAccessExpired() { // reconcile first, because the access may just have been extended
		if _, err := o.reconcile(); err != nil || o.hasAccessExpired() {
			return 0, errNoAccess
		}
	}
	return o.client.Write(b)
}

// checkRevoked reloads the session's rights if the ledger has changed. It reports whether a transaction, such as the
// sale of a device, has revoked a permission to read that had not expired yet. The proxy must check this itself,
// because Mosquitto may keep queueing readings until the next call of reconcile.
func (o *clientWriter) checkRevoked() bool {
	select {
	case <-o.ledgerChanged:
	default:
		return false
	}
	before := o.rights
	o.ledgerChanged = o.Access.Ledger.Changed()
	o.rights = o.Access.Rights(o.session)
	if o.rights.equal(&before) || before.End != 0 && before.End <= o.Access.Now() {
		return false
	}
	return slices.ContainsFunc(before.Read, func(filter string) bool { return !slices.Contains(o.rights.Read, filter) })
}

func (o *clientWriter) hasAccessExpired() bool {
	end := o.user.rightsExpiry.Load()
	return end != 0 && end <= o.Access.Now()
}

// connectClient connects to Mosquitto on behalf of a client, and returns the CONNACK. It retries for up to
// loginTimeout, because Mosquitto may be unreachable, or may have just restarted and not have the users yet.
func (m *mosquitto) connectClient(s Session, c net.Conn, p *packets.Packet) (g *proxyUser, upstream net.Conn, connack []byte, err error) {
	ctx, cancel := context.WithTimeout(m.ctx, loginTimeout)
	defer cancel()
	for {
		if g, err = m.attach(ctx, s, c); err == nil {
			if upstream, connack, err = m.handshake(ctx, rewriteConnect(p, g)); err == nil {
				return g, upstream, connack, nil
			}
			m.detach(g, c)
			if errors.Is(err, errUnknownUser) {
				m.resetPluginConnection(s, g)
			}
		} else if !errors.Is(err, errUnreachable) {
			return nil, nil, nil, err
		}
		if ctxtime.Sleep(ctx, retryInterval) != nil {
			return nil, nil, nil, err
		}
	}
}

// resetPluginConnection forces a new connection to the dynamic security plugin. It is called when Mosquitto no longer
// recognises a user that the proxy created.
func (m *mosquitto) resetPluginConnection(s Session, g *proxyUser) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin != nil && m.users[s] == g { // otherwise the connection has already been reset
		m.plugin.markLost()
	}
}

// handshake dials Mosquitto, sends a CONNECT and reads the CONNACK. Its errors may be temporary.
func (m *mosquitto) handshake(ctx context.Context, connect []byte) (upstream net.Conn, connack []byte, err error) {
	if upstream, err = m.dial(ctx); err != nil {
		return nil, nil, err
	}
	if until, ok := ctx.Deadline(); ok {
		err = upstream.SetDeadline(until)
	}
	if err == nil {
		_, err = upstream.Write(connect)
	}
	if err == nil {
		connack, err = readConnack(upstream)
	}
	if err == nil {
		err = upstream.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, nil, errors.Join(err, upstream.Close())
	}
	return upstream, connack, nil
}

func (m *mosquitto) dial(ctx context.Context) (net.Conn, error) {
	if m.Mosquitto.Scheme == "mqtts" {
		return new(tls.Dialer).DialContext(ctx, "tcp", m.Mosquitto.Host)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", m.Mosquitto.Host)
}

// attach adds a connection to the Mosquitto user of its session, and creates that user if necessary.
func (m *mosquitto) attach(ctx context.Context, s Session, c net.Conn) (*proxyUser, error) {
	m.mu.Lock()
	up := m.pluginConnected
	m.mu.Unlock()
	select {
	case <-up:
	case <-ctx.Done():
		return nil, errUnreachable
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil {
		return nil, errUnreachable
	}
	g := m.users[s]
	if g == nil {
		g = &proxyUser{name: m.namePrefix + userName(s), password: rand.Text(), rights: m.Access.Rights(s), conns: make(map[net.Conn]struct{})}
		if m.hasNoAccess(s, &g.rights) {
			return nil, errNoAccess
		}
		if _, err := m.plugin.execute(roleCommand(g.name, &g.rights, wildcardFilters(s), false), m.createUserCommand(g)); err != nil {
			return nil, err
		}
		g.rightsExpiry.Store(g.rights.End)
		m.users[s] = g
	}
	g.conns[c] = struct{}{}
	m.requestReconcile() // this user's access may be the next to expire
	return g, nil
}

func (m *mosquitto) detach(g *proxyUser, c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(g.conns, c)
}

// hasNoAccess reports whether a session has neither MQTT rights nor a role in a service. A candidate provider has no
// rights yet but has a role, so it stays connected and can start publishing quickly.
func (m *mosquitto) hasNoAccess(s Session, r *Rights) bool {
	return len(r.Read) == 0 && len(r.Publish) == 0 && !m.Access.Holds(s)
}

// userName returns the name that identifies a session in Mosquitto's log. Names are distinct even if a device and an
// account have the same key.
func userName(s Session) string {
	if s.isParty() {
		return fmt.Sprintf("%s %x", feed.Party(s.Account, s.Device), s.Key[:16])
	}
	if s.Device != (market.ID{}) {
		return fmt.Sprintf("%x %x", s.Device, s.Key[:16])
	}
	return fmt.Sprintf("%d %x", s.Account, s.Secret[:16])
}
