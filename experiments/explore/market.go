// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	ledger "github.com/edgebft/edgebft/workloads/market"
)

// Parameters of the smallest marketplace that exercises all features.
const (
	marketChainID     = 7
	marketDeviceCount = 4
)

// isMarket reports whether an application is one of the marketplaces that can be explored.
func isMarket(app string) bool { return app == "market" || app == "city" }

// drawMarket makes the marketplace the application of a schedule, with the basic transaction families (tier 1). If
// tier2 is set, the workload "city" runs the tier 2 families, such as charging and energy.
func drawMarket(s *scenario.Scenario, horizon time.Duration, tier2 bool) {
	w := &s.Workload
	w.App, w.Keys = "market", marketDeviceCount
	tick := max(10*time.Millisecond, (horizon / 16).Truncate(time.Millisecond))
	w.Options.Set = map[string]string{"tick": strict.Duration(tick).String(), "users": "8", "services": "1"}
	if tier2 { // use a retention period so short that the ledger prunes during the run
		w.App, w.Mix = "city", map[string]int{"charging": 3, "supply-chain": 1, "energy": 2, "cover": 3, "firmware": 3}
		w.Options.Set["param.t_retain_ms"] = strconv.FormatInt(6*tick.Milliseconds(), 10)
	}
}

// market holds the marketplace workload of a run and its checker.
type market struct {
	*workloads.Workload
	checker *marketmodel.Judge // extra copy of the marketplace, on which the agreed order is replayed
}

func (x *simulation) newMarket() (*market, error) {
	w, err := x.newWorkload()
	return &market{Workload: w}, err
}

// newWorkload builds the scenario's application with its own load generator.
func (x *simulation) newWorkload() (*workloads.Workload, error) {
	s := x.s
	spec := s.Spec()
	spec.Timeout = 0 // late answers still count
	x.scheme = netsim.AppSchemeOf(&x.Kernel)
	newWorkload := workloads.New
	if x.federatedLedger != nil {
		newWorkload = x.federatedLedger.NewWorkload
	}
	var amendGenesis func(*ledger.Genesis)
	if checksLedgerTime(s) {
		amendGenesis = pauseDuringOutages
	}
	return newWorkload(spec, workloads.Env{
		Scheme: x.scheme, Chain: marketChainID, N: s.N, F: s.F, Minimum: x.Entry.FaultModel != protocols.Byzantine,
		Clients: s.Spread(), Outstanding: x.Entry.Outstanding, Collector: protocols.Group{x.Collector()}, Rules: ledger.MaxRules(),
		CopyGenesis:  spec.Gateways.Portals, // the application that replays the agreed order still hashes its own state
		AmendGenesis: amendGenesis,
	})
}

// newReplayApp returns a marketplace that is compared with its model while the agreed order is replayed.
func (x *simulation) newReplayApp() protocols.Application {
	m := x.market
	var err error
	if m.checker, err = marketmodel.NewJudge(m.Genesis); err != nil {
		panic(err) // workloads.New has already validated the input
	}
	if x.federatedLedger != nil {
		return x.federatedLedger.Witness(m.checker, &x.Kernel)
	}
	return m.checker
}

// Observe implements protocols.Observer.
func (m *market) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}

// Finish implements protocols.Observer. It reports a marketplace rule that the replay of the agreed order violated.
func (m *market) Finish(at protocols.Time) []protocols.Violation {
	if err := m.checker.Err(); err != nil {
		return []protocols.Violation{{Invariant: "market", At: at, Node: protocols.Nobody, Detail: err.Error()}}
	}
	return nil
}
