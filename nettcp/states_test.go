// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/harness/largestate"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads/micro"
	"github.com/edgebft/edgebft/xpaxos"
)

// TestLargeStates checks that four replicas together use less memory than the size of one state.
func TestLargeStates(t *testing.T) {
	testenv.Campaign(t)
	const size = 80 << 20
	require.Less(t, runWithLargeStates(t, size), int64(size))
}

// BenchmarkLargeStates measures the memory that four replicas need in addition to their application, in MB: the peak in
// use and the peak heap size. Neither grows with the state.
func BenchmarkLargeStates(b *testing.B) {
	for _, size := range []int{64 << 20, 256 << 20, 1 << 30} {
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

// TestLargeStatesInOtherProtocols checks the memory bound of TestLargeStates, under load, for protocols with their own
// replica implementations. Replicas recover both from their logs and by state transfer.
func TestLargeStatesInOtherProtocols(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("hashing large states is slow under the race detector; other tests cover this code with smaller states")
	}
	const size = 48 << 20
	aliph, azyzzyva, xft := composition.Aliph(pbft.Protocol()), composition.AZyzzyva(pbft.Protocol()), xpaxos.Protocol()
	for _, tc := range []struct {
		entry *protocols.Entry
		set   map[string]int64
	}{
		{&aliph, map[string]int64{"checkpoint": 64, "snapshot_every": 2048, "history_max": 128}},
		{&azyzzyva, map[string]int64{"checkpoint": 64, "snapshot_every": 2048, "history_max": 128}},
		{&xft, map[string]int64{"checkpoint": 64, "snapshot_every": 2048}},
	} {
		t.Run(tc.entry.Name, func(t *testing.T) {
			largestate.AwaitRest()
			var most atomic.Int64
			c := newClusterOf(t, tc.entry, tc.entry.Replicas(1), 1, tc.set, 1)
			c.storageDir = t.TempDir()
			c.newApp = func() protocols.Application {
				return largestate.App{Application: micro.New(micro.Config{ReplyBytes: 8}), Size: size, Most: &most}
			}
			// This helper starts replica i, and waits until it has executed a request beyond the given index.
			reaches := func(i int, index uint64) {
				there := make(chan struct{})
				var once sync.Once
				c.start(i, func(cfg *Config) {
					cfg.Observer = func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
						if ev.Kind == protocols.EventExecuted && ev.Index > index {
							once.Do(func() { close(there) })
						}
					}
				})
				<-there
			}
			const begin = 2500 // number of requests after which every replica has written a snapshot
			require.NoError(t, c.hostConfig(0).Storage.Prepare())
			for i := 1; i < c.n; i++ {
				require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
				c.start(i)
			}
			c.startClients(0, 1<<30, 64)
			reaches(0, begin)
			last := c.n - 1
			c.stop(c.hosts[last])
			reaches(last, 2*begin)
			c.stop(c.hosts[last])
			require.NoError(t, os.RemoveAll(c.hostConfig(protocols.NodeID(last)).Storage.Dir))
			reaches(last, 3*begin)
			t.Logf("%d MB in use at most", most.Load()/1e6)
			require.Positive(t, most.Load())
			require.Less(t, most.Load(), int64(size))
		})
	}
}

// runWithLargeStates makes a cluster write large snapshots, recover from them after a restart, and transfer them to a
// replica that lost its disk and to a replica with a corrupt snapshot. It returns the peak memory use in bytes.
func runWithLargeStates(t testing.TB, size int) int64 {
	largestate.AwaitRest()
	var most atomic.Int64
	c := newCluster(t, 4, map[string]int64{"checkpoint": 8, "snapshot_every": 64, "batch_max": 1}, 1, 1)
	c.storageDir = t.TempDir()
	c.newApp = func() protocols.Application {
		return largestate.App{Application: micro.New(micro.Config{ReplyBytes: 8}), Size: size, Most: &most}
	}
	c.startAll()
	c.startClients(0, 100, 88_000).wait(t) // exceeds the retained batches, so an empty replica needs a state transfer

	state := func(i int) string {
		list, err := filepath.Glob(filepath.Join(c.hostConfig(protocols.NodeID(i)).Storage.Dir, logDir, "journal", "*.body"))
		require.NoError(t, err)
		require.Len(t, list, 1)
		info, err := os.Stat(list[0])
		require.NoError(t, err)
		require.Greater(t, info.Size(), int64(size))
		return list[0]
	}
	for i, tc := range []struct {
		name     string
		harm     func(i int)
		fetches  bool // the replica needs a state transfer
		reported int32
	}{
		{"restart", func(i int) { state(i) }, false, 0},
		{"lost disk", func(i int) { require.NoError(t, os.RemoveAll(c.hostConfig(protocols.NodeID(i)).Storage.Dir)) }, true, 0},
		{"damaged state", func(i int) {
			f, err := os.OpenFile(state(i), os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("damage"), int64(size/2))
			require.NoError(t, errors.Join(err, f.Close()))
		}, true, 1},
	} {
		c.stop(c.hosts[i])
		tc.harm(i)
		var reported atomic.Int32
		back, whole := make(chan uint64, 16), make(chan struct{}, 1)
		c.start(i, func(cfg *Config) {
			cfg.Damaged = func(string) { reported.Add(1) }
			cfg.Observer = func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
				if ev.Kind == protocols.EventTransfer && tc.fetches == (ev.Digest != protocols.Digest{}) {
					back <- ev.Index
				}
				if ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered {
					whole <- struct{}{}
				}
			}
		})
		require.GreaterOrEqual(t, <-back, uint64(64), tc.name)
		if tc.fetches { // only one of four members may be without its data at a time
			<-whole
		}
		require.Equal(t, tc.reported, reported.Load(), tc.name)
	}
	c.startClients(1, 100, 64).wait(t)
	return most.Load()
}
