// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// TestRollingUpgradeFromLastRelease upgrades a cluster that the last release created and runs. Every mix of old and new
// replicas serves requests, and every request is acknowledged and executed exactly once.
func TestRollingUpgradeFromLastRelease(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("its goroutines are in other processes")
	}
	released := filepath.Join(testenv.ReleasedPrograms(t, testenv.LastRelease(t)), "edgebft")
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
		for _, edge := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/edge=%t", protocol, edge), func(t *testing.T) {
				upgradeUnderLoad(t, released, protocol, 1, edge)
			})
		}
	}
	// XPaxos uses a different commit path with five or more replicas.
	t.Run("xpaxos/f=2", func(t *testing.T) { upgradeUnderLoad(t, released, "xpaxos", 2, false) })
}

func upgradeUnderLoad(t *testing.T, released, protocol string, f int, edge bool) {
	const requestsPerStep = 200
	current, currentDaemon := testenv.Program(t, "edgebft"), buildDaemon(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	command := func(program, verb string, flags ...string) {
		out, err := exec.Command(program, append([]string{"cluster", verb, dir}, flags...)...).CombinedOutput()
		require.NoError(t, err, "cluster %s: %s", verb, out)
	}
	t.Cleanup(func() { command(current, "down") })
	command(released, "up", "--protocol", protocol, fmt.Sprint("--f=", f), "--workload=kv", "--clients=8", "--cluster-version=1",
		"--set=workload.keys=64", "--set=client_hosts=1", "--set=options.checkpoint=8", fmt.Sprint("--set=options.edge=", edge))
	// Only with the edge option does the old release raise the cluster version. The other test cases keep the initial
	// version until the end.
	if edge {
		command(released, "upgrade")
	}
	c, err := Open(dir, run.Catalog())
	require.NoError(t, err)
	t.Cleanup(func() { c.logStatusOnFailure(t) })

	l := c.startCounterLoad(t, 1<<60)
	l.awaitAcks(t, requestsPerStep)
	for i := range c.Replicas {
		ctx, cancel := context.WithTimeout(t.Context(), testenv.Hang)
		err := c.Again(ctx, i, currentDaemon)
		cancel()
		require.NoError(t, err)
		l.awaitAcks(t, l.acked.Load()+requestsPerStep)
	}
	command(current, "upgrade")
	l.awaitAcks(t, l.acked.Load()+requestsPerStep)
	l.stop.Store(true)
	testenv.Eventually(t, "every request is acknowledged", func() bool {
		select {
		case <-l.finished:
			return true
		default:
			return false
		}
	})
	require.Empty(t, l.wrongResults)
	upgraded, err := Open(dir, run.Catalog())
	require.NoError(t, err)
	require.Equal(t, epoch.MaxVersion(), upgraded.Record().Version)
	upgraded.requireAgreement(t)
	t.Logf("%d requests were acknowledged", l.acked.Load())
}
