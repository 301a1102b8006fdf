// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// BenchmarkCity executes the full mix, cover and firmware included, on a ledger of 10,000 devices: the 250,000
// transactions and ticks of 20 s of a load, made before and with signatures that count as verified. It asks
// for the root after every 256. Like BenchmarkMarket of package market it counts transactions by second of a core,
// garbage collection included, and by second of the fastest tenth of the batches.
func BenchmarkCity(b *testing.B) {
	cfg := tableConfig("whole city")
	cfg.Devices, cfg.Clients, cfg.Tick, cfg.Services, cfg.Epochs, cfg.Params = 10_000, 64, 100*time.Millisecond, 400, 11, retain(5000)
	s := newStage(b, cfg, modelled())
	var ops [][]byte
	s.applied = func(op, _ []byte) { ops = append(ops, op) }
	var g *Generator
	var err error
	s.load, err = load.NewClosed(load.ClosedConfig{Config: s.config(&g)})
	require.NoError(b, err)
	s.play(cfg.Clients, 20*time.Second)
	require.Less(b, g.Stats().Rejected*1000, g.Stats().Sent)
	world, root := s.world, s.state.Root()
	*s = stage{} // the collector is not to look at a second ledger

	var used time.Duration
	var batches []time.Duration
	for b.Loop() {
		b.StopTimer()
		app := world.Application()
		runtime.GC()
		b.StartTimer()
		used -= cpuTime(b)
		batches = execute(app, ops, batches)
		used += cpuTime(b)
		require.Equal(b, root, app.Root())
	}
	slices.Sort(batches)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(b.N*len(ops))/used.Seconds(), "tx/s/core")
	b.ReportMetric(256/batches[len(batches)/10].Seconds(), "tx/s/undisturbed")
}

// execute applies operations, and appends how long each batch of 256 took.
func execute(app protocols.Application, ops [][]byte, batches []time.Duration) []time.Duration {
	began := time.Now()
	for i, op := range ops {
		app.Apply(op, func(protocols.SigCheck) bool { return true })
		if i%256 == 255 {
			app.Release(app.Version())
			app.Root()
			now := time.Now()
			batches, began = append(batches, now.Sub(began)), now
		}
	}
	return batches
}

// cpuTime is what this process has used.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
