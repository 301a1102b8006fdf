// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// With three nodes and cross-fault tolerance, only XPaxos fits, and the written scenario is valid. An unreachable
// latency limit is rejected with a suggestion of a feasible limit.
func TestChoose(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	dir := t.TempDir()
	choose := func(set ...string) (c chooseOutput, err error) {
		w, out := newCapturingIO()
		w.JSON = true
		set = append([]string{"name=three", "nodes=3", "faults=cross-fault", "topology=lan", "workload=micro", "rate=20/s", "tune=false"}, set...)
		err = Choose(context.Background(), w, ChooseOptions{Set: set, Sweep: SweepOptions{Results: dir, Jobs: 1}})
		require.NoError(t, json.Unmarshal(out.Bytes(), &c), "%v", err)
		return c, err
	}
	c, err := choose("latency=100ms")
	require.NoError(t, err)
	require.Equal(t, "xpaxos", c.Protocol)
	require.Equal(t, filepath.Join(dir, "three", "cluster.yaml"), c.Cluster)
	require.Contains(t, c.Unfit, unfitProtocol{"pbft", "needs 4 nodes for f = 1, but the cluster has 3"})
	require.Positive(t, c.Measured[0].Margin)
	_, err = loadScenario(run.Catalog(), c.Cluster, nil)
	require.NoError(t, err)
	_, err = os.Stat(filepath.Join(dir, "three", "report.html"))
	require.NoError(t, err)

	// An existing file is not overwritten.
	mine := filepath.Join(dir, "mine.yaml")
	require.NoError(t, os.WriteFile(mine, []byte("mine"), 0o644))
	w, _ := newCapturingIO()
	set := []string{"name=three", "nodes=3", "faults=cross-fault", "topology=lan", "workload=micro", "rate=20/s", "latency=100ms", "tune=false"}
	err = Choose(context.Background(), w, ChooseOptions{Set: set, Sweep: SweepOptions{Results: dir, Jobs: 1}, Out: mine})
	require.Equal(t, exit.Usage, exit.Code(err))
	text, err := os.ReadFile(mine)
	require.NoError(t, err)
	require.Equal(t, "mine", string(text))

	c, err = choose("latency=1ms", "name=hurry")
	require.Equal(t, exit.Liveness, exit.Code(err))
	require.Empty(t, c.Protocol)
	require.Contains(t, c.Change, "xpaxos would fit with 99th percentile up to ")
}
