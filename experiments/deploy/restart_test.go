// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// requireCheckedLoad runs a short load, and requires that the safety checks ran and passed.
func (c *Cluster) requireCheckedLoad(t testing.TB, set ...string) *result.Result {
	t.Helper()
	_, out, err := c.Load(context.Background(), run.Catalog(), LoadOptions{Set: set, Logger: discardLogger()})
	require.NoError(t, err)
	r := out.Result
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, "%s %+v %v", reason, r.Safety, r.Labels)
	require.Positive(t, r.Real.Positions)
	require.Equal(t, result.Pass, r.Safety.Agreement, "%v", r.Labels)
	require.Equal(t, result.Pass, r.Safety.Integrity, "%v", r.Labels)
	require.Equal(t, result.Pass, r.Safety.Validity, "%v", r.Labels)
	require.Equal(t, result.Pass, r.Safety.Linearizable, "%v", r.Labels)
	require.GreaterOrEqual(t, r.Real.Positions, r.Committed)
	return r
}

// A load must be able to check its own executions after a clean stop, after kill -9 of all replicas, and after a disk
// loss. This holds although no replica can then report the cluster's earliest executions.
func TestLoadsAfterRestarts(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	for _, protocol := range []string{"pbft", "raft", "etcd-raft", "xpaxos", "rbft", "aliph", "azyzzyva"} {
		t.Run(protocol, func(t *testing.T) {
			c := newCluster(t, "never", "protocol="+protocol, "clients=8", "options.snapshot_every=300", "window={warmup: 0s, measure: 400ms, cooldown: 0s}")
			c.requireUp(t, program)
			c.requireCheckedLoad(t)
			wait, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			require.NoError(t, c.Down(wait, false))
			require.NoError(t, c.Up(wait, program))
			c.requireCheckedLoad(t)
			for i := range c.Replicas {
				require.NoError(t, c.Fault(Kill, i, ""))
			}
			require.NoError(t, c.wipe(len(c.Replicas)-1))
			require.NoError(t, c.Up(wait, program))
			c.requireCheckedLoad(t, "window.measure=3s") // clients of compositions wait for the next instance first
		})
	}
}

// A stopped minority does not block a load. Without Byzantine faults, two of three replicas suffice.
func TestLoadWithOneReplicaDown(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	for _, protocol := range []string{"etcd-raft", "xpaxos", "pbft"} {
		t.Run(protocol, func(t *testing.T) {
			c := newCluster(t, "never", "protocol="+protocol, "clients=4", "window={warmup: 0s, measure: 1s, cooldown: 0s}")
			c.requireUp(t, program)
			require.NoError(t, c.Fault(Kill, len(c.Replicas)-1, ""))
			c.requireCheckedLoad(t)
		})
	}
}

// If all replicas die, the verdict is "no progress". It takes precedence over the checks that the same outage left
// undecided.
func TestLoadWhileAllReplicasDie(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, "never", "clients=4", "workload.timeout=1s", "checks.liveness_bound=1s", "options.checkpoint=4", "window={warmup: 0s, measure: 3s, cooldown: 0s}")
	c.requireUp(t, buildDaemon(t))
	killed := false
	_, out, err := c.Load(context.Background(), run.Catalog(), LoadOptions{Logger: discardLogger(), Progress: func(elapsed, _ time.Duration, answered int64) {
		if killed || elapsed < 1200*time.Millisecond || answered < 20 { // wait until the replicas have been compared once
			return
		}
		killed = true
		for i := range c.Replicas {
			require.NoError(t, c.Fault(Kill, i, ""))
		}
	}})
	require.NoError(t, err)
	state, reason := out.Result.Judge()
	require.Equal(t, result.NoProgress, state, "%s %+v %v", reason, out.Result.Safety, out.Result.Labels)
}

// If another cluster holds the ports, Up fails with an error that names that cluster's processes. Responses from those
// processes are not mistaken for responses of this cluster.
func TestPortsOfAnotherCluster(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	one, two := newCluster(t, "never"), newCluster(t, "never")
	one.requireUp(t, program)
	edit := func(path, from, to string) {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(data), from)
		require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(data), from, to)), 0o600))
	}
	for i := range two.Replicas {
		edit(two.Path(node.ClusterFile), two.Replicas[i].Address, one.Replicas[i].Address)
		mine, its := filepath.Join(two.Path(ReplicaName(i)), node.NodeFile), filepath.Join(one.Path(ReplicaName(i)), node.NodeFile)
		a, err := node.LoadNode(mine)
		require.NoError(t, err)
		b, err := node.LoadNode(its)
		require.NoError(t, err)
		edit(mine, a.Metrics, b.Metrics)
		require.NoError(t, node.Check(its, node.Alive))
		require.ErrorContains(t, node.Check(mine, node.Alive), "a replica of another cluster, or with another id, answers")
	}
	two, err := Open(two.Dir, run.Catalog())
	require.NoError(t, err)
	wait, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err = two.Up(wait, program)
	require.ErrorContains(t, err, "address already in use, by process")
	require.ErrorContains(t, err, one.Path(ReplicaName(0)))
	_, _, err = two.Load(wait, run.Catalog(), LoadOptions{Logger: discardLogger()})
	require.ErrorContains(t, err, "another")
	list, err := two.Status(wait)
	require.NoError(t, err)
	for _, st := range list {
		require.Equal(t, "down", st.State)
	}
	require.NoError(t, two.Down(wait, true))
	one.requireCheckedLoad(t, "window={warmup: 0s, measure: 200ms, cooldown: 0s}")
}

func TestExpiredPollKeepsTheIdentityOfAReplica(t *testing.T) {
	f := nodePoller{node: &node.Node{Metrics: "127.0.0.1:0"}, wrongNodeAnswered: true}
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	require.False(t, f.getJSON(expired, "/counters", nil))
	require.True(t, f.wrongNodeAnswered)
}
