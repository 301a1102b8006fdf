// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

const (
	benchCallers, benchBytes   = 64, 64
	benchWarmup, benchDuration = time.Second, 2 * time.Second
)

// BenchmarkAgainstLoad alternates between "edgebft load" and the library on one cluster, with the same closed-loop
// load. Small requests and no fsync make the client's share of the work large. Run it with -benchtime 5x.
func BenchmarkAgainstLoad(b *testing.B) {
	for _, protocol := range mainProtocols {
		b.Run(protocol, func(b *testing.B) {
			cl := startCluster(b, fmt.Sprintf("--protocol %s --workload micro --clients %d --set workload.request_bytes=%dB",
				protocol, benchCallers, benchBytes))
			var load, library float64
			for b.Loop() {
				load += measureLoadCommand(b, cl)
				library += libraryThroughput(b, cl)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(load/float64(b.N), "load-ops/s")
			b.ReportMetric(library/float64(b.N), "library-ops/s")
			b.ReportMetric(100*library/load, "%-of-load")
		})
	}
}

func measureLoadCommand(b *testing.B, cl cluster) float64 {
	var result struct {
		Throughput float64 `json:"throughput_tps"`
	}
	out := cl.run(fmt.Sprintf("load --json --results %s --set window.warmup=%v --set window.measure=%v",
		b.TempDir(), benchWarmup, benchDuration))
	require.NoError(b, json.Unmarshal(out, &result))
	require.Positive(b, result.Throughput)
	return result.Throughput
}

func libraryThroughput(b *testing.B, cl cluster) float64 {
	c, ctx := dial(b, cl.path("clients-0")), timeoutContext(b)
	defer c.Close()
	var (
		callers   errgroup.Group
		completed atomic.Int64
	)
	start, op := time.Now().Add(benchWarmup), make([]byte, benchBytes)
	for range benchCallers {
		callers.Go(func() error {
			for {
				_, err := c.Invoke(ctx, op)
				if elapsed := time.Since(start); err != nil || elapsed >= benchDuration {
					return err
				} else if elapsed >= 0 {
					completed.Add(1)
				}
			}
		})
	}
	require.NoError(b, callers.Wait())
	return float64(completed.Load()) / benchDuration.Seconds()
}
