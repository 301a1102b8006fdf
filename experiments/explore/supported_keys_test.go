// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// A key that exploration would ignore causes an error that names it. All other scenarios run.
func TestUnsupportedScenarioKeysAreRejected(t *testing.T) {
	testenv.Slow(t)
	c := simCatalog()
	c.Apps[0].Options = []protocols.Option{{Name: "work", Max: 100}}
	c.Apps[1].Classes = []string{"get", "put"}
	c.TopologyModel = func(name string, _ *scenario.File) (scenario.TopologyModel, error) {
		top, err := topology.Load(name)
		if err != nil {
			return scenario.TopologyModel{}, err
		}
		m := scenario.TopologyModel{Hash: top.Hash}
		for _, i := range top.Replicas {
			m.Profiles = append(m.Profiles, top.Places[i].Profile)
		}
		return m, nil
	}
	c.ProfileHash = func(name string, _ *scenario.File) (string, error) {
		p, err := profile.Load(name)
		if err != nil {
			return "", err
		}
		return p.Hash, nil
	}
	sp, err := NewSpace(c, "pbft")
	require.NoError(t, err)
	r := NewSimulator(c)
	for _, x := range []struct{ keys, refused string }{
		{"workload: {app: micro}", ""},
		{"workload: {app: kv, keys: 3}, costs: pi4", ""},
		{"topology: t7-heterogeneous, transport: tcp, n: 5, f: 1", ""}, // each place has its own hardware profile
		{"workload: {app: market, keys: 4, options: {users: 8, services: 1, tick: 20ms}}", ""},
		{"workload: {app: market, keys: 4, mix: {auction: 1}, options: {bidders: 3}}", ""},
		{"workload: {app: w1}", "workload.app: exploration supports only the applications kv, micro, market and city"},
		{"workload: {kind: open, rate: 100/s}", ""},
		{"workload: {app: market, kind: open, rate: 10/s}", "workload.kind: exploration runs the marketplace in a closed loop"},
		{"workload: {app: kv, mix: {get: 1}}", "workload.mix"},
		{"workload: {app: kv, phases: [{at: 0s, clients: 1}]}", "workload.phases"},
		{"workload: {app: kv, zipf: 0.5}", "workload.zipf"},
		{"workload: {options: {work: 3}}", "workload.options"},
		{"placement: shared", "placement: exploration uses one host per replica"},
		{"hosts: [0, 0, 1, 1]", "hosts: exploration uses one host per replica"},
		{"nic: {sched: fair}", "nic: exploration uses the default network cards"},
		{"checks: {liveness: false}", "checks.liveness"},
		{"trace: {requests: true}", "trace: exploration records no trace"},
	} {
		s, err := scenario.Parse("mine.yaml", []byte("{protocol: pbft, clients: 2, duration: 200ms, "+x.keys+"}"))
		require.NoError(t, err)
		out, err := sp.Run(r, s)
		if x.refused != "" {
			require.ErrorContains(t, err, x.refused, x.keys)
			require.ErrorContains(t, err, "edgebft sim", x.keys)
			continue
		}
		require.NoError(t, err, x.keys)
		require.Equal(t, OK, out.Verdict, "%s: %s", x.keys, out.String())
		require.Positive(t, out.Requests)
	}
}

// failingObserver is a protocol-specific observer that reports a violation at the first execution.
type failingObserver struct{ violations []protocols.Violation }

func (f *failingObserver) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventExecuted && len(f.violations) == 0 {
		f.violations = []protocols.Violation{{Invariant: "fussy", At: at, Node: node, Detail: "a replica executed a request"}}
	}
}

func (f *failingObserver) Finish(protocols.Time) []protocols.Violation { return f.violations }

func TestInvariantsOfTheProtocolAreChecked(t *testing.T) {
	e := pbft.Protocol()
	e.Name = "fussy"
	e.Observers = func(*protocols.Config, func(protocols.NodeID) bool) []protocols.Observer {
		return []protocols.Observer{new(failingObserver)}
	}
	sum := runCampaign(t, simCatalog(e), "fussy", 20)
	require.NotEmpty(t, sum.Findings)
	require.Equal(t, "fussy", sum.Findings[0].Outcome.Invariant)
}
