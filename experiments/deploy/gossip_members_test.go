// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/testenv"
)

// Members are processes: a free rider is convicted, and one that is killed only taken for dead and
// let in again. It takes some seconds, because disputes last for three rounds and rounds for as long as
// a busy machine may make a process wait.
func TestRunWithMembers(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("long: more than a dozen processes for several rounds; package run simulates the same members")
	}
	dir := t.TempDir()
	s := resolved(t, "workload.kind=open", "workload.rate=20/s", "fsync=never", "window.warmup=3s", "window.measure=3s", "window.cooldown=4500ms",
		"gossip={nodes: 8, updates: 3, window: 1, expiry: 4, round: 500ms, free_riders: 13%}",
		"faults=[{kind: crash, at: 3s, for: 1s, nodes: [m5]}]")
	out, err := Run(context.Background(), run.Catalog(), s, RunOptions{Dir: dir, Daemon: daemon(t), Logger: quiet()})
	require.NoError(t, err)
	nothingLeft(t, dir)
	g := out.Result.Gossip
	t.Logf("%+v", *g)
	require.Equal(t, 6, g.Counted)
	require.Positive(t, g.Delivery.Mean)
	require.Positive(t, g.Upload.Mean)
	require.EqualValues(t, 1, g.Verdicts.Kinds["unbalanced"], "the free rider")
	require.GreaterOrEqual(t, g.Verdicts.Kinds["unresponsive"], int64(1), "m5, and who had to wait too long")
	require.Empty(t, out.Result.Safety.Violations)
	files := map[string]int{}
	for _, a := range out.Attachments {
		if path.Dir(a.Name) == "gossip" {
			files[path.Ext(a.Name)]++
		}
	}
	require.Equal(t, 1, files[".yaml"])
	require.GreaterOrEqual(t, files[".verdict"], 2)
}
