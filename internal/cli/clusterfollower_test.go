// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

func TestFollowerCommands(t *testing.T) {
	o := newOperator(t)
	o.run(exit.Usage, "init edge --protocol chain --relays 129", "0 to 128")
	o.run(exit.Usage, "up egde", "egde holds no cluster")
	o.run(0, "up edge --protocol xpaxos --workload kv --clients 1", "")
	for line, want := range map[string]string{
		"add edge":                    "name the followers",
		"add egde relay-0":            "egde holds no cluster",
		"add edge realy-0":            "not a valid follower name",
		"add edge leaf-../a":          "not a valid follower name",
		"add edge relay-0 relay-0":    "named twice",
		"add edge relay-0 leaf-a":     "separate commands",
		"add edge leaf-Depot":         "lowercase letters",
		"add edge relay-0 --count 3":  "one leaf name",
		"add edge leaf-a --count 0":   "must be positive",
		"add edge leaf-a --address a": "only to relays",
		"add edge relay-0 --block -1": "1 to 4096",
		"add edge leaf-a":             "a leaf needs a relay",
		"remove edge relay-0":         "no follower",
	} {
		o.run(exit.Usage, "follower "+line, want)
	}
	o.run(0, "follower add edge relay-0 --dry-run", "set the option block to 1")
	for range 2 {
		o.run(0, "follower add edge relay-0 relay-1", "a gossip round takes 500ms")
	}
	o.run(exit.Usage, "follower add edge relay-2 --block 8", "upgrade edge --set options.block=8")
	o.await("status edge", "PAG needs 5 relays")
	o.run(0, "status edge", "epoch 1,")
	o.run(0, "watch edge --count 1 --interval 100ms --json", `"name":"relay-1"`)
	o.run(0, "follower add edge leaf-a --count 2", "edge/followers/leaf-a-1.leaf")
	o.run(0, "cert renew edge --all", "relay-1")
	o.run(0, "follower list edge --evidence proofs", "no evidence")

	removed, err := os.ReadFile(filepath.Join(o.dir, "edge", "relay-1", "pid"))
	require.NoError(t, err)
	o.run(exit.Usage, "follower remove edge relay-0 relay-1", "no relay would remain")
	o.run(0, "follower remove edge relay-1 leaf-a-0", "epoch 2:")
	line, _ := os.ReadFile("/proc/" + string(removed[:len(removed)-1]) + "/cmdline")
	require.NotContains(t, string(line), "relay-1")
	o.run(0, "follower list edge", "revoked")
	targets, err := os.ReadFile(filepath.Join(o.dir, "edge", "relay-targets.json"))
	require.NoError(t, err)
	require.Regexp(t, `^\[{"targets":\["[^"]+"\]}\]$`, string(targets))

	o.run(0, "down edge", "")
	for _, line := range []string{"add edge relay-2", "add edge relay-2 --dry-run", "remove edge leaf-a-1 --dry-run"} {
		o.run(exit.Infrastructure, "follower "+line, "cannot reconfigure")
	}
	require.NoDirExists(t, filepath.Join(o.dir, "edge", "relay-2"))
	o.run(0, "follower list edge --json", `"state": "down"`)
	o.run(0, "up edge", "")
	o.run(0, "follower list edge --json", `"state": "up"`)
}

func TestFirstRelayCausesNoPadding(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft", "rbft --cluster-version 1"} {
		t.Run(flags, func(t *testing.T) {
			o := newOperator(t)
			o.run(0, "up edge --workload kv --clients 1 --protocol "+flags, "")
			client := newCounter(t, o.open("edge"), "clients-0")
			client.increment()
			o.run(0, "follower add edge relay-0 --dry-run", "set the option block to 1,")
			o.run(0, "follower add edge relay-0", "")
			for range 3 {
				client.increment()
				// Each reconfiguration is an operation, and the relay may order one no-op to get its first state.
				require.LessOrEqual(t, o.awaitRelay(), client.value+o.open("edge").Record().Epoch+1)
			}
		})
	}
}
