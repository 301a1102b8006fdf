// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/internal/feed"
)

// mosquitto stands before a Mosquitto. It asks the Access who may come in, as the broker in this process does, and leads clients on under names of
// its own. The Mosquitto distributes the messages, and learns from its dynamic security plugin what each of these names may do.
//
// Nobody else knows the passwords of these names, and they are made anew whenever the portal or the Mosquitto has started. So nothing that was
// left from before lets anybody in, and without the portal nobody reads on when access has ended.
type mosquitto struct {
	Config
	history
	frameCache
	*activity
	door   *listener
	ln     net.Listener
	prefix string // of all our names in the Mosquitto
	called chan struct{}
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu     sync.Mutex
	plugin *dynsec       // nil while there is no connection
	up     chan struct{} // closed when there is one
	guests map[Session]*guest
}

// guest is a session as the Mosquitto knows it.
type guest struct {
	name, password string
	shared         bool // by all who did not say who they are
	rights         Rights
	end            atomic.Uint64 // that of rights, or when they ended
	lines          map[net.Conn]struct{}
}

const (
	// again is how long to wait before the next attempt to reach a Mosquitto that is away.
	again = 250 * time.Millisecond
	// pause is the least time between two looks at what everybody may do.
	pause = 50 * time.Millisecond
	// tidied is how many of those who have left are forgotten at one time, so that others need not wait at the door.
	tidied = 8
)

var errAway = errors.New("mosquitto does not answer")

func newMosquitto(c Config, door *listener, ln net.Listener) *mosquitto {
	m := &mosquitto{
		Config: c, door: door, ln: ln, prefix: fmt.Sprintf("portal-%x ", c.Access.Key.PublicKey().Bytes()[:8]),
		called: make(chan struct{}, 1), up: make(chan struct{}), activity: newActivity(time.Now()),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Start implements Broker. A Mosquitto that is not there yet may come later.
func (m *mosquitto) Start() error {
	err := m.begin()
	if errors.Is(err, errSetup) {
		return err
	}
	m.tasks.Go(func() { m.follow(err) })
	m.tasks.Go(m.accept)
	return nil
}

// Address implements Broker.
func (m *mosquitto) Address() string { return m.door.Addr().String() }

// Clients implements Broker.
func (m *mosquitto) Clients() int { return m.door.clients() }

// Close implements Broker.
func (m *mosquitto) Close() error {
	m.cancel()
	err := m.ln.Close()
	m.tasks.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// follow keeps the Mosquitto up to date, and begins anew with one that was away.
func (m *mosquitto) follow(err error) {
	told := ""
	for {
		if err == nil {
			m.Logger.Info("mosquitto distributes the readings", "address", m.Mosquitto.Host)
			told = ""
			err = m.attend()
			m.shut()
		}
		if m.ctx.Err() != nil {
			return
		}
		if err.Error() != told {
			told = err.Error()
			m.Logger.Warn("no connection to mosquitto; retrying", "address", m.Mosquitto.Host, "error", told)
		}
		select {
		case <-time.After(again):
		case <-m.ctx.Done():
			return
		}
		err = m.begin()
	}
}

// begin takes what an earlier connection left out of the Mosquitto, and then lets people in.
func (m *mosquitto) begin() error {
	d, err := command(m.Mosquitto, m.Password)
	if err != nil {
		return err
	}
	anybody := &guest{name: m.prefix + "anybody", password: rand.Text(), shared: true, rights: m.Access.Public(), lines: make(map[net.Conn]struct{})}
	if err = d.clear(m.prefix); err == nil {
		_, err = d.do(role(anybody.name, &anybody.rights, nil, false), m.create(anybody))
	}
	if err != nil {
		d.end()
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.plugin, m.guests = d, map[Session]*guest{{}: anybody}
	close(m.up)
	return nil
}

// create makes a name known, which may do what its role says, and what everybody may.
func (m *mosquitto) create(g *guest) order {
	roles := []order{{"rolename": g.name}}
	if !g.shared {
		roles = append(roles, order{"rolename": m.prefix + "anybody"})
	}
	return order{"command": "createClient", "username": g.name, "password": g.password, "roles": roles}
}

// shut sends everybody away, since nobody would tell the Mosquitto when their access ends.
func (m *mosquitto) shut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.plugin.end()
	m.plugin, m.up = nil, make(chan struct{})
	for _, g := range m.guests {
		for c := range g.lines {
			_ = c.Close()
		}
	}
}

// attend tells the Mosquitto about every change until the connection breaks.
func (m *mosquitto) attend() error {
	for {
		changed := m.Access.Ledger.Changed()
		end, err := m.review()
		if err != nil {
			return err
		}
		var ended <-chan time.Time
		if end > 0 {
			ended = time.After(time.Duration(min(end-min(end, m.Access.Clock()), 1e9)) * time.Millisecond)
		}
		select {
		case <-changed:
		case <-ended:
		case <-m.called:
		case <-m.plugin.lost:
			return errAway
		case <-m.ctx.Done():
			return nil
		}
		select {
		case <-time.After(pause):
		case <-m.ctx.Done():
			return nil
		}
	}
}

// review compares what everybody may do with what the Mosquitto knows, and returns when something ends, or 0.
func (m *mosquitto) review() (end uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil {
		return 0, errAway
	}
	var list []order
	left := 0
	for s, g := range m.guests {
		if len(g.lines) == 0 && !g.shared {
			if left++; left > tidied {
				continue
			}
		}
		list = append(list, m.news(s, g)...)
		if at := g.end.Load(); at != 0 && m.guests[s] == g && (end == 0 || at < end) {
			end = at
		}
	}
	if left > tidied {
		m.call()
	}
	_, err = m.plugin.do(list...)
	return end, err
}

// call asks for another review.
func (m *mosquitto) call() {
	select {
	case m.called <- struct{}{}:
	default:
	}
}

// news are what the Mosquitto has to be told about a guest.
func (m *mosquitto) news(s Session, g *guest) []order {
	r := Rights{}
	if g.shared {
		r = m.Access.Public()
	} else {
		r = m.Access.Rights(s)
		if len(g.lines) == 0 || m.stranger(s, &r) { // the Mosquitto disconnects those who are still there
			delete(m.guests, s)
			return []order{{"command": "deleteClient", "username": g.name}, {"command": "deleteRole", "rolename": g.name}}
		}
	}
	same := r.equal(&g.rights)
	g.rights = r
	g.end.Store(r.End)
	if same {
		return nil
	}
	return []order{role(g.name, &r, wide(s), true)}
}

// refresh tells the Mosquitto what somebody has bought a moment ago.
func (m *mosquitto) refresh(s Session, g *guest) error {
	if g.shared {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil || m.guests[s] != g {
		return errAccess
	}
	_, err := m.plugin.do(m.news(s, g)...)
	return err
}

// wide are the filters for more than one device that a reader may subscribe to. Each message is judged on its own.
func wide(s Session) []string {
	if s.Account == 0 {
		return nil
	}
	return []string{"+/" + feed.Live}
}
