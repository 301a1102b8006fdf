// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// NewFounded assembles the application for a marketplace with a genesis file. The marketplace's accounts belong to real
// users, so no load is generated. Of env, NewFounded uses only the fields Scheme, Minimum, Outstanding, Origin,
// Collector and Committee.
//
// No process has the keys of all clocks. Each replica creates its own clock with Workload.Clock; the public key is in
// the genesis.
func NewFounded(s Spec, g *market.Genesis, env Env) (*Workload, error) {
	app, err := s.application()
	if err != nil {
		return nil, err
	}
	if s.App != "market" {
		return nil, fmt.Errorf("workload %s: only the application market accepts a genesis file", s.App)
	}
	if _, err := market.New(g); err != nil {
		return nil, err
	}
	keys := make([][32]byte, len(g.Replicas))
	for i, account := range g.Replicas {
		for j := range g.Accounts {
			if g.Accounts[j].ID == account {
				keys[i] = g.Accounts[j].Key
			}
		}
	}
	tick := market.TickPeriod.Default()
	for _, p := range g.Params {
		if p.Key == market.TickPeriod {
			tick = p.Value
		}
	}
	env.Chain, env.Successors, env.N, env.F, env.Minimum = g.Chain, g.Successors, len(g.Replicas), g.F, g.Minimum
	w := &Workload{App: app, Outstanding: max(env.Outstanding, 1), Genesis: g}
	w.NewApplication = func() protocols.Application {
		state, err := market.New(g)
		if err != nil {
			panic("workloads: checked genesis: " + err.Error())
		}
		return state
	}
	w.Clock, err = w.setUpClocks(&env, env.Origin, time.Duration(tick)*time.Millisecond, keys, g.Rules)
	return w, err
}
