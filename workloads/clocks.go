// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/agents"
	"github.com/edgebft/edgebft/workloads/market"
)

// setUpClocks sets w.Collector, which advances ledger time. It returns a function that creates a replica's clock agent
// from the replica's signing seed. keys holds the public keys of all clocks.
func (w *Workload) setUpClocks(env *Env, origin protocols.Time, tick time.Duration, keys [][32]byte, rules uint8) (func(replica int, seed [32]byte) Agent, error) {
	ledger := ledgerAdapter(env.currentChainID())
	if rules >= 2 {
		enableClockQuery(&ledger)
	}
	group := make(protocols.Group, env.N)
	for i := range group {
		group[i] = protocols.FirstAgent + protocols.NodeID(i)
	}
	cfg := agents.CollectorConfig{Ledger: ledger, Agents: group, Keys: keys, Period: tick}
	cfg.Quorum, cfg.Weak, cfg.Median = clockQuorums(env.F, env.Minimum)
	if env.Minimum && rules >= 2 {
		cfg.MaxSpread = time.Second
	}
	var source func() uint64
	if w.scriptTime != nil {
		source = w.scriptTime.Now
	}
	if !env.CopyGenesis { // real clocks run in other processes, so the collector must forward the virtual time to them
		cfg.Source = source
	}
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	w.Collector = func(inner protocols.Client) protocols.Client {
		own := cfg
		if env.Committee != nil {
			own.Present = newClocksGetter(env.Committee, env.Minimum)
		}
		return agents.NewCollector(own, inner)
	}
	return func(i int, seed [32]byte) Agent {
		cfg := agents.ClockConfig{Seed: seed, Scheme: env.Scheme, Ledger: ledger, Origin: origin, Collectors: env.Collector, Source: source}
		cfg.View = &clockview.View{Script: w.scriptTime}
		return Agent{
			ID: protocols.FirstAgent + protocols.NodeID(i), Beside: protocols.NodeID(i), View: cfg.View,
			New: func() protocols.Node { return agents.NewClock(cfg) },
		}
	}, nil
}

// collectorRules returns the version of the rules that the collector of a generated ledger relies on. It is 1, unless
// the genesis was amended to pause during outages like a deployed ledger.
func collectorRules(g *market.Genesis) uint8 {
	neverPauses := market.GenesisParam{Key: market.MaxTickMS, Value: 0}
	if uint64(g.Rules) < market.MaxTickMS.Since() || slices.Contains(g.Params, neverPauses) {
		return 1
	}
	return g.Rules
}

// clockQuorums returns the values of a collector's settings Quorum, Weak and Median for a cluster that tolerates f
// faults.
func clockQuorums(f int, minimum bool) (quorum, weak, median int) {
	if minimum {
		return f + 1, f + 1, 0
	}
	return 2*f + 1, f + 1, f
}

// newClocksGetter returns a getter for the clocks of the current committee. The getter caches its result, and serves a
// single collector.
func newClocksGetter(committee func() *market.Committee, minimum bool) func() *agents.Clocks {
	var known *market.Committee
	var clocks *agents.Clocks
	return func() *agents.Clocks {
		c := committee()
		if c == nil || known != nil && c.Epoch == known.Epoch {
			return clocks
		}
		known, clocks = c, new(agents.Clocks)
		clocks.Quorum, clocks.Weak, clocks.Median = clockQuorums(c.F, minimum)
		for _, s := range c.Seats {
			clocks.Replicas, clocks.Keys = append(clocks.Replicas, int(s.Replica)), append(clocks.Keys, s.Key)
			clocks.Agents = append(clocks.Agents, protocols.FirstAgent+protocols.NodeID(s.Replica))
		}
		return clocks
	}
}

// enableClockQuery lets collectors query the ledger's clock. This requires ledger rules version 2 or later.
func enableClockQuery(l *agents.Ledger) {
	l.Ask = market.NewRead([]byte{byte(market.QueryClock)})
	l.Answer = func(result []byte) (tick, now uint64, ok bool) {
		a, err := market.DecodeAnswer(result)
		var c market.Clock
		if err != nil || !a.Found || market.DecodeRecord(a.Body, &c) != nil {
			return 0, 0, false
		}
		return c.Tick, c.Wall(c.Now), true
	}
}

// ledgerAdapter adapts the marketplace's clock messages, tick transactions and result codes for the agents.
func ledgerAdapter(chain uint32) agents.Ledger {
	return agents.Ledger{
		Message: func(tick, now uint64) []byte { return market.ClockMessage(chain, tick, now) },
		Tick: func(tick uint64, reports []agents.Report) ([]byte, error) {
			list := make([]market.ClockReport, len(reports))
			for i, r := range reports {
				list[i] = market.ClockReport{Replica: uint16(r.Replica), Time: r.Time, Sig: r.Signature}
			}
			return market.NewClockTick(chain, tick, list)
		},
		Verdict: func(result []byte) agents.Verdict {
			switch market.CodeOf(result) {
			case market.OK:
				return agents.Applied
			case market.ErrClockNotAhead:
				return agents.NotAhead
			case market.ErrNonceReplay:
				return agents.Passed
			case market.ErrNonceGap:
				return agents.Early
			default:
				return agents.Short
			}
		},
	}
}
