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

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/feed"
)

// mosquitto is a proxy in front of Mosquitto. Like the embedded broker, it authenticates clients with Access. It then
// logs each client in to Mosquitto as a user that the proxy has created there. Mosquitto distributes the messages, and
// its dynamic security plugin enforces the rights of these users.
//
// Only the proxy has the users' passwords, and it regenerates them whenever the portal or Mosquitto restarts. No client
// can therefore log in as a leftover user, and no client can read beyond its access while the portal is down.
type mosquitto struct {
	Config
	history
	frameCache
	*activity
	limiter            *limitListener
	ln                 net.Listener
	namePrefix         string // prefix of the names of this portal's users and roles in Mosquitto
	reconcileRequested chan struct{}
	ctx                context.Context
	cancel             context.CancelFunc
	tasks              sync.WaitGroup

	mu              sync.Mutex
	plugin          *dynsecClient // nil while disconnected from Mosquitto
	pluginConnected chan struct{} // closed once plugin is connected
	users           map[Session]*proxyUser
}

// proxyUser is the Mosquitto user that represents a session.
type proxyUser struct {
	name, password string
	isAnonymous    bool // the user is shared by all anonymous clients
	rights         Rights
	rightsExpiry   atomic.Uint64 // the latest value of rights.End, which may have passed
	conns          map[net.Conn]struct{}
}

const (
	// retryInterval is the delay between attempts to reach Mosquitto.
	retryInterval = 250 * time.Millisecond
	// minReconcileInterval is the minimum time between two iterations of reconcileLoop.
	minReconcileInterval = 50 * time.Millisecond
	// maxDeletionsPerReconcile is the maximum number of disconnected users that one call of reconcile deletes. The limit
	// keeps reconcile from delaying logins.
	maxDeletionsPerReconcile = 8
)

var errUnreachable = errors.New("mosquitto does not answer")

func newMosquitto(c Config, limiter *limitListener, ln net.Listener) *mosquitto {
	m := &mosquitto{
		Config: c, limiter: limiter, ln: ln, namePrefix: fmt.Sprintf("portal-%x ", c.Access.Key.PublicKey().Bytes()[:8]),
		reconcileRequested: make(chan struct{}, 1), pluginConnected: make(chan struct{}), activity: newActivity(time.Now()),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Start implements Broker. It succeeds even if Mosquitto is not reachable yet.
func (m *mosquitto) Start() error {
	err := m.connect()
	if errors.Is(err, errMisconfigured) {
		return err
	}
	m.tasks.Go(func() { m.run(err) })
	m.tasks.Go(m.acceptLoop)
	return nil
}

// Address implements Broker.
func (m *mosquitto) Address() string { return m.limiter.Addr().String() }

// Clients implements Broker.
func (m *mosquitto) Clients() int { return m.limiter.connCount() }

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

// run keeps Mosquitto up to date, and reconnects after a failure. err is the result of the first call of connect.
func (m *mosquitto) run(err error) {
	lastLogged := ""
	for {
		if err == nil {
			m.Logger.Info("mosquitto distributes the readings", "address", m.Mosquitto.Host)
			lastLogged = ""
			err = m.reconcileLoop()
			m.disconnectAll()
		}
		if m.ctx.Err() != nil {
			return
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			m.Logger.Warn("no connection to mosquitto; retrying", "address", m.Mosquitto.Host, "error", lastLogged)
		}
		if ctxtime.Sleep(m.ctx, retryInterval) != nil {
			return
		}
		err = m.connect()
	}
}

// connect logs in to Mosquitto, deletes the users and roles of earlier connections, and then admits clients.
func (m *mosquitto) connect() error {
	d, err := dialDynsec(m.Mosquitto, m.Password)
	if err != nil {
		return err
	}
	anonymousUser := &proxyUser{name: m.namePrefix + "anybody", password: rand.Text(), isAnonymous: true, rights: m.Access.Public(), conns: make(map[net.Conn]struct{})}
	if err = d.resetAccess(m.namePrefix); err == nil {
		_, err = d.execute(roleCommand(anonymousUser.name, &anonymousUser.rights, nil, false), m.createUserCommand(anonymousUser))
	}
	if err != nil {
		d.disconnect()
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.plugin, m.users = d, map[Session]*proxyUser{{}: anonymousUser}
	close(m.pluginConnected)
	return nil
}

// createUserCommand returns the command that creates a user and gives it two roles: the user's own role, and the role
// of anonymous clients.
func (m *mosquitto) createUserCommand(g *proxyUser) pluginCommand {
	roles := []pluginCommand{{"rolename": g.name}}
	if !g.isAnonymous {
		roles = append(roles, pluginCommand{"rolename": m.namePrefix + "anybody"})
	}
	return pluginCommand{"command": "createClient", "username": g.name, "password": g.password, "roles": roles}
}

// disconnectAll closes the connection to the plugin and disconnects all clients. Without the plugin, the clients'
// access could no longer be revoked in Mosquitto.
func (m *mosquitto) disconnectAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.plugin.disconnect()
	m.plugin, m.pluginConnected = nil, make(chan struct{})
	for _, g := range m.users {
		for c := range g.conns {
			_ = c.Close()
		}
	}
}

// reconcileLoop applies every change of rights to Mosquitto until the connection breaks.
func (m *mosquitto) reconcileLoop() error {
	for {
		changed := m.Access.Ledger.Changed()
		end, err := m.reconcile()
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
		case <-m.reconcileRequested:
		case <-m.plugin.connectionLost:
			return errUnreachable
		case <-m.ctx.Done():
			return nil
		}
		if ctxtime.Sleep(m.ctx, minReconcileInterval) != nil {
			return nil
		}
	}
}

// reconcile updates Mosquitto with the current rights of all users. It returns the earliest time at which any user's
// rights expire, or 0.
func (m *mosquitto) reconcile() (end uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil {
		return 0, errUnreachable
	}
	var list []pluginCommand
	disconnected := 0
	for s, g := range m.users {
		if len(g.conns) == 0 && !g.isAnonymous {
			if disconnected++; disconnected > maxDeletionsPerReconcile {
				continue
			}
		}
		list = append(list, m.reconcileUser(s, g)...)
		if at := g.rightsExpiry.Load(); at != 0 && m.users[s] == g && (end == 0 || at < end) {
			end = at
		}
	}
	if disconnected > maxDeletionsPerReconcile {
		m.requestReconcile()
	}
	_, err = m.plugin.execute(list...)
	return end, err
}

// requestReconcile wakes reconcileLoop.
func (m *mosquitto) requestReconcile() {
	select {
	case m.reconcileRequested <- struct{}{}:
	default:
	}
}

// reconcileUser updates or deletes a user, and returns the commands that make the same change in Mosquitto.
func (m *mosquitto) reconcileUser(s Session, g *proxyUser) []pluginCommand {
	r := Rights{}
	if g.isAnonymous {
		r = m.Access.Public()
	} else {
		r = m.Access.Rights(s)
		if len(g.conns) == 0 || m.hasNoAccess(s, &r) { // deleting the user also disconnects its clients
			delete(m.users, s)
			return []pluginCommand{{"command": "deleteClient", "username": g.name}, {"command": "deleteRole", "rolename": g.name}}
		}
	}
	same := r.equal(&g.rights)
	g.rights = r
	g.rightsExpiry.Store(r.End)
	if same {
		return nil
	}
	return []pluginCommand{roleCommand(g.name, &r, wildcardFilters(s), true)}
}

// refreshUser updates one user's rights in Mosquitto, so that they include a purchase that has just been made.
func (m *mosquitto) refreshUser(s Session, g *proxyUser) error {
	if g.isAnonymous {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plugin == nil || m.users[s] != g {
		return errNoAccess
	}
	_, err := m.plugin.execute(m.reconcileUser(s, g)...)
	return err
}

// wildcardFilters returns the MQTT wildcard filters with which a reader may subscribe to several devices at once. Each
// message is still authorised separately.
func wildcardFilters(s Session) []string {
	if s.Account == 0 {
		return nil
	}
	return []string{"+/" + feed.Live}
}
