// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
)

// checkSupportedKeys rejects a resolved scenario with keys that exploration would ignore. Exploration runs only the
// applications "kv" and "micro", the marketplace or a custom application, and has its own liveness check.
func checkSupportedKeys(s *scenario.Scenario) error {
	for _, a := range s.Adversaries {
		for _, n := range a.Nodes {
			if _, ok := n.Client(); !ok && a.Attack == stealth.TimedClient {
				return s.Document().Errorf("adversaries", "%s is an attack of clients; name a client instead of %s", a.Attack, n)
			}
			if _, isClient := n.Client(); isClient && a.Attack == stealth.Trickle {
				return s.Document().Errorf("adversaries", "%s is an attack of replicas; name a replica instead of %s", a.Attack, n)
			}
			if _, ok := n.Gateway(); a.Attack == portalsim.Hostile && (!ok || !s.Gateways.Options().Portals) {
				return s.Document().Errorf("adversaries", "%s is an attack of portals; name a portal instead of %s", a.Attack, n)
			}
			if _, ok := n.Gateway(); ok && hasSessions(s) != (a.Attack == sessionsim.Hostile) || !ok && a.Attack == sessionsim.Hostile {
				return s.Document().Errorf("adversaries", "%s cannot run %s: %s is the attack of gateways with the application %s",
					n, a.Attack, sessionsim.Hostile, sessionsim.AppName)
			}
			if _, ok := n.Client(); ok && hasSessions(s) {
				return s.Document().Errorf("adversaries", "the devices of %s are correct; use %s, which has Byzantine devices of its own",
					sessionsim.AppName, sessionsim.Hostile)
			}
		}
	}
	w := &s.Workload
	builtIn := !isMarket(w.App) && s.Spec().Own == nil
	fixedLoad := builtIn || hasSessions(s)
	for _, x := range []struct {
		path, message string
		bad           bool
	}{
		{"mode", "schedules are explored in mode sim only", s.Mode != scenario.Sim},
		{"placement", "exploration uses one host per replica: leave placement out", s.Placement != "spread" && s.Placement != scenario.Grouped},
		{"hosts", "exploration uses one host per replica: leave hosts out", len(s.Hosts) > 0},
		{"nic", "exploration uses the default network cards: leave nic out", s.NIC.Sched == "fair" || s.NIC.Forward == "store"},
		{"workload.app", "exploration supports only the applications kv, micro, market and city, and those that a program adds", builtIn && w.App != "kv" && w.App != "micro"},
		{"workload.kind", "exploration runs the marketplace in a closed loop: write kind: closed, and no rate or arrivals", w.Kind != "closed" && isMarket(w.App)},
		{"workload.trace", "exploration replays no trace: leave trace out", w.Trace != ""},
		{"workload.options.start", "exploration starts the marketplace without sessions: write start: cold", isMarket(w.App) && w.Options.Set["start"] == "steady"},
		{"workload.mix", "exploration uses its own mix for kv: leave mix out", fixedLoad && len(w.Mix) > 0},
		{"workload.zipf", "exploration draws keys uniformly: leave zipf out", w.Zipf != 0 && fixedLoad},
		{"workload.phases", "exploration keeps all clients of kv and micro active: leave phases out", fixedLoad && len(w.Phases) > 0},
		{"workload.options", "exploration passes no options to kv and micro: leave them out", fixedLoad && len(w.Options.Values) > 0},
		{"checks.liveness", "exploration always checks liveness: leave checks.liveness out", !s.Checks.Liveness},
		{"checks.throughput", "throughput is checked only with kv and micro, without gossip or reconfiguration", s.Checks.Throughput && (!builtIn || s.Gossip != nil || s.Membership != nil)},
		{"checks.restarts", "replicas are rebuilt only with kv and micro, without gossip or reconfiguration", s.Checks.Restarts && (isMarket(w.App) || s.Gossip != nil || s.Membership != nil)},
		{"checks.timely", "only " + strings.Join(timelyProtocols, ", ") + " state these guarantees: leave checks.timely out", s.Checks.Timely && !guaranteesTimeliness(s.Entry())},
		{"gateways", "exploration has gateways only with kv and micro, and portals with the marketplace, without checks.throughput and checks.restarts: leave gateways out", s.Gateways != nil && (!fixedLoad && !s.Gateways.Options().Portals || s.Checks.Throughput || s.Checks.Restarts)},
		{"workload.app", sessionsim.AppName + " needs transparent gateways, one outstanding request per device and no gossip: change these keys", hasSessions(s) && (s.Gateways == nil || s.Gateways.Mode != "transparent" || w.Outstanding > 1 || s.Gossip != nil)},
		{"explain", "exploration measures no latency: leave explain out", s.Explain != ""},
		{"trace", "exploration records no trace: leave trace out and use edgebft trace --check", s.Trace.Record != "none" || s.Trace.Requests},
	} {
		if x.bad {
			return s.Document().Errorf(x.path, "%s, or run the scenario with edgebft sim", x.message)
		}
	}
	return nil
}
