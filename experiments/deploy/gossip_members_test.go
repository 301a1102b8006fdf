// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	dissemination "github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const oneFreeRider = "gossip={nodes: 8, updates: 3, window: 1, expiry: 4, round: 500ms, free_riders: 13%}"

// A free rider is convicted, and a killed member is found unresponsive. PAG detects both only if the processes meet the
// deadlines within a round, so the test doubles the round length until it suits the machine's load. Whatever the round
// length, no correct member may be convicted of cheating.
func TestRunWithMembers(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("long: more than a dozen processes for several rounds; package run simulates the same members")
	}
	for round := 500 * time.Millisecond; round <= 4*time.Second; round *= 2 {
		g, files := runWithMembers(t, round)
		t.Logf("round of %v: delivery %v, verdicts %+v, files %v", round, g.Delivery.Mean, g.Verdicts, files)
		measured := g.Delivery.Mean > 0 && g.Upload.Mean > 0
		detected := g.Verdicts.Kinds["unbalanced"] == 1 && g.Verdicts.Kinds["unresponsive"] >= 1
		if measured && detected && files[".yaml"] == 1 && files[".verdict"] >= 2 {
			return
		}
	}
	t.Fatal("no run delivered updates and produced evidence against both the free rider and the killed member")
}

// runWithMembers returns the result and the number of evidence files by extension.
func runWithMembers(t *testing.T, round time.Duration) (*result.Gossip, map[string]int) {
	dir := t.TempDir()
	rounds := func(n int64) string { return fmt.Sprintf("%dms", n*round.Milliseconds()) }
	s := resolveScenario(t, "workload.kind=open", "workload.rate=20/s", "fsync=never", oneFreeRider,
		"gossip.round="+rounds(1),
		"window.warmup="+rounds(6), "window.measure="+rounds(6), "window.cooldown="+rounds(9),
		"faults=[{kind: crash, at: "+rounds(6)+", for: "+rounds(2)+", nodes: [m5]}]")
	out, err := Run(context.Background(), run.Catalog(), s,
		RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger()})
	require.NoError(t, err)
	requireCleanedUp(t, dir)
	require.Empty(t, out.Result.Safety.Violations)
	require.Equal(t, 6, out.Result.Gossip.Counted)
	files := map[string]int{}
	for _, a := range out.Attachments {
		if path.Dir(a.Name) == "gossip" {
			files[path.Ext(a.Name)]++
		}
	}
	return out.Result.Gossip, files
}

func TestFreeRiderConvictedBeforeTheLoadIsNotMissed(t *testing.T) {
	c := newCluster(t, "never", oneFreeRider, "window={warmup: 3s, measure: 3s, cooldown: 4500ms}")
	l, err := dissemination.NewLocal(c.Resolved())
	require.NoError(t, err)
	const round = 500 * time.Millisecond
	g := &gossipMeter{c: c, meter: l, roundDuration: round, skippedRounds: 10, roundZeroUnixNanos: int64(10 * round)}
	g.recordSuspicion(1, node.Suspicion{Node: 0, Kind: "unbalanced", Round: 2, At: int64(4 * round)})
	g.recordSuspicion(1, node.Suspicion{Node: 3, Kind: "unresponsive", Round: 2, At: int64(4 * round)})
	var r result.Result
	l.Report(&r, 3*time.Second, 1)
	require.Equal(t, map[string]int64{"unbalanced": 1}, r.Gossip.Verdicts.Kinds)
	require.Zero(t, r.Gossip.Verdicts.Missed)
	require.EqualValues(t, 2, r.Gossip.Verdicts.Delay.Max)
}
