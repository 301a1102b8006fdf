// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Reconfigurations violate no invariant in random schedules with Byzantine replicas, crashes and partitions.
func TestMembersChangeInRandomSchedules(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for protocol, schedules := range map[string]int{
		"quorum": 400, "chain": 400, "rbft": 400, "xpaxos": 400, "pbft": 400, "etcd-raft": 400, "aliph": 400, "azyzzyva": 400,
		"zlight": 20, "r-aliph": 20, "aardvark": 20, "hotstuff": 20, "jolteon": 20, "kauri": 20, "tendermint": 20,
		"bullshark": 20, "spinning": 20, "prime": 20, "simplex": 20, "minimmit": 20,
	} {
		if !testenv.IsLong() {
			schedules = testenv.Size(4, min(schedules, 60))
		}
		sum := runCampaign(t, simCatalog(), protocol, schedules, "members")
		for _, f := range sum.Findings {
			t.Errorf("%s, seed %d (%s): %s", protocol, f.Seed, f.Strategy, f.Outcome.String())
		}
		require.Equal(t, schedules, sum.Total().OK)
		if testenv.All() {
			require.Greater(t, sum.Changes, schedules/2, "changes take effect")
		}
	}
}

// A reconfiguration completes, and the cluster makes progress, even if faults occur at the worst moments.
func TestReconfigurationUnderConcurrentFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	t.Run("pbft", func(t *testing.T) {
		runReconfigurationCases(t, 13, "options.view_change_timeout=20ms", "protocol=pbft")
	})
	t.Run("rbft", func(t *testing.T) {
		runReconfigurationCases(t, 2, "options.new_view_timeout=20ms", "protocol=rbft", "workload.outstanding=4", "workload.think=12ms")
	})
}

// runReconfigurationCases runs the cases for one protocol. shortTimeout is an override that causes early view changes,
// and sample is the number of cases that run outside make test-all.
func runReconfigurationCases(t *testing.T, sample int, shortTimeout string, protocol ...string) {
	const members = "{changes: [{at: 20ms, join: [4], leave: [0]}]}"
	const long = "window.measure=16s"
	cases := []struct{ name, membership, faults, more string }{
		{"the leader leaves", members, "[]", ""},
		{"the leader crashes right after the change", "{changes: [{at: 20ms, join: [4], leave: [3]}]}", "[{kind: crash, at: 21500us, for: 300ms, nodes: [0]}]", ""},
		{"the next leader crashes right after the change", members, "[{kind: crash, at: 21500us, for: 300ms, nodes: [1]}]", ""},
		{"the view changes at the same time", members, "[{kind: isolate, at: 19ms, for: 200ms, nodes: [0]}]", shortTimeout},
		{"f replicas are isolated during the handover", members, "[{kind: isolate, at: 20500us, for: 300ms, nodes: [2]}]", ""},
		{"the new member is cut off during the handover", members, "[{kind: isolate, at: 21200us, for: 300ms, nodes: [4]}]", ""},
		{"a former member restarts from its log much later", members, "[{kind: crash, at: 20500us, for: 30s, nodes: [0]}]", ""},
		{"a disk is lost between the change and the first checkpoint", members, "[{kind: crash, at: 25ms, for: 20ms, nodes: [1], disk: wipe}]", ""},
		{"all crash during the handover", members, "[{kind: crash, at: 21300us, for: 50ms, nodes: [0, 1, 2, 3, 4]}]", ""},
		{"members leave as fast as they may", "{changes: [{at: 20ms, join: [4], leave: [0]}, {at: 20ms, join: [5], leave: [1]}, {at: 20ms, join: [6], leave: [2]}, {at: 20ms, join: [7], leave: [3]}]}", "[]", ""},
		{"two members lost their disks long ago, and have restarted since", "{changes: [{at: 14s, join: [4], leave: [0]}]}", "[{kind: crash, at: 10ms, for: 10ms, nodes: [1], disk: wipe}, {kind: crash, at: 5s, for: 5ms, nodes: [1]}, {kind: crash, at: 6s, for: 10ms, nodes: [2], disk: wipe}, {kind: crash, at: 12s, for: 5ms, nodes: [2]}]", long},
		{"a member is down during two replacements", "{changes: [{at: 20ms, join: [4], leave: [2]}, {at: 20ms, join: [5], leave: [3]}]}", "[{kind: crash, at: 10ms, for: 12s, nodes: [1]}]", long},
		{"f rises to 2 and returns to 1", "{changes: [{at: 10ms, join: [4, 5, 6], f: 2}, {at: 20ms, leave: [0, 1], f: 1}, {at: 30ms, leave: [2], f: 1}]}", "[]", ""},
	}
	for _, tc := range testenv.Sample(cases, sample) {
		t.Run(tc.name, func(t *testing.T) {
			if tc.more == long {
				testenv.Campaign(t)
			}
			c := simCatalog()
			set := []string{"f=1", "clients=3", "topology=lan", "costs=none", "workload.app=kv", "workload.keys=4", "workload.think=3ms", "window.warmup=0s", "window.measure=100ms", "membership=" + tc.membership, "faults=" + tc.faults}
			if set = append(set, protocol...); tc.more != "" {
				// Make the load last longer than the view change.
				set = append(set, "window.measure=400ms", tc.more)
			}
			s, err := scenario.Parse("test", []byte("{}"), set...)
			require.NoError(t, err)
			sp, err := NewSpace(c, Selection(s))
			require.NoError(t, err)
			want := len(s.Membership.Changes)
			out, err := sp.Run(NewSimulator(c), s)
			require.NoError(t, err)
			require.Equal(t, OK, out.Verdict, out.String())
			require.Equal(t, want, out.Changes)
			require.Greater(t, out.Answered, 10)
		})
	}
}

// The load of these schedules often ends before their reconfigurations do.
func TestPassedScheduleHasCompletedItsReconfigurations(t *testing.T) {
	c := simCatalog()
	sp, err := NewSpace(c, "chain", "members")
	require.NoError(t, err)
	for seed := range int64(testenv.Size(5, 20)) {
		s := sp.Draw(900000001 + seed).Scenario
		out, err := sp.Run(NewSimulator(c), s)
		require.NoError(t, err)
		require.Equal(t, OK, out.Verdict, "%s: %s", s.Name, &out)
		require.Len(t, s.Membership.Changes, out.Changes, s.Name)
	}
}

func TestHangingReconfigurationIsReported(t *testing.T) {
	const operator = protocols.FirstClient + 2 // after the only client and the collector
	for _, tt := range []struct {
		name, detail string
		unreachable  protocols.NodeID
		from         time.Duration
	}{
		{"control", "", protocols.Nobody, 0},
		{"first change", "reconfiguration 1 of 2 did not finish within 5s", operator, 0},
		{"change after the load", "reconfiguration 2 of 2 did not finish within 5s", operator, 50 * time.Millisecond},
		{"new member", "replica 5 did not become a member within 5s", 5, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := simCatalog()
			sp, err := NewSpace(c, "pbft")
			require.NoError(t, err)
			s, err := scenario.Parse("test.yaml", []byte(`{protocol: pbft, clients: 1, costs: none, workload: {think: 10ms},
window: {warmup: 0s, measure: 100ms}, checks: {liveness_bound: 5s},
membership: {changes: [{at: 1ms, join: [4]}, {at: 99ms, join: [5]}]}}`))
			require.NoError(t, err)
			r := NewSimulator(c)
			r.Configure(func(k *netsim.Config) {
				if tt.unreachable != protocols.Nobody { // the checker does not know of this fault
					k.Faults = append(k.Faults, netsim.Fault{
						Kind: netsim.FaultPartition, At: protocols.Time(tt.from), Nodes: []protocols.NodeID{tt.unreachable},
					})
				}
			})
			out, err := sp.Run(r, s)
			require.NoError(t, err)
			if tt.detail == "" {
				require.Equal(t, OK, out.Verdict, out.String())
				return
			}
			require.Equal(t, NoProgress, out.Verdict, out.String())
			require.Equal(t, invariantReconfiguration, out.Invariant)
			require.Contains(t, out.Detail, tt.detail)
		})
	}
}
