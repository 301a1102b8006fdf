// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestNewClusterHasTheNewestVersion(t *testing.T) {
	o := newOperator(t)
	o.run(0, "init edge --protocol chain", "")
	require.Equal(t, epoch.MaxVersion(), o.open("edge").Record().Version)
	require.EqualValues(t, market.MaxRules(), o.open("edge").WorkloadRules)
	o.run(exit.Usage, "up edge --cluster-version 1", "holds a cluster already")

	for _, version := range []int{-1, int(epoch.MaxVersion()) + 1} {
		o.run(exit.Usage, fmt.Sprint("init old --protocol chain --cluster-version ", version), "not a valid cluster version")
	}
	o.run(0, "init old --protocol chain --cluster-version 1", "")
	text, err := os.ReadFile(o.open("old").Path(node.ClusterFile))
	require.NoError(t, err)
	require.NotContains(t, string(text), "initial_version", "earlier releases reject the key")
	require.Contains(t, string(text), "workload_rules: 6")
}

func TestRestoredClusterHasTheNewestVersion(t *testing.T) {
	o := newOperator(t)
	o.run(0, "up edge --protocol rbft --workload kv --clients 1 --cluster-version 1", "epoch 0, cluster version 1")
	client := newCounter(t, o.open("edge"), "clients-0")
	client.increment()
	o.run(0, "backup edge file", "")
	o.run(0, "restore file older --cluster edge --cluster-version 4", "")
	require.EqualValues(t, 4, o.open("older").Record().Version)

	o.run(0, "restore file next --cluster edge", "")
	t.Cleanup(func() { o.run(0, "down next", "") })
	o.run(0, "up next", fmt.Sprint("epoch 0, cluster version ", epoch.MaxVersion()))
	o.run(0, "identity add next clients-1", "epoch 1")
	restored := newCounter(t, o.open("next"), "clients-1")
	restored.value = client.value
	restored.increment()
}
