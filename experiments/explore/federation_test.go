// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/fedcheck"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

func federationSpace(t testing.TB, strategies ...string) *Space {
	sp, err := NewSpace(simCatalog(), bugs.Correct, strategies...)
	require.NoError(t, err)
	return sp
}

// quietFederation returns a hub and one site with almost no local load. keys is added to the federation section.
func quietFederation(t *testing.T, protocol, keys string) *scenario.Scenario {
	s, err := scenario.Parse("test.yaml", fmt.Appendf(nil, `{protocol: %s, clients: 1, topology: lan-1ms, costs: none,
transport: stream, window: {warmup: 0s, measure: 20s}, checks: {liveness_bound: 90s},
workload: {kind: closed, think: 20s, keys: 1, mix: {transfer: 1}, options: {tick: 10s, users: 8}},
gateways: {mode: portal, place: own}, federation: {sites: 1, remote: 0%%, %s}}`, protocol, keys))
	require.NoError(t, err)
	return s
}

// requireSettles runs a federation in which all payments must end, and returns their counts and the reached cases.
func requireSettles(t *testing.T, sp *Space, r *Simulator, s *scenario.Scenario) (audit.Counts, map[string]bool) {
	require.NoError(t, s.Resolve(sp.catalog))
	f, err := r.newFederationRun(s, -1)
	require.NoError(t, err)
	f.runUntilSettled()
	out, _ := f.outcome()
	require.Equal(t, OK, out.Verdict, "%s: %+v", out.String(), s.Federation)
	require.True(t, f.Auditor.Complete())
	return f.Auditor.Counts(), out.reachedCases
}

func TestFederationSchedulesReplayFromJSON(t *testing.T) {
	sp := federationSpace(t)
	r := NewSimulator(sp.catalog)
	for seed := range testenv.Size[int64](2, 10) {
		drawn := sp.Draw(seed).Scenario
		first, err := sp.Run(r, drawn)
		require.NoError(t, err)
		require.Equal(t, OK, first.Verdict, first.String())
		text, err := json.Marshal(drawn)
		require.NoError(t, err)
		read, err := scenario.Parse("test.json", text)
		require.NoError(t, err)
		second, err := sp.Run(r, read)
		require.NoError(t, err)
		require.Equal(t, first, second)
	}
}

func TestFederationCampaignReachesEveryCase(t *testing.T) {
	testenv.Long(t)
	sum := runCampaign(t, simCatalog(), bugs.Correct, 300)
	require.Equal(t, sum.Ran, sum.Total().OK, "%v", sum.Findings)
	for name, schedules := range sum.Coverage.Paths {
		require.Positive(t, schedules, name)
	}
}

func TestFederationBugsAreFound(t *testing.T) {
	testenv.Campaign(t)
	strategies := []string{fedRelayersStrategy, fedRelayersStrategy, fedRelayersStrategy, fedByzantineSiteStrategy, fedMembersStrategy}
	for i, bug := range bugs.All() {
		h := Hunt{
			Catalog: simCatalog(), Mistake: &zoo.Mistake{Name: bug.Name, Of: protocols.Entry{Name: bugs.Correct}},
			Strategies: strategies[i : i+1], First: 1, Seeds: 100, Jobs: 1, Shrink: 5,
		}
		got, err := h.Run(t.Context())
		// A replica's own invariants may stop a run before the audit sees the operation, but the audit must find the bug too.
		for err == nil && got.Shows == observe.Application {
			h.First, h.Seeds = got.Seed+1, h.Seeds-got.Schedules
			got, err = h.Run(t.Context())
		}
		require.NoError(t, err)
		require.Contains(t, []string{bug.Breaks, audit.Freeze}, got.Shows, bug.Name)
		require.Contains(t, got.Replay, "--protocol "+bug.Name)

		// The attack exposes the bug, and not a defect of the code that injects it.
		sp := federationSpace(t)
		got.Scenario.Federation.Actions = nil
		out, err := sp.Run(NewSimulator(sp.catalog), got.Scenario)
		require.NoError(t, err)
		require.Equal(t, OK, out.Verdict, out.String())
	}
}

func TestFederationReplacesAllValidatorsDuringAnOutage(t *testing.T) {
	sp := federationSpace(t)
	for _, l := range sp.ledgerSpaces[:testenv.Size(1, len(sp.ledgerSpaces))] {
		s := quietFederation(t, l.Name(), `outages: [{at: 1s, for: 19s}],
actions: [{kind: pay, site: 0, for: 4s}, {kind: pay, site: 1, for: 4s}, {kind: retired-keys, site: 1, for: 35s}]`)
		s.Membership = planReplacements(l.entry, l.entry.Replicas(1), strict.Duration(2*time.Second))
		s.Federation.Hub.Membership = s.Membership
		counts, cases := requireSettles(t, sp, NewSimulator(sp.catalog), s)
		require.Positive(t, counts.Sent)
		require.Equal(t, counts.Sent, counts.Credited)
		require.True(t, cases["UPDATE: all validators replaced"] && cases["action: retired-keys"], "%s: %v", l.Name(), cases)
	}
}

func TestFederationReconnectsRestoredLedgers(t *testing.T) {
	const payments = "{kind: pay, site: 0, for: 20s}, {kind: pay, site: 1, for: 20s}"
	sp := federationSpace(t)
	for restores, want := range map[string][]string{
		"{kind: restore, site: 0, at: 2s}": {"restore: hub took packets"},
		"{kind: restore, site: 1, at: 2s}": {"restore: site took packets"},
		"{kind: restore, site: 0, at: 2s, for: 8s}, {kind: restore, site: 1, at: 3s, for: 8s}, " +
			"{kind: restore, site: 0, at: 8s, for: 8s}": {"restore: hub took packets", "restore: site took packets"},
	} {
		s := quietFederation(t, "pbft", fmt.Sprintf("actions: [%s, %s]", payments, restores))
		_, cases := requireSettles(t, sp, NewSimulator(sp.catalog), s)
		for _, name := range want {
			require.True(t, cases[name], "%s: %s", restores, name)
		}
	}
}

func TestFederationAuditsALedgerWithAByzantinePeer(t *testing.T) {
	sp := federationSpace(t)
	for kind, want := range map[string]string{
		"byzantine-hub": "forgery: by the hub, accepted", "byzantine-site": "forgery: by a site, accepted",
	} {
		s := quietFederation(t, "pbft", fmt.Sprintf("actions: [{kind: %s, site: 1}]", kind))
		_, cases := requireSettles(t, sp, NewSimulator(sp.catalog), s)
		require.True(t, cases[want], kind)
	}
}

// eventTimes records when any node of a ledger emits an event, rounded up to half a millisecond.
type eventTimes []time.Duration

func (list *eventTimes) Observe(at protocols.Time, _ protocols.NodeID, _ *protocols.Event) {
	*list = append(*list, time.Duration(at).Truncate(500*time.Microsecond)+500*time.Microsecond)
}

func (*eventTimes) Finish(protocols.Time) []protocols.Violation { return nil }

// crashAtSteps checks that a payment to an unknown key is refunded despite a crash after any of its steps. Each
// schedule crashes the portal or all replicas, of either the hub or the site. Only every n-th schedule runs, with n
// given by the parameter stride.
func crashAtSteps(t *testing.T, stride int) {
	const payment = "actions: [{kind: pay-unknown-key, site: 1, at: 1s, for: 1ms}]"
	sp, schedules := federationSpace(t), 0
	for _, l := range sp.ledgerSpaces {
		var steps [2]eventTimes
		recorder, r := NewSimulator(sp.catalog), NewSimulator(sp.catalog)
		recorder.Configure(func(c *netsim.Config) { c.Observers = append(c.Observers, &steps[c.Cluster-1]) })
		baseline, _ := requireSettles(t, sp, recorder, quietFederation(t, l.Name(), payment))
		require.Positive(t, baseline.Refunded)
		replicas := map[int]string{3: "0, 1, 2", 4: "0, 1, 2, 3"}[l.entry.Replicas(1)]
		for ledger, keys := range []string{", hub: {%s}", ", groups: [{sites: [1], %s}]"} {
			for _, at := range slices.Compact(steps[ledger]) {
				for _, victims := range []string{"g0", replicas} {
					if schedules++; schedules%stride != 0 || at >= 20*time.Second {
						continue
					}
					crash := fmt.Sprintf("faults: [{kind: crash, nodes: [%s], at: %dus, for: 300ms}]", victims, at.Microseconds())
					counts, _ := requireSettles(t, sp, r, quietFederation(t, l.Name(), payment+fmt.Sprintf(keys, crash)))
					require.Equal(t, counts.Sent, counts.Refunded, crash)
				}
			}
		}
	}
}

func TestFederationSurvivesCrashesAtSomeSteps(t *testing.T) { crashAtSteps(t, testenv.Size(101, 13)) }

func TestFederationSurvivesCrashesAtEveryStep(t *testing.T) {
	testenv.Long(t)
	crashAtSteps(t, 1)
}

func TestFederationRollsBackADelivery(t *testing.T) {
	sp := federationSpace(t, fedRollbacksStrategy)
	r := NewSimulator(sp.catalog)
	for seed := range int64(50) {
		if _, cases := requireSettles(t, sp, r, sp.Draw(seed).Scenario); cases[fedcheck.RolledBack] {
			return
		}
	}
	t.Fatal("no schedule rolled back a DELIVER")
}

func TestFederationWithoutACorrectRelayDoesNotSettle(t *testing.T) {
	const keys = "actions: [{kind: pay, site: 1, for: 3s}, {kind: withhold, site: 1, for: 1h}], hub: {portals: 2%s}"
	sp := federationSpace(t)
	r := NewSimulator(sp.catalog)
	requireSettles(t, sp, r, quietFederation(t, "chain", fmt.Sprintf(keys, "")))
	out, err := sp.Run(r, quietFederation(t, "chain", fmt.Sprintf(keys, ", faults: [{kind: crash, nodes: [g1], at: 1s}]")))
	require.NoError(t, err)
	require.Equal(t, audit.Settlement, out.Invariant, out.String())
}

func TestFederationRejectsBadSchedules(t *testing.T) {
	sp := federationSpace(t)
	for keys, message := range map[string]string{
		"actions: [{kind: repaly, site: 1}]":                  `unknown action "repaly"`,
		"actions: [{kind: replay}]":                           "replay needs a site from 1 to 1",
		"actions: [{kind: pay, site: 2}]":                     "pay needs a site from 0 to 1",
		"bug: none":                                           "unknown injected bug",
		"hub: {adversaries: [{nodes: [g0], attack: mutate}]}": "Byzantine clients",
	} {
		_, err := sp.Run(NewSimulator(sp.catalog), quietFederation(t, "chain", keys))
		require.ErrorContains(t, err, message)
	}
	require.ErrorContains(t, quietFederation(t, "chain", "actions: [{kind: pay}]").Resolve(simCatalog()), "edgebft check")
}

func BenchmarkFederationSchedule(b *testing.B) {
	sp := federationSpace(b)
	c := Campaign{Space: sp, NewRunner: func() Runner { return NewSimulator(sp.catalog) }, Seeds: b.N, Jobs: 1}
	_, err := c.Run(b.Context())
	require.NoError(b, err)
}

func TestFederationClientsThinkByDefault(t *testing.T) {
	sp := federationSpace(t)
	for keys, want := range map[string]time.Duration{
		"federation: {}":                         2 * time.Second,
		"federation: {}, workload: {think: 1ms}": time.Millisecond,
		"workload: {app: market}":                0,
	} {
		s, err := scenario.Parse("test.yaml", fmt.Appendf(nil, "{protocol: pbft, %s}", keys))
		require.NoError(t, err)
		_, err = sp.Run(fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
			require.Equal(t, want, s.Workload.Think.Std(), keys)
			return Outcome{}, nil
		}), s)
		require.NoError(t, err)
	}
}

func TestFederationHasNoTwinsSchedules(t *testing.T) {
	_, _, err := federationSpace(t).EnumerateTwins(2)
	require.ErrorContains(t, err, "federation has no Twins schedules")
}
