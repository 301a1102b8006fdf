// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/protocols"
)

// UplinkConfig configures an Uplink.
type UplinkConfig struct {
	// Hubs are the base URLs of the hub's portals. There may be none.
	Hubs []*url.URL
	// Roots, if set, replaces the system's certificate authorities.
	Roots *x509.CertPool
	// Portal is the index of this portal, and Portals is the number of portals that the site has.
	Portal, Portals int
	Logger          *slog.Logger
}

// Uplink relays between a site and the portals of its hub. It is idle until the ledger has joined a hub.
type Uplink struct {
	*Local
	hubPortals    []*hubPortal
	lookupLimiter *rate.Limiter
	logger        *slog.Logger
	startedAt     time.Time
	stop          context.CancelFunc
	relayTasks    sync.WaitGroup

	mu            sync.Mutex
	lastErrors    []error // the result of the last exchange, indexed like hubs
	lastSuccessAt time.Time
}

var errNoExchange = errors.New("no exchange has ended yet")

// StartUplink returns an uplink that runs until Close.
func StartUplink(l *Local, c UplinkConfig) *Uplink {
	ctx, stop := context.WithCancel(context.Background())
	u := &Uplink{
		Local: l, lookupLimiter: rate.NewLimiter(lookupsPerSecond, lookupsPerSecond), logger: c.Logger, stop: stop,
		startedAt: time.Now(), lastSuccessAt: time.Now(),
	}
	for _, base := range c.Hubs {
		u.hubPortals, u.lastErrors = append(u.hubPortals, newHubPortal(base, c.Roots)), append(u.lastErrors, errNoExchange)
	}
	for i := range u.hubPortals {
		u.relayTasks.Go(func() { u.run(ctx, i, relayer.New(relayer.Rank(c.Portal, c.Portals, i, len(c.Hubs)))) })
	}
	return u
}

// Close stops the relays and waits for them.
func (u *Uplink) Close() {
	u.stop()
	u.relayTasks.Wait()
}

func (u *Uplink) now() protocols.Time { return protocols.Time(time.Since(u.startedAt)) }

func (u *Uplink) run(ctx context.Context, hub int, r *relayer.Relay) {
	defer u.hubPortals[hub].client.CloseIdleConnections()
	for tick := time.Tick(relayer.PollInterval); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		var request *relayer.Request
		err := u.withSource(func(s *relayer.Source) { request = r.Poll(u.now(), s) })
		if request != nil {
			err = u.exchange(ctx, u.hubPortals[hub], r, request)
			s, untrusted := u.sourceForPeer(request.Chain)
			r.Finish(u.now(), s, errors.Join(err, untrusted))
		}
		if ctx.Err() == nil && (request != nil || err != nil) {
			u.recordResult(hub, err)
		}
	}
}

func (u *Uplink) exchange(ctx context.Context, hub *hubPortal, r *relayer.Relay, request *relayer.Request) error {
	response, err := hub.call(ctx, request)
	if err != nil {
		return err
	}
	s, err := u.sourceForPeer(request.Chain)
	if err != nil {
		return err
	}
	op, err := r.OnResponse(s, response, u.newVerifier())
	if op != nil {
		_, err = u.execute(ctx, request.Chain, op)
	}
	return err
}

// recordResult stores the result of an exchange, and logs a change of state.
func (u *Uplink) recordResult(hub int, err error) {
	u.mu.Lock()
	before := u.lastErrors[hub]
	if u.lastErrors[hub] = err; err == nil {
		u.lastSuccessAt = time.Now()
	}
	u.mu.Unlock()
	switch {
	case err == nil && before != nil:
		u.logger.Info("connected to the hub", "portal", u.hubPortals[hub].baseURL)
	case err != nil && (before == nil || errors.Is(before, errNoExchange)):
		u.logger.Warn("cannot exchange payments with the hub; retrying", "portal", u.hubPortals[hub].baseURL, "error", err)
	}
}

// Status reports the uplink as up if the last exchange with any of the hub's portals succeeded.
func (u *Uplink) Status() fedapi.Uplink {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := fedapi.Uplink{State: fedapi.UplinkUp, SilentMS: uint64(time.Since(u.lastSuccessAt).Milliseconds())}
	switch {
	case len(u.hubPortals) == 0:
		s.State, s.Problem = fedapi.UplinkUnconfigured, "this portal relays no payments, because it runs without --hub"
	case !slices.Contains(u.lastErrors, nil):
		words := strings.Fields(warn.WithoutControls(u.lastErrors[0].Error())) // a TLS error may quote untrusted text
		s.State, s.Problem = fedapi.UplinkDown, fmt.Sprintf("%.500s", strings.Join(words, " "))
	}
	return s
}
