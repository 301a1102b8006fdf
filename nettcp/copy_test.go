// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/largestate"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// TestCopiesOfLargeStates checks that neither a replica nor the client holds the whole state in memory during a backup.
func TestCopiesOfLargeStates(t *testing.T) {
	testenv.Campaign(t)
	const size = 64 << 20
	most, _, _, _ := backUpLargeState(t, size, 2000, 0) // a finite load keeps memory use independent of machine speed
	t.Logf("%d MB in use at most", most/1e6)
	require.Less(t, most, int64(size))
}

// BenchmarkCopyOfLargeState measures the duration and memory use of a backup of a large state under load, and the
// throughput before and during the backup.
func BenchmarkCopyOfLargeState(b *testing.B) {
	for _, size := range []int{64 << 20, 1 << 30} {
		b.Run(fmt.Sprintf("state=%dMiB", size>>20), func(b *testing.B) {
			for b.Loop() {
				most, took, before, during := backUpLargeState(b, size, 1<<30, time.Second)
				b.ReportMetric(float64(most)/1e6, "MB-in-use")
				b.ReportMetric(took.Seconds(), "s/copy")
				b.ReportMetric(before, "requests/s-before")
				b.ReportMetric(during, "requests/s-during")
			}
		})
	}
}

// fileState is a snapshot that is stored in a file.
type fileState struct{ *os.File }

func (s fileState) Size() int64 {
	info, err := s.Stat()
	if err != nil {
		panic(err)
	}
	return info.Size()
}

func (s fileState) Release() { _ = s.Close() }

// backUpLargeState backs up a state of the given size in bytes while each client sends the given number of requests.
// The parameter measure is how long the baseline throughput is measured before the backup.
func backUpLargeState(t testing.TB, size, requests int, measure time.Duration) (most int64, took time.Duration, before, during float64) {
	largestate.AwaitRest()
	var used atomic.Int64
	c := newCluster(t, 4, map[string]int64{"snapshot_every": 100_000}, 8, 1)
	c.storageDir = t.TempDir()
	c.newApp = func() protocols.Application {
		return largestate.App{Application: micro.New(micro.Config{ReplyBytes: 8}), Size: size, Most: &used}
	}
	keeper := c.dir.Clients[1].First
	c.backupClients = protocols.Group{keeper}
	c.startAll()
	load := c.startClients(0, requests, 64)
	count := func() int {
		load.mu.Lock()
		defer load.mu.Unlock()
		return len(load.samples)
	}
	rate := func(until func() bool) (float64, time.Duration) {
		begin, n := time.Now(), count()
		for !until() {
			time.Sleep(time.Millisecond)
		}
		d := time.Since(begin)
		return float64(count()-n) / d.Seconds(), d
	}
	testenv.Eventually(t, "the load has started", func() bool { return count() != 0 })
	begin := time.Now()
	before, _ = rate(func() bool { return time.Since(begin) >= measure })

	h, err := New(c.hostConfig(keeper))
	require.NoError(t, err)
	cfg := c.config(keeper)
	came := make(chan *smr.Certificate, 1)
	var state protocols.State
	copier := &smr.Copier{
		Config: cfg, Holder: 3,
		NewState: func() protocols.State {
			f, err := os.Create(filepath.Join(t.TempDir(), "state"))
			require.NoError(t, err)
			return fileState{f}
		},
		Done: func(c *smr.Certificate, s protocols.State) {
			state = s
			came <- c
		},
	}
	require.NoError(t, h.AddClients(ClientsSpec{First: keeper, Count: 1, New: func(protocols.NodeID) protocols.Client { return copier }}))
	require.NoError(t, h.Start())
	defer c.stop(h)
	during, took = rate(func() bool { return len(came) > 0 })
	cert := <-came
	_, err = smr.Revive(h.clientPools[0].envs[0].Auth(), cfg, c.entry.Outstanding, state, cert.State)
	require.NoError(t, err)
	state.Release()
	return used.Load(), took, before, during
}
