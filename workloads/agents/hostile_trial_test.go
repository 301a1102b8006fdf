// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	trialChain = 7
	maxSkew    = 100 * time.Millisecond // between two validators' clocks
)

// trial runs the clocks, one correct collector and hostile portals on a marketplace. A queue replaces the protocol.
type trial struct {
	*net
	genesis *market.Genesis
	ledger  *market.State
	clocks  []*host
	// ledgerViews holds each validator's view of the ledger, followed by the correct portal's view. Each view lags by its
	// entry in viewLags.
	ledgerViews []*clockview.View
	viewLags    []time.Duration
	// takeoverTimeout is how long the correct collector waits for the ticks of other collectors.
	takeoverTimeout time.Duration

	inOutage bool
	backlog  []func()

	savedReports map[uint64][]market.ClockReport // reports that the hostile portals have collected, by tick
	frontRunners []*hostilePortal
}

func (x *trial) randomDuration(d time.Duration) time.Duration {
	return 1 + time.Duration(x.rand.Int64N(int64(d)))
}

func (x *trial) runAfter(d time.Duration, f func()) {
	x.net.schedule(d, protocols.Nobody, 0, func(protocols.Node) { f() })
}

func newTrial(t *testing.T, seed uint64, rules uint8, views bool) *trial {
	x := &trial{net: newNet(t, seed), savedReports: make(map[uint64][]market.ClockReport)}
	f := pick(x.rand, 1, 1, 2)
	g := &market.Genesis{Chain: trialChain, Rules: rules, F: f, Minimum: x.rand.IntN(3) == 0}
	g.Params = []market.GenesisParam{{Key: market.IdleTickMS, Value: pick[uint64](x.rand, 0, 0, 0, 3000)}}
	cfg := CollectorConfig{Ledger: marketLedger(), Quorum: 2*f + 1, Weak: f + 1, Median: f, Period: time.Second}
	if g.Minimum {
		cfg.Quorum, cfg.Median, cfg.MaxSpread = f+1, 0, time.Second
	}
	portals := protocols.Group{collectorID}
	for i := range pick[protocols.NodeID](x.rand, 1, 1, 1, 2, 3, 8) {
		portals = append(portals, collectorID+1+i)
		h := x.add(collectorID+1+i, 0, func() protocols.Node { return &hostilePortal{trial: x} })
		x.runAfter(x.randomDuration(pick(x.rand, time.Second, time.Minute)), func() { h.start(protocols.Fresh) })
	}
	for i := range cfg.Quorum + f {
		g.Replicas = append(g.Replicas, uint64(i+1))
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(i + 1), Key: seedOf(i)})
		cfg.Agents, cfg.Keys = append(cfg.Agents, protocols.FirstAgent+protocols.NodeID(i)), append(cfg.Keys, seedOf(i))
		clock := ClockConfig{Seed: seedOf(i), Scheme: scheme{}, Ledger: cfg.Ledger, Collectors: portals}
		if views {
			clock.View = x.addLedgerView()
		}
		x.clocks = append(x.clocks, x.add(cfg.Agents[i], x.randomDuration(maxSkew),
			func() protocols.Node { return NewClock(clock) }))
		x.clocks[i].start(protocols.Fresh)
	}
	var err error
	x.genesis = g
	x.ledger, err = market.New(g)
	require.NoError(t, err)
	x.add(collectorID, 0, func() protocols.Node { return x.newCollector(cfg) }).start(protocols.Fresh)
	return x
}

func (x *trial) addLedgerView() *clockview.View {
	v := new(clockview.View)
	v.Store(clockview.Position{})
	x.ledgerViews, x.viewLags = append(x.ledgerViews, v), append(x.viewLags,
		x.randomDuration(pick(x.rand, 1, 100*time.Millisecond)))
	return v
}

// newCollector returns a collector of a random kind: always active, in reserve, or the standby of an idle or a busy
// portal.
func (x *trial) newCollector(cfg CollectorConfig) *Collector {
	c := NewCollector(cfg, &trialClient{trial: x})
	x.takeoverTimeout = 3 * time.Second
	switch kind := x.rand.IntN(6); kind {
	case 0:
	case 1, 2:
		c.Reserve(5*time.Second, 0, nil)
		// The timeout of 5 s, plus one poll of the clocks before it and one after it.
		x.takeoverTimeout = 7250 * time.Millisecond
	default:
		ledger, submitted := x.addLedgerView(), uint64(0)
		c.Standby(x.rand.IntN(2), func() clockview.Observation {
			if kind == 3 {
				submitted++
			}
			p := ledger.Load()
			return clockview.Observation{Tick: p.Tick, Now: p.Reading, Paused: p.Paused, Submitted: submitted}
		})
	}
	return c
}

// order executes an operation now, or when the outage ends.
func (x *trial) order(op []byte, onResult func([]byte)) {
	if x.inOutage {
		x.backlog = append(x.backlog, func() { x.order(op, onResult) })
		return
	}
	before := x.ledger.LastTick()
	onResult(x.ledger.Apply(op, auth{}.VerifyApp))
	x.ledger.Release(x.ledger.Version())
	if t := x.ledger.LastTick(); t != before {
		delete(x.savedReports, t.Tick)
		for i, v := range x.ledgerViews {
			x.runAfter(x.viewLags[i], func() { v.Store(clockview.Position{Tick: t.Tick, Reading: t.Reading, Paused: t.Paused}) })
		}
	}
}

// trialClient is the correct portal's client of the protocol.
type trialClient struct {
	protocols.Client
	*trial
	env protocols.Env
}

func (c *trialClient) Start(env protocols.Env, _ protocols.Boot) { c.env = env }

func (c *trialClient) Invoke(id uint64, op []byte) {
	c.runAfter(c.randomDuration(30*time.Millisecond), func() {
		waiting := c.frontRunners
		c.frontRunners = nil
		for _, p := range waiting {
			p.Timeout(protocols.Timer{})
		}
		c.order(op, func(result []byte) {
			c.runAfter(c.randomDuration(30*time.Millisecond),
				func() { c.env.Complete(protocols.Completion{ID: id, Result: result}) })
		})
	})
}

// marketLedger adapts the marketplace for the agents. It leaves Ledger.Ask unset, so the collector must use the slower
// tickSearch.
func marketLedger() Ledger {
	verdicts := map[market.Code]Verdict{
		market.OK: Applied, market.ErrClockNotAhead: NotAhead, market.ErrNonceReplay: Passed, market.ErrNonceGap: Early,
	}
	return Ledger{
		Message: func(tick, now uint64) []byte { return market.ClockMessage(trialChain, tick, now) },
		Tick: func(tick uint64, reports []Report) ([]byte, error) {
			var list []market.ClockReport
			for _, r := range reports {
				list = append(list, market.ClockReport{Replica: uint16(r.Replica), Time: r.Time, Sig: r.Signature})
			}
			return market.NewClockTick(trialChain, tick, list)
		},
		Verdict: func(result []byte) Verdict {
			if v, ok := verdicts[market.CodeOf(result)]; ok {
				return v
			}
			return Short
		},
	}
}
