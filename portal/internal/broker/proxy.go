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

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// accept leads clients to the Mosquitto until the door is closed.
func (m *mosquitto) accept() {
	for {
		c, err := m.ln.Accept()
		if err != nil { // our listener fails when it is closed, and only then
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

// serve leads a client to the Mosquitto.
func (m *mosquitto) serve(c net.Conn) error {
	raw := c
	if t, ok := c.(*tls.Conn); ok {
		raw = t.NetConn() // whose end takes no time
	}
	defer context.AfterFunc(m.ctx, func() { _ = raw.Close() })()
	l := &line{from: bufio.NewReader(c)}
	p, err := l.greeting()
	if err != nil {
		return err
	}
	s, err := m.Access.Login(string(p.Connect.Username), string(p.Connect.Password))
	if err != nil {
		_, _ = c.Write(l.refusal())
		return err
	}
	out := &outlet{mosquitto: m, to: c, session: s, changed: m.Access.Ledger.Changed(), rights: m.Access.Rights(s)}
	g, inside, welcome, err := m.lead(s, raw, p)
	if err != nil {
		return err
	}
	defer m.leave(g, raw)
	defer inside.Close()
	if _, err := c.Write(welcome); err != nil {
		return err
	}
	if err := c.SetDeadline(time.Time{}); err != nil { // from now on the Mosquitto watches over silent clients
		return err
	}
	out.guest = g
	m.tasks.Go(func() {
		_, _ = io.Copy(out, inside)
		_ = c.Close()
	})
	l.onReading = func(device market.ID) {
		if m.Access.MayPublish(s, feed.Topic(device, feed.Live)) {
			m.record(device, time.Now())
		}
	}
	l.onMean = func(device market.ID, message []byte) {
		if m.Access.MayPublish(s, feed.Topic(device, feed.Minute)) {
			m.addMean(device, message, time.Now())
		}
	}
	l.onFramePart = func(topic string, message []byte) {
		if m.Access.MayPublish(s, topic) {
			m.addPart(topic, message, m.Access.Now())
		}
	}
	return l.pass(inside, func() error { return m.refresh(s, g) })
}

// outlet is the way from the Mosquitto to a client. What is on it when access ends is not delivered any more.
type outlet struct {
	*mosquitto
	guest *guest
	to    io.Writer

	session Session
	rights  Rights // of the session, valid until changed is closed
	changed <-chan struct{}
}

// Write implements io.Writer.
func (o *outlet) Write(b []byte) (int, error) {
	if o.revoked() {
		return 0, errAccess
	}
	if o.ended() { // unless it was extended, which is not noted at once
		if _, err := o.review(); err != nil || o.ended() {
			return 0, errAccess
		}
	}
	return o.to.Write(b)
}

// revoked reports whether a transaction, such as the sale of a device, has ended a right to read before its expiry.
// Mosquitto is updated only at the next review, and may have queued readings until then.
func (o *outlet) revoked() bool {
	select {
	case <-o.changed:
	default:
		return false
	}
	before := o.rights
	o.changed = o.Access.Ledger.Changed()
	o.rights = o.Access.Rights(o.session)
	if o.rights.equal(&before) || before.End != 0 && before.End <= o.Access.Now() {
		return false
	}
	return slices.ContainsFunc(before.Read, func(filter string) bool { return !slices.Contains(o.rights.Read, filter) })
}

func (o *outlet) ended() bool {
	end := o.guest.end.Load()
	return end != 0 && end <= o.Access.Now()
}

// lead connects a client with the Mosquitto, and returns what that says to its greeting. It waits for a Mosquitto that is away as long as a
// client may take to log in. One that has just started again knows nobody yet, and refuses what it will allow a moment later.
func (m *mosquitto) lead(s Session, c net.Conn, p *packets.Packet) (g *guest, inside net.Conn, welcome []byte, err error) {
	ctx, cancel := context.WithTimeout(m.ctx, hello)
	defer cancel()
	for {
		if g, err = m.enter(ctx, s, c); err == nil {
			if inside, welcome, err = m.knock(ctx, introduce(p, g)); err == nil {
				return g, inside, welcome, nil
			}
			m.leave(g, c)
			if errors.Is(err, errUnknown) {
				m.doubt(s, g)
			}
		} else if !errors.Is(err, errAway) {
			return nil, nil, nil, err
		}
		select {
		case <-time.After(again):
		case <-ctx.Done():
			return nil, nil, nil, err
		}
	}
}

// doubt begins anew with a Mosquitto that has forgotten a name.
func (m *mosquitto) doubt(s Session, g *guest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin != nil && m.guests[s] == g { // else that has happened
		m.plugin.lose()
	}
}

// knock greets the Mosquitto. An error may pass.
func (m *mosquitto) knock(ctx context.Context, greeting []byte) (inside net.Conn, welcome []byte, err error) {
	if inside, err = m.dial(ctx); err != nil {
		return nil, nil, err
	}
	if until, ok := ctx.Deadline(); ok {
		err = inside.SetDeadline(until)
	}
	if err == nil {
		_, err = inside.Write(greeting)
	}
	if err == nil {
		welcome, err = answerOf(inside)
	}
	if err == nil {
		err = inside.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, nil, errors.Join(err, inside.Close())
	}
	return inside, welcome, nil
}

func (m *mosquitto) dial(ctx context.Context) (net.Conn, error) {
	if m.Mosquitto.Scheme == "mqtts" {
		return new(tls.Dialer).DialContext(ctx, "tcp", m.Mosquitto.Host)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", m.Mosquitto.Host)
}

// enter returns the name of a session in the Mosquitto.
func (m *mosquitto) enter(ctx context.Context, s Session, c net.Conn) (*guest, error) {
	m.mu.Lock()
	up := m.up
	m.mu.Unlock()
	select {
	case <-up:
	case <-ctx.Done():
		return nil, errAway
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil {
		return nil, errAway
	}
	g := m.guests[s]
	if g == nil {
		g = &guest{name: m.prefix + nameOf(s), password: rand.Text(), rights: m.Access.Rights(s), lines: make(map[net.Conn]struct{})}
		if m.stranger(s, &g.rights) {
			return nil, errAccess
		}
		if _, err := m.plugin.do(role(g.name, &g.rights, wide(s), false), m.create(g)); err != nil {
			return nil, err
		}
		g.end.Store(g.rights.End)
		m.guests[s] = g
	}
	g.lines[c] = struct{}{}
	m.call() // its access may be the next to end
	return g, nil
}

func (m *mosquitto) leave(g *guest, c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(g.lines, c)
}

// stranger says whether somebody has no business here. A provider who waits for its turn has, and must not need long to begin.
func (m *mosquitto) stranger(s Session, r *Rights) bool {
	return len(r.Read) == 0 && len(r.Publish) == 0 && !m.Access.Holds(s)
}

// nameOf says in the Mosquitto's log who somebody is. Everybody has a name of their own, also when a device and an account have the same key.
func nameOf(s Session) string {
	if s.party() {
		return fmt.Sprintf("%s %x", feed.Party(s.Account, s.Device), s.Key[:16])
	}
	if s.Device != (market.ID{}) {
		return fmt.Sprintf("%x %x", s.Device, s.Key[:16])
	}
	return fmt.Sprintf("%d %x", s.Account, s.Secret[:16])
}
