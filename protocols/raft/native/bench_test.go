// SPDX-License-Identifier: Apache-2.0

package native

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/protocols"
)

const (
	opBytes = 128
	// longTimeout is an election timeout that does not expire even on a busy machine. A leader change would lose the
	// requests in flight.
	longTimeout = 3 * time.Second
)

// BenchmarkRaft compares the bare library, over its own TCP transport, with this package's adapter, which adds TLS, the
// client table, the application and replies (which no client receives). Three replicas run in one process, with entries
// of 128 B, an in-memory log, and window requests in flight, submitted at the leader. The adapter is also measured with
// a synced log.
//
//	go test ./protocols/raft/native -run '^$' -bench Raft -benchtime 100000x -count 5
func BenchmarkRaft(b *testing.B) {
	for _, window := range []int{1024, 64} {
		b.Run(fmt.Sprintf("library/window=%d", window), func(b *testing.B) { benchmarkLibrary(b, window) })
		for _, batch := range []int64{1, 16} {
			b.Run(fmt.Sprintf("adapter/window=%d/batch_max=%d", window, batch), func(b *testing.B) { benchmarkAdapter(b, "", window, batch) })
			b.Run(fmt.Sprintf("adapter/window=%d/batch_max=%d/log", window, batch), func(b *testing.B) { benchmarkAdapter(b, b.TempDir(), window, batch) })
		}
	}
}

func report(b *testing.B, start time.Time, used time.Duration) {
	b.ReportMetric(float64(b.N)/time.Since(start).Seconds(), "op/s")
	b.ReportMetric(float64((proc.CPUTime()-used).Nanoseconds())/1e3/float64(b.N), "cpu-us/op")
}

// noopFSM is a state machine that does nothing.
type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) ApplyBatch(logs []*raft.Log) []any   { return make([]any, len(logs)) }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return &fsmSnapshot{}, nil }
func (noopFSM) Restore(r io.ReadCloser) error       { return r.Close() }

func benchmarkLibrary(b *testing.B, window int) {
	o, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(b, err)
	var servers raft.Configuration
	var nodes []*raft.Raft
	var transports []*raft.NetworkTransport
	for i := range 3 {
		t, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 3, rpcTimeout, hclog.NewNullLogger())
		require.NoError(b, err)
		transports = append(transports, t)
		servers.Servers = append(servers.Servers, raft.Server{ID: serverID(protocols.NodeID(i), 0), Address: t.LocalAddr()})
	}
	for i := range 3 {
		conf := raft.DefaultConfig()
		conf.LocalID, conf.Logger = servers.Servers[i].ID, hclog.NewNullLogger()
		conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = longTimeout, longTimeout, longTimeout/2
		conf.CommitTimeout, conf.MaxAppendEntries, conf.BatchApplyCh = o.Duration("commit_timeout"), o.Int("max_append_entries"), o.Bool("batch_apply")
		conf.SnapshotThreshold, conf.SnapshotInterval = uint64(o.Int("snapshot_every")), o.Duration("snapshot_interval")
		store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		require.NoError(b, raft.BootstrapCluster(conf, store, store, snaps, transports[i], servers))
		r, err := raft.NewRaft(conf, noopFSM{}, store, store, snaps, transports[i])
		require.NoError(b, err)
		nodes = append(nodes, r)
	}
	defer func() {
		for i, r := range nodes {
			require.NoError(b, r.Shutdown().Error())
			require.NoError(b, transports[i].Close())
		}
	}()
	var leader *raft.Raft
	for leader == nil {
		time.Sleep(time.Millisecond)
		for _, r := range nodes {
			if r.State() == raft.Leader {
				leader = r
			}
		}
	}
	require.NoError(b, leader.Barrier(0).Error())
	b.ResetTimer()
	start, used := time.Now(), proc.CPUTime()
	futures := make(chan raft.ApplyFuture, window)
	done := make(chan error, 1)
	go func() {
		for f := range futures {
			if err := f.Error(); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	for range b.N {
		futures <- leader.Apply(make([]byte, opBytes), 0)
	}
	close(futures)
	require.NoError(b, <-done)
	report(b, start, used)
}

func benchmarkAdapter(b *testing.B, storage string, window int, batch int64) {
	c := newCluster(b, 3, 1, storage, map[string]int64{"window": int64(window), "batch_max": batch, "election_timeout": int64(longTimeout)})
	executed := make(chan struct{}, window)
	if storage != "" {
		c.prepareDisks()
	}
	for i := range c.n {
		c.start(i)
	}
	c.waitUntil("a leader", func() bool {
		return c.currentLeader() >= 0 && c.replicas[c.currentLeader()].lib.raft.State() == raft.Leader
	})
	at := protocols.NodeID(c.currentLeader())
	c.mu.Lock()
	c.onExecute = func(node protocols.NodeID) {
		if node == at {
			<-executed
		}
	}
	c.mu.Unlock()
	host := c.replicas[at].host
	b.ResetTimer()
	start, used := time.Now(), proc.CPUTime()
	for i := range b.N {
		executed <- struct{}{} // blocks while the window is full
		// Inject the request as if another replica had forwarded it. There is one client per request in flight.
		host.Tell(&protocols.Request{Client: protocols.FirstClient + protocols.NodeID(i%window), Timestamp: uint64(i/window + 1), Op: make([]byte, opBytes)})
	}
	c.waitUntil("all are executed", func() bool { return len(executed) == 0 })
	report(b, start, used)
}
