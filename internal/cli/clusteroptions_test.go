// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// awaitRelay waits until relay-0 has the height of the replicas, and returns that height.
func (o *operator) awaitRelay() (height uint64) {
	o.t.Helper()
	c := o.open("edge")
	testenv.Eventually(o.t, "the relay has the replicas' height", func() bool {
		list, err := c.Status(o.t.Context())
		require.NoError(o.t, err)
		for _, st := range list {
			height = max(height, st.Said.Height)
		}
		return c.RelayStatus(o.t.Context())[0].Height == height
	})
	return height
}

func TestOptionsChangeByReconfiguration(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
		t.Run(protocol, func(t *testing.T) {
			o := newOperator(t)
			o.run(0, "up edge --workload kv --clients 1 --relays 1 --protocol "+protocol, "")
			client := newCounter(t, o.open("edge"), "clients-0")
			write := func() { client.increment(); o.awaitRelay() }
			write()
			for _, options := range []string{
				"--set options.block=7 --set options.edge=true",
				"--set options.block=1 --set options.edge=false --set options.bundle_interval=350ms",
				"--set options.block=5 --set options.edge=true",
			} {
				o.run(0, "upgrade edge "+options, "edge runs with")
				write()
			}
			o.run(0, "down edge", "")
			o.run(0, "up edge", "")
			write()
			o.await("status edge", "the replicas run with options.edge")
			o.run(0, "status edge", "options.bundle_interval is 350ms")
			o.run(0, "upgrade edge --set options.block=5 --set options.edge=true", "already runs with")
			o.run(0, "upgrade edge --set options.bundle_interval=350ms", "already runs with")

			o.run(0, "backup edge file", "")
			o.run(0, "restore file next --cluster edge", "")
			t.Cleanup(func() { o.run(0, "down next", "") })
			o.run(0, "up next", "the replicas run with options.edge")
			restored := newCounter(t, o.open("next"), "clients-0")
			restored.value = client.value
			restored.increment()
		})
	}
}

func TestUpgradeRejectsBadOptions(t *testing.T) {
	o := newOperator(t)
	o.run(0, "init edge --protocol pbft --workload kv --cluster-version 5", "")
	for flags, want := range map[string]string{
		"options.block=1":                       "needs cluster version 6",
		"options.edge=true":                     "needs cluster version 6",
		"options.block=0":                       "1 to 4096",
		"options.block=4097":                    "1 to 4096",
		"options.edge=maybe":                    "cannot set",
		"options.checkpoint=8":                  "only options.block, options.edge, options.forwarder_from and",
		"options.bundle_interval=350ms":         "needs cluster version 7",
		"options.bundle_interval=2s":            "0s to 1s",
		"options.block=1 --set options.block=2": "set twice",
		"options.block=1 --rules 7":             "separate command",
	} {
		o.run(exit.Usage, "upgrade edge --set "+flags, want)
	}
	o.run(0, "init other --protocol hotstuff --workload kv", "")
	o.run(exit.Usage, "upgrade other --set options.edge=true", "hotstuff does not have this option")
	o.run(exit.Infrastructure, "upgrade other --set options.block=1", "no quorum")
}
