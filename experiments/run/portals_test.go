// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

var portalProtocols = []string{"chain", "quorum", "rbft", "xpaxos"}

func portalScenario(t *testing.T, set ...string) *scenario.Scenario {
	s, err := scenario.Parse("portals", []byte(`{protocol: quorum, topology: site-2.4ghz, clients: 256, client_hosts: 16,
		workload: {app: registrations}, gateways: {mode: portal}, window: {warmup: 1s, measure: 3s}}`), set...)
	require.NoError(t, err)
	return s
}

func simulatePortals(t *testing.T, set ...string) *result.Result {
	s := portalScenario(t, set...)
	require.NoError(t, s.Resolve(Catalog()))
	out, err := Sim(t.Context(), Catalog(), s, Options{})
	require.NoError(t, err)
	r := out.Result
	require.Empty(t, r.Safety.Violations)
	require.Positive(t, r.Committed)
	require.Zero(t, r.Failed)
	require.Zero(t, r.TimedOut)
	return r
}

func TestBundlesRaiseThePortalsGoodput(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range testenv.Sample(portalProtocols, 1) {
		set := []string{"protocol=" + protocol, "workload={app: savs, options: {start: steady}}", "clients=1024"}
		bundled, single := simulatePortals(t, set...), simulatePortals(t, append(set, "gateways.mode=portal-unbundled")...)
		require.Greater(t, float64(bundled.Committed), 1.8*float64(single.Committed), protocol)
	}
}

func TestQuorumNeverAbortsBehindOneActivePortal(t *testing.T) {
	testenv.Slow(t)
	for name, set := range map[string][]string{
		"on a replica's board": {"gateways.place=replicas", "gateways.batch=1"},
		"with standbys":        {"gateways.count=3", "workload.think=2s", "window.measure=8s"},
		"with followers": {
			"gateways.count=2", "workload.think=8s", "window.measure=8s", "gossip={content: blocks, nodes: 1, leaves: 1}",
		},
	} {
		t.Run(name, func(t *testing.T) { require.Empty(t, simulatePortals(t, set...).Switches) })
	}
}

// The devices stay with the second portal after the failover, so the restarted first portal must let the second portal
// advance ledger time. The cluster must then switch back to Quorum.
func TestQuorumReturnsAfterAReplicaAndItsPortalRestart(t *testing.T) {
	r := simulatePortals(t, "gateways.count=2", "gateways.place=replicas", "workload.think=4s", "window.measure=30s",
		"faults=[{kind: crash, nodes: [0], at: 2s, for: 6s}]")
	require.Len(t, r.Switches, 2)
	require.Equal(t, "quorum", r.Switches[1].To)
}

func TestPortalIsServedAcrossAReplicasRestart(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range portalProtocols {
		t.Run(protocol, func(t *testing.T) {
			r := simulatePortals(t, "protocol="+protocol, "clients=32", "client_hosts=2", "workload.keys=32",
				"workload.think=1s", "workload.timeout=10s", "window.measure=20s",
				"faults=[{kind: crash, nodes: [0], at: 2s, for: 4s}]")
			if protocol == "quorum" || protocol == "chain" {
				require.NotEmpty(t, r.Switches)
				require.Equal(t, protocol, r.Switches[len(r.Switches)-1].To)
			}
		})
	}
}

type simulatedPortal interface {
	protocols.Bounded
	Clock() market.Clock
}

// portalTap finds the portal among the nodes of a simulation.
type portalTap struct{ simulatedPortal }

func (*portalTap) Env(_ int, e protocols.Env) protocols.Env { return e }

func (tap *portalTap) Node(_ int, n protocols.Node) protocols.Node {
	if p, ok := n.(simulatedPortal); ok {
		tap.simulatedPortal = p
	}
	return n
}

// The checker reports any queue or table of the portal or a replica that exceeds its bound.
func TestOverloadedPortalStaysBoundedAndKeepsLedgerTime(t *testing.T) {
	testenv.Slow(t)
	const rate, seconds = 14_000, 4
	for _, protocol := range testenv.Sample(portalProtocols, 1) {
		t.Run(protocol, func(t *testing.T) {
			s := portalScenario(t, "protocol="+protocol, "topology=site-wired", "clients=8192", "client_hosts=64",
				fmt.Sprintf(`workload={app: market, mix: {transfer: 1}, kind: open, rate: %d/s, options: {tick: 1s}}`, rate),
				fmt.Sprintf("window={warmup: 0s, measure: %ds}", seconds))
			require.NoError(t, s.Resolve(Catalog()))
			x, portal := newRun(s, Options{}), new(portalTap)
			x.changeHardware = func(a *assembly.Assembly) { a.Kernel.Tap = portal }
			require.NoError(t, x.build(Catalog()))
			var maxPending, ledgerMS uint64
			for at := time.Duration(0); at <= seconds*time.Second; at += 10 * time.Millisecond {
				require.NoError(t, x.Sim.Run(protocols.Time(at)))
				bounds := portal.Bounds(nil)
				maxPending = max(maxPending, bounds[len(bounds)-1].Value)
				// Generated ledgers disable pauses. With the default parameters, a longer clock step would count as a pause.
				require.LessOrEqual(t, portal.Clock().Now-ledgerMS, market.MaxTickMS.Default())
				ledgerMS = portal.Clock().Now
			}
			require.Empty(t, x.Sim.Finish())
			require.Less(t, completedOperations(x), rate*seconds/2, "the load is at least twice the capacity")
			require.EqualValues(t, batcher.MaxQueued, maxPending)
			require.GreaterOrEqual(t, ledgerMS+market.MaxTickMS.Default(), uint64(1000*seconds))
		})
	}
}

// openRequests holds the clients of the protocol that have a request in flight.
type openRequests map[protocols.NodeID]bool

func (openRequests) Finish(protocols.Time) []protocols.Violation { return nil }

func (o openRequests) Observe(_ protocols.Time, id protocols.NodeID, e *protocols.Event) {
	switch e.Kind {
	case protocols.EventInvoked:
		o[id] = true
	case protocols.EventAccepted:
		delete(o, id)
	}
}

func runUntilInFlight(t *testing.T, s *scenario.Scenario, requests int) (*run, openRequests) {
	require.NoError(t, s.Resolve(Catalog()))
	x, open := newRun(s, Options{}), make(openRequests)
	x.changeHardware = func(a *assembly.Assembly) { a.Kernel.Observers = append(a.Kernel.Observers, open) }
	require.NoError(t, x.build(Catalog()))
	for len(open) < requests {
		require.Less(t, time.Duration(x.Sim.Now()), time.Second, "%d requests are in flight", len(open))
		require.NoError(t, x.Sim.Run(x.Sim.Now().Add(time.Millisecond)))
	}
	return x, open
}

func TestIdlePortalSendsTicksThroughItsFirstSender(t *testing.T) {
	s := portalScenario(t, "gateways.delay=500ms")
	_, open := runUntilInFlight(t, s, 1)
	require.Equal(t, openRequests{s.GatewayIDs(0)[2]: true}, open)
}

// After the portal crashes, the devices resend their registrations to the standby portal. No registration may be
// rejected, as it would be if it were executed twice or its receipt were lost.
func TestStandbyAnswersForAPortalThatDiesWithAFullWindow(t *testing.T) {
	for _, protocol := range testenv.Sample(portalProtocols, 1) {
		t.Run(protocol, func(t *testing.T) {
			s := portalScenario(t, "protocol="+protocol, "topology=site-wired", "clients=1024", "gateways.count=2",
				"gateways.patience=500ms", "window={warmup: 0s, measure: 2500ms}")
			x, _ := runUntilInFlight(t, s, batcher.WindowSize)
			require.NoError(t, x.Sim.Crash(s.GatewayIDs(0)[0]))
			before := completedOperations(x)
			out, err := x.runToEnd(t.Context())
			require.NoError(t, err)
			require.Empty(t, out.Result.Safety.Violations)
			require.Zero(t, out.Result.Failed+out.Result.Rejected+out.Result.TimedOut)
			require.Greater(t, completedOperations(x), before+2*s.Clients)
		})
	}
}

func completedOperations(x *run) (count int) {
	for _, l := range x.workload.Loads {
		count += int(l.Stats().Completed)
	}
	return count
}

// The portal restarts without its copy of the ledger, after the first blocks have been pruned. A resent transaction
// must still get its original result; otherwise it counts as failed.
func TestDevicesGetTheirResultsFromARestartedPortal(t *testing.T) {
	simulatePortals(t, "protocol=chain", "options.certificates=8", "options.checkpoint=16", "workload.keys=100",
		"workload.think=2s", "window.measure=12s", "faults=[{kind: crash, nodes: [g0], at: 6s, for: 500ms}]")
}

func TestPortalDefaultsSurviveAFile(t *testing.T) {
	for set, count := range map[string]int{"seed=1": 1, "gateways.count=4": 4} {
		s := portalScenario(t, set)
		for range 2 { // unresolved, and then resolved
			text, err := s.MarshalJSON()
			require.NoError(t, err)
			s, err = scenario.Parse("copy", text)
			require.NoError(t, err)
			require.NoError(t, s.Resolve(Catalog()))
			require.Equal(t, count, s.Gateways.Count)
			require.Zero(t, s.Gateways.Delay)
			require.Equal(t, 1, s.Options.Resolved.Int(scenario.BlockOption))
		}
	}
}

func TestUnsupportedPortalsAreRefused(t *testing.T) {
	for set, cause := range map[string]string{
		"workload.app=kv":     "only the marketplace",
		"gateways.count=65":   "at most 64",
		"gateways.batch=1025": "at most 1024",
		"gateways.check=1%":   "cross-check",
		"options.block=1024":  "each batch needs one",
	} {
		require.ErrorContains(t, portalScenario(t, set).Resolve(Catalog()), cause)
	}
}

// If the head merged the portal's eight bundles, they would reach about 2,400 per second.
func TestLongChainForwardsAPortalsBundlesSeparately(t *testing.T) {
	testenv.Slow(t)
	got := simulate(t, `{protocol: chain, n: 16, topology: site-wired, portals: 1, devices: 1024, radios: 64,
workload: {app: savs, options: {start: steady}}, window: {warmup: 3s, measure: 4s}}`, Options{}).Result
	require.Empty(t, got.Switches)
	require.Greater(t, got.ThroughputTPS.Float(), 2800.0)
}

// With the default checkpoint interval, the logs of this view change occupy the channel for longer than its timeout.
func TestLargeXPaxosFailsOverOnASharedChannel(t *testing.T) {
	testenv.Slow(t)
	s, err := scenario.Parse("test", []byte(`{protocol: xpaxos, n: 31, topology: site-2.4ghz, seed: 2, clients: 20,
		workload: {app: market}, gateways: {count: 1, mode: portal}, window: {warmup: 0s, measure: 50s},
		faults: [{kind: crash, nodes: [1], at: 4s}]}`))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	out, err := Sim(t.Context(), Catalog(), s, Options{})
	require.NoError(t, err)
	require.Empty(t, out.Result.Safety.Violations)
	require.Less(t, out.Result.LongestOutageMS.Float(), 30_000.0)
}
