// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// BenchmarkCity executes the full mix, including insurance and firmware, on a ledger of 10,000 devices. It replays the
// 250,000 transactions and ticks of a 20 s load, which are generated in advance, and skips signature verification. It
// computes the root every 256 operations, every 1,024 (as often as PBFT certifies a block), every 8,192 (as often as
// PBFT takes a checkpoint under load), or never (0). It reports transactions per CPU second, including garbage
// collection.
func BenchmarkCity(b *testing.B) {
	cfg := singleFamilyConfig("whole city")
	cfg.Devices, cfg.Clients, cfg.Tick, cfg.Services, cfg.Epochs, cfg.Params = 10_000, 64, 100*time.Millisecond, 400, 11, retentionParams(5000)
	s := newTestHost(b, cfg, modelledScheme())
	var ops [][]byte
	s.onApplied = func(op, _ []byte) { ops = append(ops, op) }
	var g *Generator
	var err error
	s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
	require.NoError(b, err)
	s.runLoad(cfg.Clients, 20*time.Second)
	require.Less(b, g.Stats().Rejected*1000, g.Stats().Sent)
	world, root := s.world, s.state.Root()
	*s = testHost{} // so that the garbage collector does not scan a second ledger

	for _, every := range []int{256, 1024, 8192, 0} {
		b.Run(fmt.Sprint("root every ", every), func(b *testing.B) {
			var used time.Duration
			for b.Loop() {
				b.StopTimer()
				app := world.Application()
				runtime.GC()
				b.StartTimer()
				used -= proc.CPUTime()
				execute(app, ops, every)
				used += proc.CPUTime()
				require.Equal(b, root, app.Root())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(b.N*len(ops))/used.Seconds(), "tx/s/core")
		})
	}
}

// execute applies ops and computes the state root periodically. The parameter every is the number of operations between
// two roots; 0 computes none.
func execute(app protocols.Application, ops [][]byte, every int) {
	for i, op := range ops {
		app.Apply(op, func(protocols.SigCheck) bool { return true })
		if i%256 == 255 {
			app.Release(app.Version())
		}
		if every != 0 && i%every == every-1 {
			app.Root()
		}
	}
}
