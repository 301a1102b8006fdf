// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const gatewayCallers, gatewayWarmup = 512, 3 * time.Second

var gatewayBenchDuration = flag.Duration("window", time.Minute, "measured time of each BenchmarkGateway")

// BenchmarkGateway writes 100-byte pairs through a gateway, with synced logs and callers that wait for their results.
// Run it with -benchtime 1x.
func BenchmarkGateway(b *testing.B) {
	value := strings.Repeat("v", 83)
	newPair := func() string { return fmt.Sprintf("%016x=%s", rand.Uint64(), value) }
	for _, protocol := range mainProtocols {
		start := func(b *testing.B, workload string) cluster {
			c := cluster{b, b.TempDir()}
			c.run("cluster init --protocol " + protocol + " --workload " + workload)
			b.Cleanup(func() { c.run("cluster down") })
			// On a small machine, building four large states can take longer than the command waits.
			testenv.Eventually(b, "the cluster is up", func() bool { return c.command("cluster up").Run() == nil })
			c.awaitHealthy()
			return c
		}
		b.Run(protocol+"/unsigned", func(b *testing.B) {
			measureGateway(b, start(b, "pairs").startGateway(""), func(int, int) string {
				return formatHTTPPost("/v1/invoke", "", newPair())
			})
		})
		b.Run(protocol+"/idempotent", func(b *testing.B) {
			measureGateway(b, start(b, "pairs").startGateway(""), func(int, int) string {
				return formatHTTPPost("/v1/invoke", fmt.Sprintf("Idempotency-Key: %036x\r\n", rand.Uint64()), newPair())
			})
		})
		b.Run(protocol+"/devices", func(b *testing.B) {
			c := start(b, "pairs")
			sensors := c.enrol(gatewayCallers)
			measureGateway(b, c.startGateway(""), func(i, n int) string { return sensors[i].signedRequest(n, newPair()) })
		})
		b.Run(protocol+"/attacked", func(b *testing.B) {
			c := start(b, "pairs")
			sensors, g := c.enrol(gatewayCallers), c.startGateway("")
			for _, s := range sensors { // four hostile connections for each device
				forged := strings.Replace(s.signedRequest(1, "a=b"), "a=b", "a=c", 1)
				for _, request := range slices.Repeat([]string{forged, newSensor("x"+s.name, s.cluster).signedRequest(1, "")}, 2) {
					go flood(g, request)
				}
			}
			measureGateway(b, g, func(i, n int) string { return sensors[i].signedRequest(n, newPair()) })
		})
		for _, keys := range []int{10_000, 1_000_000} {
			b.Run(fmt.Sprint(protocol, "/keys=", keys), func(b *testing.B) {
				measureGateway(b, start(b, fmt.Sprint("store-puts --set workload.keys=", keys)).startGateway(""),
					func(int, int) string {
						return formatHTTPPost("/v1/invoke", "", fmt.Sprintf("%016d%s", rand.IntN(keys), newPair()[:84]))
					})
			})
		}
	}
}

// flood repeats a request until the gateway stops.
func flood(g gateway, request string) {
	var c rawHTTPClient
	defer c.disconnect()
	for err := error(nil); err == nil; {
		_, _, err = c.send(g.url, request)
	}
}

// measureGateway runs closed-loop callers, and reports their throughput and latency. The function request builds a
// caller's n-th request; n starts at 1.
func measureGateway(b *testing.B, g gateway, request func(caller, n int) string) {
	var callers errgroup.Group
	start, latencies := time.Now().Add(gatewayWarmup), make([][]time.Duration, gatewayCallers)
	for i := range latencies {
		callers.Go(func() error {
			var c rawHTTPClient
			defer c.disconnect()
			for n := 1; ; n++ {
				sent := time.Since(start)
				if status, body, err := c.send(g.url, request(i, n)); status != http.StatusOK || body != "" || err != nil {
					return fmt.Errorf("status %d, body %q, error %v", status, body, err)
				}
				if now := time.Since(start); now >= *gatewayBenchDuration {
					return nil
				} else if now >= 0 {
					latencies[i] = append(latencies[i], now-sent)
				}
			}
		})
	}
	require.NoError(b, callers.Wait())
	all := slices.Concat(latencies...)
	slices.Sort(all)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(all))/gatewayBenchDuration.Seconds(), "writes/s")
	b.ReportMetric(1000*all[len(all)/2].Seconds(), "p50-ms")
	b.ReportMetric(1000*all[len(all)*99/100].Seconds(), "p99-ms")
}
