// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/internal/app/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Attach gives a clock the view of its replica's ledger. Call it before the replica is created from the configuration.
// A clock that is not attached trusts its collectors. Attach does nothing for other agents.
func (a Agent) Attach(replica *protocols.Config) {
	if view := a.View; view != nil {
		replica.OnStateChange = func(app protocols.Application) { publishPosition(view, app) }
	}
}

// publishPosition stores the last tick of the marketplace inside app, if it has changed.
func publishPosition(view *clockview.View, app protocols.Application) {
	switch app := app.(type) {
	case interface{ LastTick() market.LastTick }:
		t := app.LastTick()
		if old := view.Load(); old != nil && old.Tick == t.Tick && old.Reading == t.Reading && old.Paused == t.Paused {
			return
		}
		p := clockview.Position{Tick: t.Tick, Reading: t.Reading, Paused: t.Paused}
		if s, ok := app.(interface{ Param(market.Param) uint64 }); ok {
			ms := s.Param(market.TickPeriod) + min(s.Param(market.IdleTickMS), math.MaxUint32)
			p.Interval = time.Duration(ms) * time.Millisecond
		}
		view.Store(p)
	case wrapper.Wrapper:
		publishPosition(view, app.Inner())
	case interface{ Unwrap() protocols.Application }:
		publishPosition(view, app.Unwrap())
	}
}
