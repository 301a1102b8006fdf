// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Attach lets a clock agent observe the last tick in its replica's ledger. Call Attach before the replica is created
// from the configuration. A clock that is not attached trusts the tick numbers in its collectors' requests. Attach does
// nothing for other agents.
func (a Agent) Attach(replica *protocols.Config) {
	if view := a.View; view != nil {
		replica.OnStateChange = func(app protocols.Application) { publishLastTick(view, app) }
	}
}

// publishLastTick finds the marketplace in app, and stores the marketplace's last tick in view if that tick has
// changed.
func publishLastTick(view *clockview.View, app protocols.Application) {
	ledger, ok := wrapper.Find[interface{ LastTick() market.LastTick }](app)
	if !ok {
		return
	}
	t := ledger.LastTick()
	p := clockview.Position{
		Tick: t.Tick, Reading: t.Reading, Paused: t.Paused, Rewound: t.Rewound, RewindBelow: t.RewindBelow,
	}
	if old := view.Load(); old != nil {
		p.Interval = old.Interval
		if p == *old {
			return
		}
	}
	if s, ok := ledger.(interface{ Param(market.Param) uint64 }); ok {
		ms := s.Param(market.TickPeriod) + min(s.Param(market.IdleTickMS), math.MaxUint32)
		p.Interval = time.Duration(ms) * time.Millisecond
	}
	view.Store(p)
}
