// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func (o *operator) open(name string) *deploy.Cluster {
	c, err := deploy.Open(filepath.Join(o.dir, name), node.Catalog())
	require.NoError(o.t, err)
	return c
}

// The stopped replica restarts from an old copy of the cluster directory, which has none of the new keys.
func TestMemberRejoinsAfterAllOtherKeysHaveChanged(t *testing.T) {
	o := newOperator(t)
	o.run(0, "up edge --protocol pbft --workload kv --clients 1", "")
	o.run(0, "fault kill 1 edge", "")
	o.copyClusterDir("board")
	t.Cleanup(func() { o.run(0, "down board --force", "") })
	o.run(0, "key rotate edge 0 2 3 --force", "")
	o.run(0, "fault start 1 board", "")
	o.await("status edge", "4 of 4 members are ready")
}

func TestXPaxosShrinksRotatesAndMoves(t *testing.T) {
	o := newOperator(t)
	o.run(0, "up edge --protocol xpaxos --f 2 --workload kv --clients 1 --cluster-version 1", "")
	o.run(0, "member remove edge 3 4 --f 1", "3 members, of which 1 may fail")
	o.run(0, "key rotate edge 0 --dry-run", "nothing was changed")
	o.run(0, "key rotate edge 0", "replica 0 has a new key")

	ports := []any{reservePortPair(t), reservePortPair(t), reservePortPair(t)}
	move := fmt.Sprintf("member move edge --hosts 127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", ports...)
	o.run(exit.Usage, move, "is still running at")
	o.run(0, "down edge", "")
	o.run(exit.Usage, "member move edge 3 --hosts 127.0.0.1:9", "not a member")
	o.run(exit.Usage, "member move edge 0 1 --hosts 127.0.0.1:9,127.0.0.1:9", "would both have")
	o.run(0, move, "")
	o.run(0, "up edge", fmt.Sprint(ports[2]))
	o.run(0, "key rotate edge 1", "replica 1 has a new key")
	o.await("status edge", "3 of 3 members are ready")
	targets, err := os.ReadFile(filepath.Join(o.dir, "edge", "targets.json"))
	require.NoError(t, err)
	require.JSONEq(t, fmt.Sprintf(`[{"targets": ["127.0.0.1:%d", "127.0.0.1:%d", "127.0.0.1:%d"]}]`, ports[0].(int)+1, ports[1].(int)+1, ports[2].(int)+1), string(targets))
}

func TestRevokedIdentityIsDisconnected(t *testing.T) {
	o := newOperator(t)
	o.run(0, "init edge --protocol xpaxos --workload kv --clients 1 --cluster-version 1", "")
	o.copyClusterDir("thief")
	o.run(0, "up edge", "")
	thief := newCounter(t, o.open("thief"), "clients-0")
	thief.increment()
	o.run(exit.Usage, "identity add edge clients-0", "revoke it first")
	o.run(exit.Usage, "identity add edge portal-0", "choose one of: clients-1")
	o.run(exit.Usage, "identity revoke edge client-0", "choose one of: clients-0, backup-0")
	for range 2 {
		o.run(0, "identity revoke edge clients-0", "revoked")
	}
	testenv.Eventually(t, "the thief has no connection", func() bool { return thief.host.Connected() == 0 })
	o.run(0, "fault heal edge", "")
	o.run(0, "down edge", "")
	o.run(0, "up edge", "")
	for i, name := range []string{"clients-0", "clients-1"} {
		o.run(0, "identity add edge "+name, "")
		client := newCounter(t, o.open("edge"), name)
		client.value = uint64(1 + i)
		client.increment()
	}
	require.Zero(t, thief.host.Connected())
}

func TestOfflineBackupIsRestored(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"aliph", "rbft", "xpaxos", "pbft"} {
		t.Run(protocol, func(t *testing.T) {
			o := newOperator(t)
			o.run(0, "up edge --workload kv --clients 1 --protocol "+protocol, "")
			o.run(0, "member replace edge 2", "")
			client := newCounter(t, o.open("edge"), "clients-0")
			for range 5 {
				client.increment()
			}
			testenv.Eventually(t, "the replica has executed all requests", func() bool {
				list, err := o.open("edge").Status(t.Context())
				return err == nil && list[1].Said.Height == 2+client.value
			})
			o.run(exit.Usage, "backup edge file --offline edge/replica-1", "stop the replica first")
			o.run(0, "down edge", "")
			o.run(exit.Usage, "backup edge file --offline edge/replica-1/data", "name a replica's directory")
			o.run(0, "backup edge file --offline edge/replica-1", "signed by 1 ")
			o.run(exit.Usage, "restore file next --cluster edge", "--trust-replica")
			require.NoDirExists(t, filepath.Join(o.dir, "next"))
			o.run(0, "restore file next --cluster edge --trust-replica", "")
			t.Cleanup(func() { o.run(0, "down next", "") })
			o.run(0, "up next", "")
			restored := newCounter(t, o.open("next"), "clients-0")
			restored.value = client.value
			restored.increment()
			o.run(0, "member add next", "")
		})
	}
}

func TestEditedOptionEdgeAppliesOnlyThroughARestore(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			o := newOperator(t)
			o.run(0, "up edge --workload kv --clients 1 --set options.edge=false --protocol "+protocol, "")
			client := newCounter(t, o.open("edge"), "clients-0")
			client.increment()
			path := filepath.Join(o.dir, "edge", node.ScenarioFile)
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, bytes.Replace(text, []byte(`edge: "false"`), []byte("edge: true"), 1), 0o600))

			const refusal = "scenario.yaml, but false on the running replica 0"
			o.run(exit.Usage, "upgrade edge", refusal)
			o.run(exit.Usage, "key rotate edge 1", refusal)
			_, _, err = o.open("edge").Load(t.Context(), node.Catalog(), deploy.LoadOptions{})
			require.ErrorContains(t, err, refusal)

			o.run(0, "backup edge file", "")
			require.NoError(t, os.WriteFile(path, text, 0o600))
			o.run(0, "restore file next --cluster edge", "")
			t.Cleanup(func() { o.run(0, "down next", "") })
			o.run(0, "up next", "")
			o.await("status next", "the replicas run with options.edge")
			restored := newCounter(t, o.open("next"), "clients-0")
			restored.value = client.value
			restored.increment()
		})
	}
}

// One proposal covers both steps of a replacement. A member without an account joins first, and must not take the
// replaced validator's place in the restored cluster.
func TestReplacedValidatorKeepsItsAccountInARestore(t *testing.T) {
	o := newOperator(t)
	require.NoError(t, testenv.Command(t, binary(t), "portal", "genesis", "new", filepath.Join(o.dir, "shop")).Run())
	o.run(0, "up edge --genesis shop/genesis.yaml --keys shop/keys", "")
	for _, change := range []string{"member add edge", "member replace edge 1"} {
		o.run(exit.Usage, change, "admin approve")
		for i := range 2 {
			o.run(0, fmt.Sprintf("admin approve edge/proposal.yaml --key shop/keys/administrator-%d.key", i), "")
		}
		o.run(0, change, "5 members")
	}
	o.run(0, "backup edge file --no-portals", "")
	o.run(0, "restore file next --cluster edge --keys shop/keys", "")
	require.Equal(t, []int64{1, 2, 3, 4}, o.open("next").Restored.Accounts)
}

func TestNewEpochDoesNotBeginWithADeadLeader(t *testing.T) {
	testenv.Slow(t)
	out, err := testenv.Command(t, binary(t), "sim", "--protocol", "pbft", "--clients", "2", "--json",
		"--set", "workload={app: kv, kind: closed, think: 200ms}", "--set", "window={warmup: 6s, measure: 14s}",
		"--set", "faults=[{kind: crash, nodes: [0], at: 2s}]", "--set", "membership={changes: [{at: 10s, join: [4], leave: [3]}]}").Output()
	require.NoError(t, err)
	var result struct {
		Latency struct{ Max float64 } `json:"latency_ms"`
	}
	require.NoError(t, json.Unmarshal(out, &result))
	require.Positive(t, result.Latency.Max)
	require.Less(t, result.Latency.Max, 500.0, "simulated time; a view change takes longer")
}
