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

// Reconfiguring a cluster of real processes requires two of three administrators. A command that makes two changes
// stops for approvals at each change, and adds only one member however often it is rerun.
func TestTwoOfThreeAdministrators(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	edgebft, dir := binary(t), t.TempDir()
	run := func(code int, line string) string { // returns stdout, or stderr after a failure
		var out, stderr bytes.Buffer
		cmd := testenv.Command(t, edgebft, strings.Fields("cluster "+line)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &stderr
		_ = cmd.Run() // the exit code is checked below
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", line, &stderr)
		if code != 0 {
			return stderr.String()
		}
		return strings.TrimSpace(out.String())
	}
	approve := func(keyFiles ...string) {
		for _, name := range keyFiles {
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
	require.Equal(t, keys[0], run(0, "admin key a"), "a private key is never overwritten")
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
		require.Contains(t, shown, key, "the signer sees every key")
	}
	approve("a", "b")
	require.Contains(t, run(0, set), "epoch 1: a change needs the approval of 2 of these 3")
	require.Contains(t, run(0, set), "epoch 1:", "nothing is left to do")

	const replace = "member replace edge 0" // with three members, the successor joins before replica 0 leaves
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

	// The approvals of one change are not valid for another.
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

	run(exit.Usage, "key rotate edge 3") // abandoned: the next command must not resume this proposal
	for range 3 {                        // each member's rotation needs its own approvals
		run(exit.Usage, "key rotate edge")
		approve("a", "b")
	}
	run(0, "key rotate edge")
	require.Contains(t, run(exit.Usage, "upgrade edge"), "runs the installed binary")
	require.Contains(t, run(0, "admin approve edge/proposal.yaml --key a"), "the cluster version changes to 7 (was 1)")
	require.NotContains(t, run(exit.Usage, "upgrade edge"), "runs the installed binary", "no replica restarts while approvals are pending")
	approve("b")
	require.Equal(t, "edge is at version 7", run(0, "upgrade edge"))
	require.Contains(t, run(0, "admin list edge"), "epoch 7:")
}
