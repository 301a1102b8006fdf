// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

const followersScenario = `{protocol: pbft, window: {measure: 3s}, clients: 8,
	workload: {app: kv, kind: open, rate: 20/s},
	options: {block: 5}, checks: {linearizability: false}, gossip: {content: blocks, nodes: 7, leaves: 10, round: 200ms}}`

// runFollowers runs a variant of followersScenario, and requires that no invariant is violated.
func runFollowers(t *testing.T, overrides ...string) (*run, *result.Outcome) {
	t.Helper()
	s, err := scenario.Parse("test.yaml", []byte(followersScenario), overrides...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	x := newRun(s, Options{})
	require.NoError(t, x.build(Catalog()))
	out, err := x.runToEnd(t.Context())
	require.NoError(t, err)
	require.Empty(t, out.Result.Safety.Violations)
	require.True(t, out.Result.Gossip.Blocks.Roots)
	return x, out
}

var fullDelivery = result.Delivery{Mean: 1e6, Least: 1e6}

func TestFollowersReceiveEveryBlock(t *testing.T) {
	testenv.Slow(t)
	for _, overrides := range []string{
		"protocol=quorum clients=1", "protocol=chain", "protocol=rbft", "protocol=xpaxos",
		"protocol=chain options={}", "gossip.way=push", "wire=true",
	} {
		t.Run(overrides, func(t *testing.T) {
			_, out := runFollowers(t, strings.Fields(overrides)...)
			g := out.Result.Gossip
			require.Equal(t, 17, g.Counted)
			require.Equal(t, fullDelivery, g.Delivery)
			require.Equal(t, map[string]int64{"member": 7}, g.Followers.Standings)
			require.Greater(t, g.Followers.GossipShare.Float(), 0.9, "pulling must not hide a failure of the gossip")
			require.Zero(t, g.Verdicts.Wrong)
		})
	}
}

func TestFollowersCrossAChangeOfTheBlockLength(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		x, _ := runFollowers(t, "protocol="+protocol, "gossip.nodes=1", "gossip.leaves=1", "window.measure=6s",
			"membership={changes: [{at: 2s, block: 1}, {at: 4s, block: 7}]}")
		require.Equal(t, 2, x.Changed(), protocol)
		for i := range 2 {
			status := x.Gossip.Followers.Follower(i).Status()
			require.Positive(t, status.Transfers, protocol)
			require.Zero(t, status.Applied%7, protocol)
			require.Greater(t, status.Applied, x.Gossip.Followers.Follower(i).Trail().Begun(), protocol)
		}
	}

	s, err := scenario.Parse("test.yaml", []byte("{protocol: rbft, membership: {changes: [{at: 1s, block: 8}]}}"))
	require.NoError(t, err)
	require.ErrorContains(t, s.Resolve(Catalog()), "only in a scenario with relays")
}

func TestFollowerDefaults(t *testing.T) {
	resolve := func(overrides ...string) *scenario.Scenario {
		s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, gossip: {content: blocks}}"), overrides...)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		return s
	}
	require.False(t, resolve().Gossip.Tiered(), "released scenarios keep their meaning")
	require.Equal(t, resolve().ID(), resolve("gossip.roster=ledger").ID())
	require.Equal(t, "500ms", resolve("gossip.leaves=1").Gossip.Round.String())
	require.Equal(t, "2s", resolve("gossip.leaves=1", "topology=wan").Gossip.Round.String())
	require.EqualValues(t, 1, resolve("mode=local").Options.Resolved.Int(scenario.BlockOption))
}

func TestFollowersReceiveCoalescedMarketplaceBlocks(t *testing.T) {
	testenv.Slow(t)
	_, out := runFollowers(t, "options={}", "workload={app: market}", "clients=32", "topology=lan-10ms",
		"gossip.nodes=1", "gossip.leaves=64", "gossip.round=20ms", "window={warmup: 1s, measure: 1s}")
	require.Equal(t, fullDelivery, out.Result.Gossip.Delivery)
	require.Less(t, out.Result.Gossip.Updates, out.Result.Committed*3/4)
}

// Quorum creates one block per request. Followers must receive every block without a state transfer, even if more
// blocks become final at once than the option "certificates" retains.
func TestFollowersReceiveBurstsOfQuorumBlocks(t *testing.T) {
	testenv.Slow(t)
	_, out := runFollowers(t, "protocol=quorum", "options={certificates: 32}", "workload={app: kv}", "clients=64",
		"client_hosts=1", "topology=lan-10ms", "gossip.nodes=1", "gossip.leaves=1", "gossip.round=20ms",
		"window={warmup: 500ms, measure: 500ms}")
	require.Empty(t, out.Result.Switches)
	require.Zero(t, out.Result.Gossip.Followers.Transfers)
	require.Equal(t, fullDelivery, out.Result.Gossip.Delivery)
}

func TestQuorumYieldsToItsBackupWhenBlocksNeedBatches(t *testing.T) {
	testenv.Slow(t)
	for clients, switches := range map[string]int{"8": 0, "64": 1} {
		_, out := runFollowers(t, "protocol=quorum", "options={}", "workload={app: market}", "clients="+clients,
			"client_hosts=1", "topology=lan-10ms", "gossip.nodes=1", "gossip.leaves=1", "gossip.round=20ms",
			"window={warmup: 500ms, measure: 500ms}")
		require.Len(t, out.Result.Switches, switches)
		for _, s := range out.Result.Switches { // a clock tick can also cause contention, but only later
			require.LessOrEqual(t, int(s.History), 64)
		}
		require.Equal(t, fullDelivery, out.Result.Gossip.Delivery)
	}
}

func TestValidatorUploadGrowsOnlyWithDirectDownload(t *testing.T) {
	testenv.Slow(t)
	growth := func(way string) float64 {
		_, few := runFollowers(t, "gossip.way="+way, "gossip.leaves=20")
		_, many := runFollowers(t, "gossip.way="+way, "gossip.leaves=200")
		require.Equal(t, fullDelivery, many.Result.Gossip.Delivery)
		return many.Result.Gossip.SourceKbps.Float() / few.Result.Gossip.SourceKbps.Float()
	}
	require.Less(t, growth("pag"), 1.1)
	require.InEpsilon(t, 207.0/27, growth("unicast"), 0.1)
}

func TestFollowersOutsidePAGPullWithAWarning(t *testing.T) {
	for override, remedy := range map[string]string{
		"gossip.nodes=1":      "raise gossip.nodes",
		"topology=jitter-3ms": "raise gossip.round",
	} {
		_, out := runFollowers(t, override)
		require.Equal(t, fullDelivery, out.Result.Gossip.Delivery)
		require.Zero(t, out.Result.Gossip.Followers.GossipShare)
		require.Contains(t, strings.Join(out.Result.Warnings, "\n"), remedy)
	}
}

func TestFreeRidingRelayIsExcludedWithEvidence(t *testing.T) {
	testenv.Campaign(t)
	_, out := runFollowers(t, "gossip.free_riders=15%", "crypto=real")
	g := out.Result.Gossip
	require.Equal(t, []int64{1, 0, 1}, []int64{g.Verdicts.Right, g.Verdicts.Wrong, g.Verdicts.Evicted})
	require.LessOrEqual(t, g.Exclusion.Max, int64(16), "two terms")
	require.Equal(t, fullDelivery, g.Delivery)
	files := 0
	for _, a := range out.Attachments {
		if strings.HasPrefix(a.Name, "gossip/m0-") {
			files++
		}
	}
	require.Equal(t, 2, files, "the group and the verdict")
}

func TestForgingRelayIsNamed(t *testing.T) {
	_, out := runFollowers(t, "gossip.leaves=40", "adversaries=[{nodes: [m0], attack: forge-block}]")
	g := out.Result.Gossip
	require.Equal(t, map[string]int64{"forgery": 1}, g.Verdicts.Kinds)
	require.Positive(t, g.Followers.Switches)
	require.Equal(t, fullDelivery, g.Delivery)
}

// requireCaughtUp requires every follower to be near the end of a ledger that grows by 20 operations per second.
func requireCaughtUp(t *testing.T, x *run) {
	t.Helper()
	var ordered uint64
	for _, l := range x.loads {
		ordered += l.Stats().Completed
	}
	for i := range x.Gossip.Members {
		require.InDelta(t, ordered, x.Gossip.Followers.Follower(i).Status().Applied, 40, "m%d", i)
	}
}

func leafStats(x *run, leaf int) (stats *netsim.NodeStats, applied uint64) {
	st, m := x.Sim.Stats(), x.s.Gossip.Nodes+leaf
	return st.Node(scenario.FirstMember + protocols.NodeID(m)), x.Gossip.Followers.Follower(m).Status().Applied
}

func TestFollowerKeepsItsStateUnlessWiped(t *testing.T) {
	// Two leaves each execute the ledger themselves, whereas 60 leaves share one execution.
	for _, leaves := range []int{2, 60} {
		x, _ := runFollowers(t, fmt.Sprint("gossip.leaves=", leaves),
			"faults=[{kind: crash, at: 4s, for: 1s, nodes: [m7]}, {kind: crash, at: 4s, for: 1s, nodes: [m8], disk: wipe}]")
		requireCaughtUp(t, x)
		kept, applied := leafStats(x, 0)
		require.Equal(t, applied, kept.Ops[protocols.OpApply])
		wiped, applied := leafStats(x, 1)
		require.Greater(t, wiped.Ops[protocols.OpApply], applied)
	}
}

func TestSharedExecutionChargesWhatARelayPays(t *testing.T) {
	x, out := runFollowers(t, "workload.app=market", "gossip.nodes=1", "gossip.leaves=64")
	require.Contains(t, strings.Join(out.Result.Labels, "\n"), "leaves share one execution")
	// Run one more gossip round, so that the last block is delivered.
	require.NoError(t, x.Sim.Run(x.Sim.Now().Add(x.s.Gossip.Round.Std())))
	st := x.Sim.Stats()
	relay := st.Node(scenario.FirstMember)
	require.Positive(t, relay.Ops[protocols.OpAppVerify])
	for i := range protocols.NodeID(64) {
		leaf := st.Node(scenario.FirstMember + 1 + i)
		require.Equal(t, relay.Ops[protocols.OpAppVerify], leaf.Ops[protocols.OpAppVerify])
		require.Equal(t, relay.OpBytes[protocols.OpApply], leaf.OpBytes[protocols.OpApply])
	}
}

func TestRootsOfTheStoreAreCharged(t *testing.T) {
	testenv.Slow(t)
	for _, overrides := range []string{"protocol=chain", "protocol=quorum", "protocol=rbft", "protocol=xpaxos gossip.leaves=64"} {
		stats := func(keys int) netsim.Stats {
			x, _ := runFollowers(t, strings.Fields(fmt.Sprint("workload.app=store-puts clients=1 gossip.nodes=1 ",
				"window.warmup=1s options.block=1 ", overrides, " workload.keys=", keys))...)
			return x.Sim.Stats()
		}
		shallow, deep := stats(1<<4), stats(1<<12)
		for _, id := range []protocols.NodeID{1, scenario.FirstMember, scenario.FirstMember + 1, scenario.FirstMember + 2} {
			hashedPerWrite := func(n *netsim.NodeStats) float64 {
				return float64(n.OpBytes[protocols.OpDigest]) / float64(n.Ops[protocols.OpApply])
			}
			const levels, nodeBytes = 8, 128
			require.InEpsilon(t, levels*nodeBytes, hashedPerWrite(deep.Node(id))-hashedPerWrite(shallow.Node(id)), 0.2,
				"%s, node %d", overrides, id)
		}
	}
}

// A restarted relay retains no old blocks, so a leaf that lost its disk needs a state transfer from the relay. The
// relay must take the snapshot in the background only if the state is large.
func TestRelayServesALargeStateFromTheBackground(t *testing.T) {
	testenv.Slow(t)
	for keys, background := range map[int]bool{1000: false, 12_000: true} {
		x, _ := runFollowers(t, "workload.app=store-puts", fmt.Sprint("workload.keys=", keys),
			"gossip.nodes=1", "gossip.leaves=1", "window.measure=6s",
			"faults=[{kind: crash, at: 2s, for: 100ms, nodes: [m0]}, {kind: crash, at: 4s, for: 1s, nodes: [m1], disk: wipe}]")
		requireCaughtUp(t, x)
		require.EqualValues(t, 1, x.Gossip.Followers.Follower(1).Status().Transfers)
		st := x.Sim.Stats()
		require.EqualValues(t, 1, st.Node(scenario.FirstMember).Ops[protocols.OpSnapshot])
		require.Equal(t, background, st.Type("REFUSED").Sent > 0, "the leaf waits only for a background snapshot")
	}
}

func TestFollowersOutliveAllFoundingValidators(t *testing.T) {
	x, out := runFollowers(t, "window.measure=12s",
		`membership={changes: [{at: 1s, join: [4], leave: [0]}, {at: 3s, join: [5], leave: [1]},
			{at: 5s, join: [6], leave: [2]}, {at: 7s, join: [7], leave: [3]}]}`,
		"faults=[{kind: crash, at: 9s, nodes: [0, 1, 2, 3]}, {kind: crash, at: 500ms, for: 9s, nodes: [m7]}]")
	requireCaughtUp(t, x)
	require.EqualValues(t, 4, x.Gossip.Followers.Follower(7).Status().Epoch)
	require.Equal(t, map[string]int64{"member": 7}, out.Result.Gossip.Followers.Standings)
}
