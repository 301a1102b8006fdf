// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/largestate"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

// BenchmarkNewcomer measures the cost of adding a replica without state under full load: the time until that replica
// has caught up, and the fraction of its throughput that the cluster retains over at least ten seconds. All replicas
// share one machine's processors, including the new replica, which has the most work.
func BenchmarkNewcomer(b *testing.B) {
	for _, size := range []int{64 << 20, 256 << 20, 1 << 30} {
		b.Run(fmt.Sprintf("state=%dMiB", size>>20), func(b *testing.B) {
			for b.Loop() {
				seconds, share := measureCatchUp(b, size, 64)
				b.ReportMetric(seconds, "s-to-join")
				b.ReportMetric(share, "share")
			}
		})
	}
}

// measureCatchUp returns the seconds that a replica without state needs to catch up, and the relative throughput during
// that time. Throughput is measured for at least ten seconds.
func measureCatchUp(t testing.TB, size, clients int) (seconds, share float64) {
	const (
		steady = 500  // consecutive executed requests after which the replica counts as caught up
		near   = 1000 // allowed lag in requests; at first the replica receives old, queued messages
		window = 10 * time.Second
	)
	c := newCluster(t, 4, nil, clients)
	c.storageDir = t.TempDir()
	c.newApp = func() protocols.Application {
		return largestate.App{Application: micro.New(micro.Config{ReplyBytes: 8}), Size: size, Most: new(atomic.Int64)}
	}
	var reached atomic.Uint64
	for i := range 3 {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
		c.start(i, func(cfg *Config) {
			if i == 1 {
				cfg.Observer = func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
					if ev.Kind == protocols.EventExecuted {
						reached.Store(ev.Index)
					}
				}
			}
		})
	}
	c.startClients(0, 1<<30, 128)
	rate := func(until <-chan struct{}) float64 {
		begin, at, end := reached.Load(), time.Now(), time.After(window)
		<-until
		<-end
		return float64(reached.Load()-begin) / time.Since(at).Seconds()
	}
	there, row := make(chan struct{}), 0
	begun := make(chan struct{})
	close(begun)
	rate(begun)
	before, at := rate(begun), time.Now()
	c.start(3, func(cfg *Config) {
		cfg.Observer = func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
			switch ev.Kind {
			case protocols.EventTransfer:
				row = 0
			case protocols.EventExecuted:
				if ev.Index+near < reached.Load() {
					row = 0
				} else if row++; row == steady && seconds == 0 {
					seconds = time.Since(at).Seconds()
					close(there)
				}
			}
		}
	})
	during := rate(there)
	return seconds, during / before
}
