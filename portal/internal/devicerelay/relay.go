// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/edgebft/edgebft/portal/internal/quota"
	"github.com/edgebft/edgebft/workloads/market"
)

// Relay is the portal's end of all device connections. The zero value is ready to use.
type Relay struct {
	mu                sync.Mutex
	sellers           map[uint64]*Seller // by payee
	traffic           map[market.ID]*Traffic
	tunnelEndsByToken sync.Map // the device's end of each tunnel that the device has not joined yet
}

// Seller is a connected device.
type Seller struct {
	Offer
	key            market.Key
	conn           *conn
	done           <-chan struct{}
	loginConfirmed chan struct{} // closed once the reply to the login is sent; no request may precede that reply
	tunnelCount    atomic.Int32
	pendingTunnels *quota.Table[string] // by the payer's address

	mu             sync.Mutex
	lastRequestID  uint64
	pendingReplies map[uint64]chan *Reply
}

// Serve upgrades a device's request to a WebSocket, verifies that the peer has the device's key, and relays requests to
// the device until it disconnects. The new connection replaces any earlier connection of the device, which may linger
// after a power cut.
func (r *Relay) Serve(w http.ResponseWriter, request *http.Request, device market.ID, key market.Key, payee uint64) {
	ws, err := new(websocket.Upgrader).Upgrade(w, request, nil)
	if err != nil {
		return // Upgrade has responded
	}
	ctx, cancel := context.WithCancel(request.Context())
	defer cancel()
	c, challenge := newConn(ctx, ws), rand.Text()
	c.send(challenge)
	var l login
	if c.ReadJSON(&l) != nil || l.Price == 0 && !l.Calls ||
		!ed25519.Verify(key[:], loginMessage(challenge, l.Price), l.Signature) {
		c.send(Reply{Refusal: Refuse(http.StatusForbidden, "an offer needs a price and the device's signature")})
		return
	}
	c.keepAlive(ctx)
	s := &Seller{
		Offer: Offer{device, payee, l.Price, l.Calls}, key: key, conn: c, done: ctx.Done(),
		pendingReplies: make(map[uint64]chan *Reply), loginConfirmed: make(chan struct{}),
		pendingTunnels: quota.New[string](maxPendingTunnelsPerAddress),
	}
	if old := r.add(s); old != nil {
		_ = old.conn.Close()
	}
	defer r.remove(s)
	c.send(Reply{})
	close(s.loginConfirmed)
	for {
		var reply Reply
		if c.ReadJSON(&reply) != nil {
			return
		}
		if waiter := s.takePendingReply(reply.ID); waiter != nil {
			waiter <- &reply
		}
	}
}

func (r *Relay) add(s *Seller) (old *Seller) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sellers == nil {
		r.sellers = make(map[uint64]*Seller)
	}
	old, r.sellers[s.Payee] = r.sellers[s.Payee], s
	return old
}

func (r *Relay) remove(s *Seller) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sellers[s.Payee] == s {
		delete(r.sellers, s.Payee)
	}
}

// Seller returns the connected device whose own account is payee, or nil.
func (r *Relay) Seller(payee uint64) *Seller {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sellers[payee]
}

// Authorize reports whether the seller logged in with the device's current key, and disconnects it otherwise.
func (s *Seller) Authorize(current market.Key) bool {
	if s.key != current {
		_ = s.conn.Close()
	}
	return s.key == current
}

// Offers returns the offers of the connected devices, sorted by account.
func (r *Relay) Offers() (list []Offer) {
	r.mu.Lock()
	for _, s := range r.sellers {
		list = append(list, s.Offer)
	}
	r.mu.Unlock()
	slices.SortFunc(list, func(a, b Offer) int { return cmp.Compare(a.Payee, b.Payee) })
	return list
}

// Call sends a request to the device and waits for the reply.
func (s *Seller) Call(ctx context.Context, q *Request) *Reply {
	waiter := make(chan *Reply, 1)
	s.mu.Lock()
	s.lastRequestID++
	q.ID, s.pendingReplies[s.lastRequestID] = s.lastRequestID, waiter
	full := len(s.pendingReplies) > maxPendingRequests
	s.mu.Unlock()
	defer s.takePendingReply(q.ID)
	if full {
		return &Reply{Refusal: Refuse(http.StatusTooManyRequests, "the device is busy; resend the same promise")}
	}
	<-s.loginConfirmed
	s.conn.send(q)
	select {
	case reply := <-waiter:
		return reply
	case <-s.done:
	case <-ctx.Done():
	case <-time.After(peerTimeout):
	}
	return &Reply{Refusal: Refuse(http.StatusServiceUnavailable, "the device did not reply; resend the same promise")}
}

func (s *Seller) takePendingReply(id uint64) chan *Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiter := s.pendingReplies[id]
	delete(s.pendingReplies, id)
	return waiter
}
