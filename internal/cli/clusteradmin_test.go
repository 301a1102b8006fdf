// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Two of three administrators decide on a cluster of real processes. A command that takes two changes stops at each for their approvals,
// and lets one member in however often it is given.
func TestTwoOfThreeAdministrators(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	edgebft, dir := binary(t), t.TempDir()
	run := func(code int, line string) string { // returns the results, or the complaint
		var out, complaint bytes.Buffer
		cmd := testenv.Command(t, edgebft, strings.Fields("cluster "+line)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &complaint
		_ = cmd.Run() // the code says how it went
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", line, &complaint)
		if code != 0 {
			return complaint.String()
		}
		return strings.TrimSpace(out.String())
	}
	approve := func(secrets ...string) {
		for _, name := range secrets {
			run(0, "admin approve edge/proposal.yaml --key "+name)
		}
	}
	run(0, "up edge --protocol etcd-raft --f 1 --workload kv --clients 1 --cluster-version 1")
	t.Cleanup(func() {
		run(0, "down edge --purge")
		require.NoDirExists(t, filepath.Join(dir, "edge"))
	})
	var keys []string
	for _, name := range []string{"a", "b", "c"} {
		keys = append(keys, run(0, "admin key "+name))
	}
	require.Equal(t, keys[0], run(0, "admin key a"), "a secret is never overwritten")
	set := "admin set edge --keys " + strings.Join(keys, ",")
	require.Contains(t, run(exit.Usage, set+","+keys[0]), "would count twice")
	require.Contains(t, run(exit.Usage, set+" --approvals 4"), "the valid range is 1 to 3")
	require.Contains(t, run(exit.Usage, set), "0 of 2 signatures required from the proposed administrators")
	require.Contains(t, run(0, "admin approve edge/proposal.yaml"), keys[2]+" becomes an administrator")
	cluster, err := os.ReadFile(filepath.Join(dir, "edge", "cluster.yaml"))
	require.NoError(t, err)
	shown := run(0, "admin approve edge/proposal.yaml")
	_, replicas, _ := strings.Cut(string(cluster), "replicas:")
	for _, key := range regexp.MustCompile(`[0-9a-f]{64}`).FindAllString(replicas, 9) {
		require.Contains(t, shown, key, "who signs sees every key")
	}
	approve("a", "b")
	require.Contains(t, run(0, set), "epoch 1: a change needs the approval of 2 of these 3")
	require.Contains(t, run(0, set), "epoch 1:", "nothing is left to do")

	const replace = "member replace edge 0" // of three, one joins before the other leaves
	require.Contains(t, run(exit.Usage, replace), "0 of 2 required administrator approvals")
	require.Contains(t, run(exit.Usage, "admin approve edge/proposal.yaml --key edge/administrator.key"), "not the private key of a current or proposed administrator")
	require.Contains(t, run(0, "admin approve edge/proposal.yaml"), "replica 3 joins")
	approve("c", "c")
	require.Contains(t, run(exit.Usage, replace), "1 of 2 required administrator approvals")
	approve("b")
	first, err := os.ReadFile(filepath.Join(dir, "edge", "proposal.yaml"))
	require.NoError(t, err)
	run(exit.Usage, replace)
	require.Contains(t, run(0, "admin approve edge/proposal.yaml"), "replica 0 leaves")

	// Approvals of one change are none of another.
	second, err := os.ReadFile(filepath.Join(dir, "edge", "proposal.yaml"))
	require.NoError(t, err)
	head, _, _ := strings.Cut(string(second), "approvals:")
	_, tail, _ := strings.Cut(string(first), "approvals:")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "forged.yaml"), []byte(head+"approvals:"+tail), 0o600))
	require.Contains(t, run(exit.Usage, "admin approve forged.yaml"), "has not signed this change")

	approve("a", "c")
	var list struct {
		Epoch   int
		Members []struct{ State string }
	}
	require.NoError(t, json.Unmarshal([]byte(run(0, replace+" --json")), &list))
	require.Equal(t, 3, list.Epoch)
	require.Equal(t, []struct{ State string }{{"left"}, {"member"}, {"member"}, {"member"}}, list.Members)

	run(exit.Usage, "key rotate edge 3") // given up: the next command does not take it for its own
	for range 3 {                        // a step for each member
		run(exit.Usage, "key rotate edge")
		approve("a", "b")
	}
	run(0, "key rotate edge")
	require.Contains(t, run(exit.Usage, "upgrade edge"), "runs the installed binary")
	require.Contains(t, run(0, "admin approve edge/proposal.yaml --key a"), "the cluster version changes to 6 (was 1)")
	require.NotContains(t, run(exit.Usage, "upgrade edge"), "runs the installed binary", "nobody is started again while approvals are gathered")
	approve("b")
	require.Equal(t, "edge is at version 6", run(0, "upgrade edge"))
	require.Contains(t, run(0, "admin list edge"), "epoch 7:")
}
