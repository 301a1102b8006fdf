// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Scenarios with faults run in sequence on machines that have other services. However they end, they leave nothing
// behind.
func TestBench(t *testing.T) {
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 4)
	machines[1].runDirectly(t, "/usr/sbin/sshd -p 7100 -f "+config[:len(config)-len("config")]+"m1") // occupies the default port
	defer machines[1].runDirectly(t, "kill $(cat /run/sshd.pid)")
	self, err := os.Executable()
	require.NoError(t, err)
	o := Options{SSHConfig: config, Programs: []string{self}, Wait: waitTimeout, Say: t.Logf}
	for _, m := range machines {
		o.Machines = append(o.Machines, m.name)
	}
	_, err = OpenBench(t.Context(), nil, 5, o)
	require.ErrorContains(t, err, "4 machines, but a cell has 5 replicas")

	// Take the machines from a cluster, and use only the first.
	dir, _, _ := newRemoteCluster(t, machines, config, "f=1")
	c, err := node.LoadCluster(filepath.Join(dir, node.ClusterFile), run.Catalog())
	require.NoError(t, err)
	b, err := OpenBench(t.Context(), c, 1, o)
	require.NoError(t, err)
	list, err := b.Addresses(1)
	require.NoError(t, err)
	require.Equal(t, []string{"10.77.0.11:7100"}, list)
	require.NotEmpty(t, machines[0].runDirectly(t, "ls /var/tmp"))
	require.NoError(t, b.Close())
	require.Empty(t, machines[0].runDirectly(t, "ls /var/tmp"))

	b, err = OpenBench(t.Context(), nil, 4, o)
	require.NoError(t, err)
	list, err = b.Addresses(2)
	require.NoError(t, err)
	require.Equal(t, []string{"10.77.0.11:7102", "10.77.0.12:7102"}, list)

	dir = t.TempDir()
	play := func(ctx context.Context, set ...string) (*result.Outcome, error) {
		s, err := scenario.Parse("test", []byte("{}"), append([]string{"mode=cluster", "protocol=pbft", "f=1", "clients=4", "workload.app=kv", "window={warmup: 100ms, measure: 1s, cooldown: 100ms}"}, set...)...)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(run.Catalog()))
		return deploy.Run(ctx, run.Catalog(), s, deploy.RunOptions{Dir: dir, Machines: b})
	}
	out, err := play(t.Context())
	require.NoError(t, err)
	require.Equal(t, scenario.Cluster, out.Result.Mode)
	require.Equal(t, "real", out.Result.Topology)
	require.Positive(t, out.Result.Committed)
	require.Empty(t, out.Result.Safety.Violations)
	require.Equal(t, "tmpfs", out.Result.Real.LogFS)
	require.Contains(t, strings.Join(out.Result.Labels, "\n"), "replicas on 4 x ")

	// The next cell injects faults.
	out, err = play(t.Context(), "window.measure=4s", "fsync=always", "faults=[{kind: crash, at: 500ms, for: 500ms, nodes: [3]}, {kind: pause, at: 2s, for: 300ms, nodes: [1]}]")
	require.NoError(t, err)
	require.Positive(t, out.Result.Committed)
	require.Equal(t, 1, out.Result.Real.Restarts)
	require.Empty(t, out.Result.Safety.Violations)

	// Devices reach a gateway beside replica 0, and the marketplace starts in its steady state.
	out, err = play(t.Context(), "protocol=quorum", "gateways={count: 1, place: replicas, delay: 0s}",
		"workload={app: savs, options: {start: steady}}", "window.measure=2s")
	require.NoError(t, err)
	require.Positive(t, out.Result.Committed)
	require.Zero(t, out.Result.Rejected)
	require.Empty(t, out.Result.Safety.Violations)

	// After a lost connection, the error names the machine, the machine cleans up by itself, and the next cell
	// reconnects.
	err = b.Guard(t.Context(), func(ctx context.Context) error {
		require.NoError(t, b.sessions[2].cmd.Process.Kill())
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorContains(t, err, machines[2].name)
	require.ErrorContains(t, err, "connection was lost")
	testenv.Eventually(t, "the machine has cleaned up", func() bool { return machines[2].runDirectly(t, "ls /var/tmp") == "" })
	require.Error(t, b.sessions[2].runCommand("alive"))

	// An interrupted cell leaves no replica.
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(5*time.Second, cancel)
	_, err = play(ctx, "window.measure=1m")
	require.ErrorIs(t, err, context.Canceled)
	for _, m := range machines {
		require.NotContains(t, m.runDirectly(t, "ls /var/tmp/*"), "cell")
	}
	require.NoError(t, b.Close())
	for _, m := range machines {
		require.Empty(t, m.runDirectly(t, "ls /var/tmp"))
	}
}
