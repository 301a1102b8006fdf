// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestRunMeasuresRelaysAndLeaves(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("long: a cluster with followers runs for several seconds")
	}
	dir := t.TempDir()
	set := []string{
		"workload.kind=open", "workload.rate=40/s", "fsync=never", "options.block=10",
		"window.warmup=1s", "window.measure=2s", "window.cooldown=4s",
		"gossip={content: blocks, nodes: 2, leaves: 3, round: 250ms}",
	}
	o := RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger()}
	_, err := Run(t.Context(), run.Catalog(), resolveScenario(t,
		append(set, "faults=[{kind: crash, nodes: [m2]}]")...), o)
	require.ErrorContains(t, err, "m2 is a leaf")

	out, err := Run(t.Context(), run.Catalog(), resolveScenario(t, set...), o)
	require.NoError(t, err)
	requireCleanedUp(t, dir)
	g := out.Result.Gossip
	require.Equal(t, 5, g.Counted)
	require.Positive(t, g.Delivery.Least)
	require.True(t, g.Blocks.Roots)
	require.Positive(t, g.Followers.LeafKbps)
	require.Greater(t, g.Followers.RelayKbps, g.Followers.LeafKbps)
	require.Empty(t, out.Result.Safety.Violations)
	for _, a := range out.Attachments {
		require.NotContains(t, string(a.Data), `"DEBUG"`)
	}
}
