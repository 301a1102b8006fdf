// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// BackgroundHeader, with any value, marks a request that does not count as a visit for Options.IdleTick.
const BackgroundHeader = "Edgebft-Background"

// idleAfter is the time without visitors after which a portal is idle.
const idleAfter = time.Minute

// visitors tracks HTTP requests to detect when the portal is idle. An idle portal may send clock ticks, which advance
// ledger time, less often.
type visitors struct {
	mu           sync.Mutex
	openRequests int
	lastVisitAt  time.Time
}

func (v *visitors) addOpenRequests(n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.openRequests, v.lastVisitAt = v.openRequests+n, time.Now()
}

func (v *visitors) isIdle(now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.openRequests == 0 && now.Sub(v.lastVisitAt) > idleAfter
}

// countVisits wraps next to count its requests as visits, except for background requests, WebSockets, scrapes and the
// polls of federated sites. It calls onWake before serving a request that ends an idle period.
func (v *visitors) countVisits(next http.Handler, onWake func(context.Context)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		background := r.Header.Get(BackgroundHeader) != "" || r.URL.Path == fedapi.ExchangePath ||
			r.URL.Path == "/metrics"
		if !background && r.Header.Get("Upgrade") != "websocket" {
			idle := v.isIdle(time.Now())
			v.addOpenRequests(1)
			defer v.addOpenRequests(-1)
			if idle {
				onWake(r.Context())
			}
		}
		next.ServeHTTP(w, r)
	})
}

func (p *process) minTickPeriod() time.Duration {
	if p.IdleTick == 0 || !p.visitors.isIdle(time.Now()) {
		return 0
	}
	period, now := p.IdleTick, p.ledger.TimeAt(time.Since(time.Unix(0, p.cluster.Origin)))
	p.ledger.View(func(v *ledger.View) {
		// Limit the time between clock ticks, because the ledger would treat a longer gap as an outage.
		if v.MaxAdvance(0) != market.Forever {
			period = time.Duration(min(uint64(period.Milliseconds()), v.Param(market.IdleTickMS))) * time.Millisecond
		}
		for _, id := range v.Services {
			if s, _ := v.Service(id); servicePhaseBeginsIn(&s, v.Param(market.CommitTenths), v.Now(), now) {
				period = 0
			}
		}
	})
	return period
}

// servicePhaseBeginsIn reports whether one of a service's epochs, or its window for revealing votes, begins in the time
// interval (from, to]. If so, the service's verifiers need an immediate clock tick.
func servicePhaseBeginsIn(s *market.Service, commitTenths, from, to uint64) bool {
	epoch := uint64(s.EpochMS)
	reveal := s.Start + uint64(s.Epoch)*epoch + epoch*commitTenths/10
	return from < s.NextEdge && s.NextEdge <= to ||
		s.Mechanism == market.Voting && s.Pending > 0 && from < reveal && reveal <= to
}

// awaitTick waits up to two seconds for a clock tick that brings ledger time up to date. Clients need the current
// ledger time to compute deadlines.
func (p *process) awaitTick(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	recent := time.Since(time.Unix(0, p.cluster.Origin)) - time.Second
	for ctx.Err() == nil {
		changed, current := p.ledger.Changed(), false
		p.ledger.View(func(v *ledger.View) { current = v.Now() >= p.ledger.TimeAt(recent) })
		if current {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
