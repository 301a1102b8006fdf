// SPDX-License-Identifier: Apache-2.0

package explore

import "github.com/edgebft/edgebft/experiments/scenario"

// honours refuses a resolved scenario with keys that exploring would ignore: it runs a closed load of kv,
// micro or market, and judges liveness in its own way.
func honours(s *scenario.Scenario) error {
	w := &s.Workload
	for _, x := range []struct {
		path, what string
		bad        bool
	}{
		{"mode", "schedules are explored in mode sim only", s.Mode != scenario.Sim},
		{"placement", "exploring has one host per replica: leave placement out", s.Placement != "spread"},
		{"hosts", "exploring has one host per replica: leave hosts out", len(s.Hosts) > 0},
		{"nic", "exploring has the default network cards: leave nic out", s.NIC.Sched == "fair" || s.NIC.Forward == "store"},
		{"workload.app", "exploring knows the applications kv, micro, market and city", w.App != "kv" && w.App != "micro" && !isMarket(w.App)},
		{"workload.kind", "exploring offers a closed load: write kind: closed, and no rate or arrivals", w.Kind != "closed"},
		{"workload.mix", "exploring has a mix of its own for kv: leave mix out", !isMarket(w.App) && len(w.Mix) > 0},
		{"workload.zipf", "exploring draws keys evenly: leave zipf out", w.Zipf != 0 && !isMarket(w.App)},
		{"workload.phases", "exploring has all clients of kv and micro at work: leave phases out", !isMarket(w.App) && len(w.Phases) > 0},
		{"workload.options", "exploring gives kv and micro no options: leave them out", !isMarket(w.App) && len(w.Options.Values) > 0},
		{"checks.liveness", "exploring always judges liveness: leave checks.liveness out", !s.Checks.Liveness},
		{"checks.throughput", "throughput is checked with kv and micro, without gossip and changes of members", s.Checks.Throughput && (isMarket(w.App) || s.Gossip != nil || s.Membership != nil)},
		{"trace", "exploring records no trace: leave trace out", s.Trace.Record != "none" || s.Trace.Requests},
	} {
		if x.bad {
			return s.Document().Errorf(x.path, "%s, or run the scenario with edgebft sim", x.what)
		}
	}
	return nil
}
