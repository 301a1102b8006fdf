// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

var followedProtocols = []string{"pbft", "rbft", "quorum", "chain", "xpaxos"}

// newRunWithFollowers builds a run of 20 s with the relays m0 and m1, the leaves m2 to m5 and a block for each request.
func newRunWithFollowers(t *testing.T, protocol, think, more string, overrides ...string) *simulation {
	sp, err := NewSpace(simCatalog(), protocol)
	require.NoError(t, err)
	s, err := scenario.Parse("followers.yaml", fmt.Appendf(nil, `
protocol: %s
options: {block: 1}
costs: none
clients: 1
workload: {app: kv, kind: closed, keys: 4, think: %s, timeout: 1h}
window: {warmup: 0s, measure: 20s, cooldown: 0s}
checks: {liveness_bound: 60s}
gossip: {content: blocks, nodes: 2, leaves: 4, round: 500ms}
%s`, protocol, think, more), overrides...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(sp.catalog))
	x := &simulation{s: s, progress: newProgressTracker(s)}
	require.NoError(t, x.build(NewSimulator(sp.catalog)))
	return x
}

func requireFollowing(t *testing.T, x *simulation) {
	t.Helper()
	out, err := x.run()
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
	require.Less(t, out.Virtual, maxFollowerCatchUpTime, "the followers needed no further load")
}

// Followers catch up by state transfer if the blocks that they missed are gone. The validators restart too, so that
// their source agents lose those blocks. The ledger is idle when the followers return.
func TestAllFollowersReturnAfterTheirBlocksArePruned(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range followedProtocols {
		t.Run(protocol, func(t *testing.T) {
			replicas := "0, 1, 2"
			if protocol != "xpaxos" {
				replicas += ", 3"
			}
			x := newRunWithFollowers(t, protocol, "10ms", `
faults:
- {kind: crash, at: 1s, for: 19s, nodes: [m0, m2, m3]}
- {kind: crash, at: 1s, for: 19s, nodes: [m1, m4, m5], disk: wipe}
- {kind: crash, at: 14s, for: 100ms, nodes: [`+replicas+`]}`)
			requireFollowing(t, x)
			require.Len(t, x.liveFollowers(), 6)
			for _, id := range x.liveFollowers() {
				s := x.statusOf(id)
				require.Greater(t, s.Applied, uint64(1000))
				require.NotZero(t, s.Transfers)
				require.Empty(t, s.Suspects)
			}
		})
	}
}

func TestFollowersSleepUntilAllValidatorsAreReplaced(t *testing.T) {
	for _, protocol := range followedProtocols {
		t.Run(protocol, func(t *testing.T) {
			entry, err := simCatalog().Registry.Lookup(protocol)
			require.NoError(t, err)
			n, changes := entry.Replicas(1), ""
			for i := range n {
				changes += fmt.Sprintf("{at: %ds, join: [%d]}, {at: %ds, leave: [%d]}, ", 2+2*i, n+i, 3+2*i, i)
			}
			x := newRunWithFollowers(t, protocol, "200ms", `
membership: {changes: [`+changes+`]}
adversaries: [{nodes: [m0], attack: forge-link, options: {after: 2s}}]
faults:
- {kind: crash, at: 1s, for: 18s, nodes: [m1]}
- {kind: crash, at: 1s, for: 12s, nodes: [m2, m3, m4, m5]}`)
			requireFollowing(t, x)
			for i := range protocols.NodeID(4) {
				s := x.statusOf(scenario.FirstMember + 2 + i)
				require.EqualValues(t, 2*n, s.Epoch)
				require.Equal(t, []protocols.NodeID{scenario.FirstMember}, s.Suspects)
			}
		})
	}
}

// Followers can get a state transfer even if no certificate has a checkpoint digest yet. They need the transfer because
// the first blocks are gone: the replicas lose their disks in turn, and then all restart together with their source
// agents.
func TestFollowersGetAStateFromAnIdleLedger(t *testing.T) {
	for protocol, n := range map[string]int{"xpaxos": 3, "pbft": 4} {
		faults := "faults:\n- {kind: crash, at: 1s, for: 19s, nodes: [m0-5]}\n"
		for replica := range n {
			faults += fmt.Sprintf("- {kind: crash, at: %ds, for: 100ms, nodes: [%d], disk: wipe}\n", 3+3*replica, replica)
			faults += fmt.Sprintf("- {kind: crash, at: 15s, for: 100ms, nodes: [%d]}\n", replica)
		}
		x := newRunWithFollowers(t, protocol, "50ms", faults, "options.block=32", "options.checkpoint=8")
		requireFollowing(t, x)
		// Give the followers time to catch up. Under XFT the run has not waited for them, because wiped replicas count as
		// faulty.
		require.NoError(t, x.Sim.Run(x.Sim.Now().Add(maxFollowerCatchUpTime)))
		s := x.statusOf(scenario.FirstMember)
		require.Positive(t, s.Transfers, protocol)
		require.Equal(t, s.Head, s.Applied, protocol)
		require.Less(t, s.Applied, uint64(16*32), "every 16th block has a checkpoint digest")
	}
}

func TestLaggingFollowerIsAFinding(t *testing.T) {
	x := newRunWithFollowers(t, "pbft", "1s", "faults: [{kind: crash, at: 5s, nodes: [m3]}]")
	require.NotContains(t, x.liveFollowers(), scenario.FirstMember+3)
	x.s.Faults = nil // the simulator still crashes the leaf, but the check no longer excuses it
	out, err := x.run()
	require.NoError(t, err)
	require.Equal(t, NoProgress, out.Verdict)
	require.Contains(t, out.Detail, "follower m3 has")
}

func TestFollowerSchedulesDrawEveryFaultAndReplay(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "chain", followersStrategy)
	require.NoError(t, err)
	drawn := make(map[string]bool)
	for seed := range int64(200) {
		s := sp.Draw(seed).Scenario
		require.NoError(t, s.Resolve(sp.catalog), "seed %d", seed)
		text, err := s.MarshalJSON()
		require.NoError(t, err)
		back, err := scenario.Parse("drawn.yaml", text)
		require.NoError(t, err)
		require.NoError(t, back.Resolve(sp.catalog))
		require.Equal(t, s.ID(), back.ID())
		require.Equal(t, "chain", Selection(back))
		for _, f := range s.Faults {
			drawn[f.Kind], drawn[f.Disk] = true, true
		}
		for _, a := range s.Adversaries {
			drawn[a.Attack] = true
		}
	}
	want := "crash wipe pause clock withhold-blocks trickle forge-block forge-certificate forge-link forge-state " +
		"slow-blocks sparse-votes hide-roster by-type"
	require.Subset(t, slices.Collect(maps.Keys(drawn)), append(strings.Fields(want), memberLinkFaultKinds...))
	_, err = NewSpace(simCatalog(), "etcd-raft", followersStrategy)
	require.ErrorContains(t, err, "it certifies no blocks")
}

func TestFollowersTolerateRandomSchedules(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, protocol := range followedProtocols {
		seeds := testenv.Size(1, 6)
		sum := runCampaign(t, simCatalog(), protocol, seeds, followersStrategy)
		for _, f := range sum.Findings {
			t.Errorf("%s: %s", f.ReplayLine(), f.Outcome.String())
		}
		require.Equal(t, seeds, sum.Total().OK)
	}
}
