// SPDX-License-Identifier: Apache-2.0

package native

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/largestate"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// TestLargeStates checks that three replicas together use less memory than the size of one state.
func TestLargeStates(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("hashing states of 64 MiB takes long under the race detector, and smaller ones take the same code path in TestCatchUpBySnapshot")
	}
	const size = 64 << 20
	require.Less(t, runWithLargeStates(t, size), int64(size))
}

// BenchmarkLargeStates reports the memory that three replicas need in addition to their application, in MB: the peak in
// use and the peak heap size. Neither grows with the state.
func BenchmarkLargeStates(b *testing.B) {
	for _, size := range []int{64 << 20, 256 << 20} {
		b.Run(fmt.Sprintf("state=%dMiB", size>>20), func(b *testing.B) {
			for b.Loop() {
				most := runWithLargeStates(b, size)
				require.Less(b, most, int64(64<<20))
				b.ReportMetric(float64(most)/1e6, "MB-in-use")
			}
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			b.ReportMetric(float64(m.HeapSys)/1e6, "MB-heap")
		})
	}
}

// runWithLargeStates makes replicas with large states write snapshots, restart from them, and send them to a replica
// that missed compacted entries, with and without its disk. It returns the peak number of bytes in use.
func runWithLargeStates(t testing.TB, size int) int64 {
	largestate.AwaitRest()
	var most atomic.Int64
	c := newCluster(t, 3, 1, t.TempDir(), map[string]int64{
		"batch_max": 1, "snapshot_every": 100, "trailing_logs": 64, "snapshot_interval": int64(5 * time.Millisecond), "election_timeout": int64(longTimeout),
	})
	c.wrapApp = func(a protocols.Application) protocols.Application {
		return largestate.App{Application: a, Size: size, Most: &most}
	}
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	c.waitUntil("a leader", func() bool {
		return c.currentLeader() >= 0 && c.replicas[c.currentLeader()].lib.raft.State() == raft.Leader
	})
	leader, sent := c.currentLeader(), uint64(0)
	ask := func(n int) { // submits requests as if another replica had forwarded them
		for range n {
			sent++
			c.replicas[leader].host.Tell(&protocols.Request{Client: protocols.FirstClient, Timestamp: sent, Op: make([]byte, 64)})
		}
		c.waitUntil("they are executed", func() bool { return c.executedCount(leader) >= sent })
	}
	snapshots := func(i int) []string {
		list, err := filepath.Glob(filepath.Join(c.disk(i).Dir, "native", "snapshots", "*", checksumFile))
		require.NoError(t, err)
		return list
	}
	ask(150)
	for i := range c.n {
		c.waitUntil("a snapshot", func() bool { return len(snapshots(i)) > 0 })
	}
	away := (leader + 1) % c.n
	for _, wipe := range []bool{false, true} {
		c.stopWith(c.hosts[away].Kill)
		has := c.replicas[away].lib.raft.LastIndex()
		for first := uint64(0); first <= has+1; { // until the leader has compacted the missing entries
			ask(200)
			var err error
			first, err = c.replicas[leader].lib.files[0].(*logStore).FirstIndex()
			require.NoError(t, err)
		}
		if wipe {
			require.NoError(t, os.RemoveAll(c.disk(away).Dir))
		}
		before := c.transferCount(away)
		c.start(away)
		c.waitUntil("it catches up", func() bool { return c.executedCount(away) >= sent })
		require.Greater(t, c.transferCount(away), before+1, "one transfer event at startup, one for the snapshot")
	}
	return most.Load()
}
