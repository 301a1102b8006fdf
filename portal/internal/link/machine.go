// SPDX-License-Identifier: Apache-2.0

package link

import (
	"log/slog"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/contract/hoststate"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// followerConfig returns the configuration of the follower that feeds the portal's ledger. The caller must still
// configure where the follower gets its blocks.
func (l *Link) followerConfig(c *Config) follow.Config {
	l.ledger.Distrust() // until the follower has checked the stored state
	return follow.Config{
		NewState: func() protocols.State { return hoststate.InMemory() },
		Ledger:   l.system.Following(), Machine: l.recoverMachine(c),
		OnError: c.Failed, ProveAge: true, OnFreshness: l.onFreshness,
	}
}

// recoverMachine returns the portal's ledger as a follow.Machine, after replaying the blocks that were logged since the
// ledger's last snapshot.
func (l *Link) recoverMachine(c *Config) (m follow.Machine) {
	x := l.system
	if m = (&ledgerMachine{ledger: c.Ledger, system: x, logger: c.Logger, beforeStateChange: l.beforeStateChange}); c.Store == nil {
		return m
	}
	verifier, err := x.Verifier()
	if err != nil {
		c.Failed(err)
		return m
	}
	trail := epoch.NewTrail(c.Cluster.Founding())
	_, _ = trail.Learn(&epoch.Links{Links: storedLinks(x)}, verifier) // the follower reports invalid links
	if m, err = c.Store.Recover(m, trail, verifier); err != nil {
		c.Logger.Warn("a part of the ledger's log is unusable; fetching these blocks again", "error", err)
	}
	return m
}

// ledgerMachine adapts the portal's ledger to the interface follow.Machine.
type ledgerMachine struct {
	ledger            *ledger.Ledger
	system            *node.System
	logger            *slog.Logger
	beforeStateChange func(*smr.Certificate) // called before the state changes
	epochRecord       *epoch.Record
	committee         *market.Committee // the committee derived from epochRecord
}

func (m *ledgerMachine) Certificate() (c smr.Certificate) {
	m.ledger.View(func(v *ledger.View) { c = v.Certificate })
	return c
}

func (m *ledgerMachine) Apply(
	_ protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) error {
	m.ledger.Committee = func(applied uint64) *market.Committee {
		if r := at(applied + 1); r != m.epochRecord {
			m.epochRecord, m.committee = r, m.system.Committee(r)
		}
		return m.committee
	}
	m.beforeStateChange(c)
	return m.ledger.Apply(c, requests)
}

func (m *ledgerMachine) Adopt(c *smr.Certificate, app protocols.Application) error {
	if c.Applied == 0 {
		m.logger.Warn("this portal's state may have been forged with retired keys; it is fetched again")
	} else {
		m.logger.Info("this portal fell behind the retained blocks and caught up by state transfer", "transactions", c.Applied)
	}
	m.beforeStateChange(c)
	return m.ledger.Adopt(c, app.(*market.State))
}

// Application returns nil, because a portal does not serve state transfers.
func (*ledgerMachine) Application() protocols.Application { return nil }
