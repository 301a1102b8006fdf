// SPDX-License-Identifier: Apache-2.0

package link

import (
	"log/slog"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/hoststate"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// following returns the configuration of the follower that feeds the portal's ledger, without its source.
func following(c *Config, x *node.System) follow.Config {
	return follow.Config{
		NewState: func() protocols.State { return hoststate.InMemory() },
		Ledger:   x.Following(), Machine: &machine{ledger: c.Ledger, system: x, logger: c.Logger}, OnError: c.Failed,
	}
}

// machine is the portal's ledger as a follow.Machine.
type machine struct {
	ledger    *ledger.Ledger
	system    *node.System
	logger    *slog.Logger
	record    *epoch.Record
	committee *market.Committee // of record
}

func (m *machine) Certificate() (c smr.Certificate) {
	m.ledger.View(func(v *ledger.View) { c = v.Certificate })
	return c
}

func (m *machine) Apply(
	_ protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) error {
	m.ledger.Committee = func(applied uint64) *market.Committee {
		if r := at(applied + 1); r != m.record {
			m.record, m.committee = r, m.system.Committee(r)
		}
		return m.committee
	}
	return m.ledger.Apply(c, requests)
}

func (m *machine) Adopt(c *smr.Certificate, app protocols.Application) error {
	if c.Applied == 0 {
		m.logger.Warn("this portal's state may have been forged with retired keys; it is fetched again")
	} else {
		m.logger.Info("this portal fell behind the retained blocks and caught up by state transfer", "transactions", c.Applied)
	}
	return m.ledger.Adopt(c, app.(*market.State))
}

// Application returns nil, because a portal serves no states.
func (*machine) Application() protocols.Application { return nil }
