// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	osproc "github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// randomEventDelay draws the time increment for the hold model of queue benchmarks: 60 % LAN, 35 % WAN, 5 % timers.
func randomEventDelay(u uint64) int64 {
	switch p := uniformBelow(u, 100); {
	case p < 60:
		return 250_000 + int64(uniformBelow(mix64(u), 500_000))
	case p < 95:
		return 20_000_000 + int64(uniformBelow(mix64(u), 180_000_000))
	default:
		return 1_000_000_000 + int64(uniformBelow(mix64(u), 1_000_000_000))
	}
}

// BenchmarkQueue measures one pop and one push at several queue sizes.
func BenchmarkQueue(b *testing.B) {
	for _, pending := range []int{1e3, 1e5, 1e6} {
		for _, name := range []string{"radix", "heap"} {
			b.Run(fmt.Sprintf("%s/%d", name, pending), func(b *testing.B) {
				var q queue = new(radixHeap)
				if name == "heap" {
					q = new(binaryHeap)
				}
				u := uint64(1)
				for i := range pending {
					u = mix64(u + 1)
					q.push(event{at: randomEventDelay(u), key: u, src: int32(i)})
				}
				for range 2 * pending { // warm the queue up to its steady state
					e := q.pop()
					u = mix64(u + 1)
					e.at += randomEventDelay(u)
					e.key = u
					q.push(e)
				}
				b.ReportAllocs()
				b.ResetTimer()
				from := osproc.CPUTime()
				for range b.N {
					e := q.pop()
					u = mix64(u + 1)
					e.at += randomEventDelay(u)
					e.key = u
					q.push(e)
				}
				b.ReportMetric(float64((osproc.CPUTime()-from).Nanoseconds())/float64(b.N), "cpu-ns/event")
			})
		}
	}
}

// BenchmarkPBFTPattern measures the kernel under the message pattern of PBFT with a
// trivial handler: deliveries per second, and memory.
func BenchmarkPBFTPattern(b *testing.B) {
	for _, c := range []struct {
		n       int
		profile *profile.Profile
		cores   int
		mode    Mode
		jitter  time.Duration
	}{
		{4, nil, 1, Auto, 0},
		{4, testProfile(), 1, Fast, 0},
		{4, testProfile(), 1, Exact, 0},
		{4, testProfile(), 4, Auto, 0},
		{4, testProfile(), 4, Auto, 100 * time.Microsecond},
		{128, testProfile(), 1, Auto, 200 * time.Microsecond},
		{1000, testProfile(), 1, Auto, 0},
		{1000, testProfile(), 1, Auto, 200 * time.Microsecond},
		{1000, testProfile(), 4, Auto, 200 * time.Microsecond},
	} {
		name := fmt.Sprintf("n=%d/costs=%v/cores=%d/%s/jitter=%v", c.n, c.profile != nil, c.cores, c.mode, c.jitter)
		b.Run(name, func(b *testing.B) {
			var before, after runtime.MemStats
			deliveries := uint64(0)
			peak := uint64(0)
			cpu := time.Duration(0)
			for range b.N {
				runtime.GC()
				runtime.ReadMemStats(&before)
				b.StopTimer()
				p := c.profile
				if p != nil {
					q := *p
					q.Cores = c.cores
					p = &q
				}
				cfg := Config{Seed: 1, Mode: c.mode, Profile: p, Topology: flatTopology(10, 250*time.Microsecond, 1e10)}
				if c.jitter > 0 {
					cfg.Topology = jitteredTopology(10, 250*time.Microsecond, c.jitter, 1e10)
				}
				s, err := newPBFTSim(cfg, c.n, max(1, 16/c.n), nil)
				require.NoError(b, err)
				s.load.maxOps = uint64(max(2, 200_000/(c.n*c.n)))
				b.StartTimer()
				from := osproc.CPUTime()
				require.NoError(b, s.Run(protocols.Time(1000*time.Second)))
				cpu += osproc.CPUTime() - from
				b.StopTimer()
				runtime.ReadMemStats(&after)
				st := s.Stats()
				deliveries += st.Deliveries
				peak = max(peak, after.HeapAlloc-min(before.HeapAlloc, after.HeapAlloc))
				b.StartTimer()
			}
			b.ReportMetric(float64(deliveries)/cpu.Seconds(), "deliveries/cpu-s")
			b.ReportMetric(float64(cpu.Nanoseconds())/float64(deliveries), "cpu-ns/delivery")
			b.ReportMetric(float64(peak)/1e6, "MB")
		})
	}
}

// BenchmarkSmallRun builds a four-replica cluster and runs a few requests with a fault, like one of the thousands of
// runs of an exploration.
func BenchmarkSmallRun(b *testing.B) {
	b.ReportAllocs()
	table := testTable()
	from := osproc.CPUTime()
	for i := range b.N {
		s, err := newPBFTSim(Config{Seed: uint64(i), Table: table, Topology: jitteredTopology(1, 100*us, 50*us, 0), Faults: []Fault{{Kind: FaultPause, At: protocols.Time(ms), For: ms, Nodes: ids(2)}}},
			4, 1, nil)
		require.NoError(b, err)
		s.load.maxOps = 10
		require.NoError(b, s.Run(protocols.Time(20*ms)))
		require.Len(b, s.samples, 10)
	}
	b.ReportMetric(float64(b.N)/(osproc.CPUTime()-from).Seconds(), "runs/cpu-s")
}
