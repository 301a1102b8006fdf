// SPDX-License-Identifier: Apache-2.0

// Package paywall sells the responses of an HTTP service (the upstream) in exchange for signed payment promises. A
// device calls New and Server.Serve.
//
// A call passes these steps, whose order determines what a crash can cost:
//
//  1. authorize checks the caller and the route, and rejectSmuggling checks the body.
//  2. replay answers a call that the journal already has.
//  3. admit verifies the promise, and locks its payment channel until the call ends. Promises are cumulative: without
//     the lock, the promise of a later call could include the price of an earlier call that then fails.
//  4. execute records the call, and then sends it to the upstream. After a crash, the call's outcome is unknown.
//  5. finish records the outcome, and then stores the promise. A crash in between leaves this call unpaid.
//  6. Only now is the last byte of the response sent, so a complete response has always been charged.
package paywall

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Promises stores the largest promise of each channel.
type Promises interface {
	// Hold waits for exclusive use of a channel, which lasts until release is called. The callback interrupt is called if
	// the device is waiting to claim the channel's payments.
	Hold(ctx context.Context, channel market.ID, interrupt func()) (h Held, release func(), err error)
	// Charge stores a promise. The caller must have locked the promise's channel with Hold.
	Charge(market.Promise) error
}

// Held is the state of a payment channel that [Promises.Hold] returns.
type Held struct {
	Largest market.Promise
	Closing bool
}

// Config configures a Server.
type Config struct {
	// Upstream may be nil if Terms has no routes.
	Upstream *Upstream
	Terms    direct.Terms
	// Dir stores the journals.
	Dir      string
	View     *lastseen.View
	Promises Promises
	Logger   *slog.Logger
}

// Server is a device's HTTP handler.
type Server struct {
	Config
	ctx                    context.Context // used for upstream calls, which continue if the caller disconnects
	scheme                 protocols.AppScheme
	reservedMux            http.ServeMux
	journals               journals
	shutdownMu             sync.RWMutex // read-locked by each handler, and locked after the shutdown
	upstreamWarningLimiter rate.Sometimes
	journalWarningLimiter  rate.Sometimes
	// lastUnrecordedCallAt is the time of the last free call that was served without a journal entry. That happens when
	// the caller cannot be identified because the ledger is unreachable.
	lastUnrecordedCallAt atomic.Pointer[time.Time]

	freeClass, paidClass, ownerClass class
}

// New returns a server. When ctx ends, the calls in progress are abandoned without a charge.
func New(ctx context.Context, c Config) *Server {
	s := &Server{
		Config: c, ctx: ctx, scheme: auth.RealApp(),
		upstreamWarningLimiter: rate.Sometimes{Interval: time.Minute},
		journalWarningLimiter:  rate.Sometimes{Interval: time.Minute},
		journals:               journals{dir: c.Dir, completeSince: time.Now(), openByAccount: make(map[uint64]*journal)},
		freeClass:              newClass(2), paidClass: newClass(4), ownerClass: newClass(1),
	}
	s.handle("GET "+direct.TermsPath, func(*http.Request) (any, error) { return s.Terms, nil })
	s.HandleChannel(http.MethodGet, "", s.serveBalance)
	return s
}

func (s *Server) closeIdle() {
	s.journals.mu.Lock()
	defer s.journals.mu.Unlock()
	if s.journals.closeIdle(0); s.Upstream != nil {
		s.Upstream.transport.CloseIdleConnections()
	}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.shutdownMu.TryRLock() {
		panic(http.ErrAbortHandler)
	}
	defer s.shutdownMu.RUnlock()
	extendWriteDeadline(w)
	if _, pattern := s.reservedMux.Handler(r); pattern != "" {
		s.reservedMux.ServeHTTP(w, r)
		return
	}
	c := &call{Server: s, w: w, r: r, arrivedAt: time.Now()}
	if err := c.serve(); err != nil {
		c.discardBody()
		s.refuse(w, err, c.route.Price)
	}
}

func (s *Server) refuse(w http.ResponseWriter, err error, price uint64) {
	var r direct.Refusal
	if !errors.As(err, &r.Problem) {
		if !errors.Is(err, context.Canceled) {
			s.Logger.Error("cannot serve a call", "error", err)
		}
		r.Problem = httpserver.Unavailable.With("the device cannot record the call; nothing was charged")
	}
	if r.Code == direct.PaymentRequired.Code {
		r.Price, r.Terms = price, &s.Terms
	}
	extendWriteDeadline(w)
	r.Respond(w)
}

func (s *Server) handle(pattern string, handler func(*http.Request) (any, error)) {
	s.reservedMux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		reply, err := handler(r)
		if err != nil {
			s.refuse(w, err, 0)
			return
		}
		extendWriteDeadline(w)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(reply) // fails only if the caller has disconnected
	})
}

// ChannelHandler serves a caller whose key belongs to an account. The handler's result is encoded as JSON.
type ChannelHandler func(r *http.Request, channel direct.ID, caller direct.Key) (any, error)

// HandleChannel adds a route under the URL path that the device reserves for each payment channel.
func (s *Server) HandleChannel(method, suffix string, handler ChannelHandler) {
	s.handle(method+" "+direct.ChannelsPath+"{channel}"+suffix, func(r *http.Request) (any, error) {
		var id direct.ID
		if err := id.UnmarshalText([]byte(r.PathValue("channel"))); err != nil {
			return nil, httpserver.BadRequest.With("channel: %v", err)
		}
		who, err := s.identifyCaller(r)
		if err != nil {
			return nil, err
		}
		if who.Account == 0 {
			return nil, errAnonymous
		}
		return handler(r, id, who.key)
	})
}

var errAnonymous = httpserver.Forbidden.With("this request needs a TLS client certificate with an account's key")

// callerIdentity describes the account that makes a call. It is zero for a caller without a client certificate.
type callerIdentity struct {
	lastseen.Caller
	key     direct.Key
	isOwner bool
}

func (s *Server) identifyCaller(r *http.Request) (callerIdentity, error) {
	self, err := s.View.Self(r.Context())
	key, ok := direct.PeerKey(r.TLS)
	if err != nil || !ok {
		return callerIdentity{}, err
	}
	conn := connectionOf(r)
	who := callerIdentity{self.OwnerCaller, key, true}
	if key != self.OwnerKey || self.OwnerCaller.Revoked {
		who.isOwner = false
		who.Caller, err = s.View.Caller(r.Context(), key, conn.address)
	}
	if err == nil {
		conn.account.Store(who.Account)
	}
	return who, err
}

// serveBalance returns a payment channel's state. As a side effect, the device caches the channel's ledger record. A
// new channel or deposit is then already known if the ledger becomes unreachable.
func (s *Server) serveBalance(r *http.Request, id direct.ID, caller direct.Key) (any, error) {
	deposit, _ := strconv.ParseUint(r.URL.Query().Get("deposit"), 10, 64)
	channel, refusal := s.View.Channel(r.Context(), id, caller, deposit)
	if direct.Is(refusal, direct.OtherKey) { // the payer has replaced its key
		return direct.Balance{Closed: true}, nil
	}
	if channel == (lastseen.Channel{}) {
		return nil, refusal
	}
	held, release, err := s.Promises.Hold(r.Context(), market.ID(id), func() {})
	if err != nil {
		return nil, err
	}
	release()
	b := direct.Balance{Closed: held.Closing || direct.Is(refusal, direct.ChannelClosed)}
	if held.Largest.Cum > 0 {
		b.Promise = direct.FormatPromise(held.Largest)
	}
	return b, nil
}
