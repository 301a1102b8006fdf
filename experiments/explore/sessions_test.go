// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

func TestDefaultMixDrawsSignedSessions(t *testing.T) {
	for _, protocol := range timelyProtocols {
		sp, err := NewSpace(simCatalog(), protocol)
		require.NoError(t, err)
		require.True(t, hasSessions(sp.Draw(33).Scenario), protocol)
	}
}

func TestSignedSessionsHoldInRandomSchedules(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, protocol := range testenv.Sample([]string{"quorum", "chain", "rbft", "xpaxos", "pbft"}, 1) {
		sum := runCampaign(t, simCatalog(), protocol, testenv.Size(8, 40), sessionsStrategy)
		for _, f := range sum.Findings {
			t.Errorf("%s, seed %d: %s", protocol, f.Seed, f.Outcome.String())
		}
		for path := pathSession; path <= pathSessionWithStateTransfer; path++ {
			if path != pathSessionWithRollback || protocol == "quorum" || protocol == "chain" {
				require.Positive(t, sum.Coverage.Paths[rarePathNames[path]], "%s, %s", protocol, rarePathNames[path])
			}
		}
	}
}

// brokenStore passes each operation to a function that breaks a rule of sessions.
type brokenStore struct {
	protocols.Application
	apply func(app protocols.Application, op []byte, verify protocols.Verify) []byte
}

func (b brokenStore) Apply(op []byte, verify protocols.Verify) []byte {
	return b.apply(b.Application, op, verify)
}

// replacingStatus returns a broken rule that answers a single request with the status "to" instead of "from".
func replacingStatus(from, to device.Status) func(protocols.Application, []byte, protocols.Verify) []byte {
	return func(app protocols.Application, op []byte, verify protocols.Verify) []byte {
		result := app.Apply(op, verify)
		if reply := device.DecodeReply(result); device.IsRequest(op) && reply.Status == from {
			return device.Reply{Status: to, Sequence: reply.Sequence}.Encode()
		}
		return result
	}
}

// All replicas break the rule alike, so only the model of sessions can notice it.
func TestBrokenSessionRulesAreFound(t *testing.T) {
	trusting := func(domain string) func(protocols.Application, []byte, protocols.Verify) []byte {
		return func(app protocols.Application, op []byte, verify protocols.Verify) []byte {
			return app.Apply(op, func(c protocols.SigCheck) bool { return bytes.HasPrefix(c.Message, []byte(domain)) || verify(c) })
		}
	}
	for _, tt := range []struct {
		name, invariant string
		apply           func(protocols.Application, []byte, protocols.Verify) []byte
	}{
		{"requests need no signature", sessionsim.Authorisation, trusting("edgebft device request")},
		{"approvals need no signature", sessionsim.Authorisation, trusting("edgebft device change")},
		{"a retry loses its result", sessionsim.StoredResult, replacingStatus(device.Replayed, device.ResultDropped)},
		{"the next request is refused", sessionsim.Session, replacingStatus(device.Executed, device.SequenceGap)},
		{"a retry executes", sessionsim.AtMostOnce, func(app protocols.Application, op []byte, verify protocols.Verify) []byte {
			if r := device.DecodeRequest(op); r != nil && verify(r.Check()) {
				status := device.DecodeReply(app.Apply(op, verify)).Status
				require.NoError(t, app.Rollback(app.Version()-1))
				if status == device.Replayed {
					r.Sequence++
					return app.Apply(r.Encode(), func(protocols.SigCheck) bool { return true })
				}
			}
			return app.Apply(op, verify)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sp, err := NewSpace(simCatalog(), "pbft", sessionsStrategy)
			require.NoError(t, err)
			app := sp.catalog.Apps[len(sp.catalog.Apps)-1].Own
			newStore := app.NewApplication
			app.NewApplication = func(s *workloads.Spec, env *workloads.Env, o protocols.Options) protocols.Application {
				return brokenStore{newStore(s, env, o), tt.apply}
			}
			var out Outcome
			for seed, r := int64(1), NewSimulator(sp.catalog); seed <= 100 && out.Verdict == OK; seed++ {
				out, err = sp.Run(r, sp.Draw(seed).Scenario)
				require.NoError(t, err)
			}
			require.Equal(t, Violation, out.Verdict)
			require.Equal(t, tt.invariant, out.Invariant, out.String())
		})
	}
}

func TestSessionScenarios(t *testing.T) {
	const hostile = "adversaries=[{nodes: [g0], attack: hostile-gateway, options: {until: 1m}}]"
	for _, tt := range []struct {
		name     string
		set      []string
		verdict  Verdict
		rejected string
	}{
		{name: "a hostile gateway", set: []string{hostile}},
		{name: "no gateway answers", set: []string{"faults=[{kind: crash, at: 100ms, nodes: [g0]}]"}, verdict: NoProgress},
		{name: "portals", set: []string{"gateways.mode=portal"}, rejected: "gateways"},
		{name: "another application", set: []string{hostile, "workload.app=kv"}, rejected: "g0 cannot run hostile-gateway"},
		{name: "another attack", set: []string{"adversaries=[{nodes: [g0], attack: replay}]"}, rejected: "g0 cannot run replay"},
		{name: "a Byzantine device", set: []string{"adversaries=[{nodes: [c1], attack: replay}]"}, rejected: "use hostile-gateway"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sp, err := NewSpace(simCatalog(), "pbft")
			require.NoError(t, err)
			s, err := scenario.Parse("test.yaml", []byte(`{protocol: pbft, clients: 2, costs: none, gateways: {count: 1},
workload: {app: signed-sessions, think: 20ms}, window: {warmup: 0s, measure: 1s}, checks: {liveness_bound: 10s}}`), tt.set...)
			require.NoError(t, err)
			out, err := sp.Run(NewSimulator(sp.catalog), s)
			if tt.rejected != "" {
				require.ErrorContains(t, err, tt.rejected)
				return
			}
			require.NoError(t, err)
			require.Equal(t, tt.verdict, out.Verdict, out.String())
			require.Positive(t, out.Answered)
		})
	}
}
