// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
)

var (
	lagBenchDuration = flag.Duration("duration", time.Minute, "BenchmarkLag: duration of the measured load")
	lagBenchRate     = flag.Int("rate", 0, "BenchmarkLag: transactions per second; 0 is half of the measured peak")
	lagBenchRelays   = flag.Int("relays", minGossipRelays, "BenchmarkLag: number of relays; fewer than 5 do not gossip")
)

const (
	minGossipRelays = 5
	// peakLoadClients is the number of closed-loop clients that are used to measure the peak throughput.
	peakLoadClients = 1024
	lagWarmup       = 10 * time.Second
	// lagCooldown is how long the load continues after the measurement, while the last measured blocks reach the
	// followers.
	lagCooldown = 6 * time.Second
	// maxSimulatedTime limits the measured time of the simulation.
	maxSimulatedTime = time.Minute
)

const uniformTopology = `schema: 1
name: uniform
doc: constant delay between all hosts
links:
  access: {up: 10Gbit/s, down: 10Gbit/s, queue: 1073741824}
places:
  - {name: site, link: access}
within: {delay: {median: %s}}
replicas: [site]
clients: [site]
`

// BenchmarkLag measures whether relays and a leaf keep up with a marketplace whose hosts are 10 or 50 ms apart, one
// way.
//
// Block delay is the time from a block's first certificate until a follower has executed it, over all pairs of block
// and follower. It is reported for real processes and for a simulation of the same scenario.
//
// Lag refers to the slowest follower. It is reported both as the number of requests that the follower lacks when a
// block is certified, and as the time until it executes the block. Both are averaged over the first and over the last
// fifth of the measurement.
func BenchmarkLag(b *testing.B) {
	for _, name := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		for _, delay := range []string{"10ms", "50ms"} {
			b.Run(name+"/"+delay, func(b *testing.B) {
				topology := filepath.Join(b.TempDir(), "uniform.yaml")
				require.NoError(b, os.WriteFile(topology, fmt.Appendf(nil, uniformTopology, delay), 0o600))
				scenario := []string{"--protocol", name, "--topology", topology, "--workload", "market"}
				rate := *lagBenchRate
				if rate == 0 {
					peak := measurePeak(b, scenario)
					b.ReportMetric(peak, "peak-tx/s")
					rate = int(peak / 2)
				}
				scenario = append(scenario, "--rate", fmt.Sprintf("%d/s", rate))
				c := startWithFollowers(b, scenario)
				c.measureLag(b)
				c.simulateDelay(b, scenario)
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// runResult has the fields of a run's result that BenchmarkLag reports.
type runResult struct {
	Throughput float64 `json:"throughput_tps"`
	Gossip     struct {
		Coverage []struct {
			Percent int
			MS      *float64
		}
	}
}

// runMeasurement runs a measurement, and fails if it is invalid.
func (c *cluster) runMeasurement(line string, args ...string) (r runResult) {
	require.NoError(c.t, json.Unmarshal([]byte(c.run(line+" --json -q", args...)), &r))
	return r
}

// startWithFollowers starts a cluster with relays and one leaf.
func startWithFollowers(b *testing.B, scenario []string) *cluster {
	c := initCluster(b, append(slices.Clip(scenario), "--relays", strconv.Itoa(*lagBenchRelays))...)
	c.startRemainingNodes()
	c.addLeaves("leaf-a", 1)
	c.awaitEach(c.leaves, "has a relay", func(s follow.Status) bool { return s.Upstream > 0 })
	return c
}

// measurePeak returns the throughput of closed-loop clients. The followers run too, because they share the CPUs.
func measurePeak(b *testing.B, scenario []string) float64 {
	c := startWithFollowers(b, append(slices.Clip(scenario), "--clients", strconv.Itoa(peakLoadClients)))
	defer c.killAll()
	return c.runMeasurement("load --duration 15s --set window.warmup=" + lagWarmup.String()).Throughput
}

// measureLag runs the load, reports the metrics of the real processes and stops them.
func (c *cluster) measureLag(b *testing.B) {
	if len(c.relays) >= minGossipRelays {
		c.awaitGossipStatus(relay.Member, c.relays...)
	}
	load := c.runMeasurement(fmt.Sprintf("load --duration %v --set window.warmup=%v --set window.cooldown=%v",
		*lagBenchDuration, lagWarmup, lagCooldown))
	c.awaitEqualRoots()
	defer c.killAll()
	b.ReportMetric(load.Throughput, "tx/s")

	var gossiped, all, transfers uint64
	var followers []progress
	for _, name := range c.followers() {
		s := c.status(name)
		followers, transfers = append(followers, c.readProgress("applied", name)), transfers+s.Transfers
		if slices.Contains(c.relays, name) {
			gossiped, all = gossiped+s.Offered, all+s.Offered+s.Pulled
		}
	}
	b.ReportMetric(100*float64(gossiped)/float64(all), "%-through-PAG")
	b.ReportMetric(float64(transfers), "state-transfers")

	ledger := c.readProgress("certified", c.replicas...)
	end := ledger[len(ledger)-1].at.Add(-lagCooldown)
	start, fifth := end.Add(-*lagBenchDuration), *lagBenchDuration/5
	reportLag(b, "start", ledger.between(start, start.Add(fifth)), followers)
	reportLag(b, "end", ledger.between(end.Add(-fifth), end), followers)
	var delays []time.Duration
	for _, block := range ledger.between(start, end) {
		for _, f := range followers {
			delays = append(delays, f.delay(block))
		}
	}
	for _, p := range []int{50, 99} {
		b.ReportMetric(1000*percentile(delays, p).Seconds(), fmt.Sprintf("p%d-real-ms", p))
	}
}

func reportLag(b *testing.B, when string, blocks progress, followers []progress) {
	require.NotEmpty(b, blocks, "blocks at the %s of the load", when)
	var requests, seconds float64
	for _, block := range blocks {
		height, delay := block.height, time.Duration(0)
		for _, f := range followers {
			height, delay = min(height, f.heightAt(block.at)), max(delay, f.delay(block))
		}
		requests, seconds = requests+float64(block.height-height), seconds+delay.Seconds()
	}
	b.ReportMetric(requests/float64(len(blocks)), "lag-"+when+"-requests")
	b.ReportMetric(1000*seconds/float64(len(blocks)), "lag-"+when+"-ms")
}

func (c *cluster) simulateDelay(b *testing.B, scenario []string) {
	r := c.runMeasurement(fmt.Sprintf("sim --duration %v --set gossip.content=blocks --set gossip.nodes=%d --set gossip.leaves=%d",
		min(*lagBenchDuration, maxSimulatedTime), len(c.relays), len(c.leaves)), scenario...)
	for _, p := range r.Gossip.Coverage {
		if p.Percent == 50 || p.Percent == 99 {
			require.NotNil(b, p.MS, "fewer than %d %% of the simulated blocks arrived in time", p.Percent)
			b.ReportMetric(*p.MS, fmt.Sprintf("p%d-sim-ms", p.Percent))
		}
	}
}

// progress lists when each height was first reached, in ascending order.
type progress []heightReached

type heightReached struct {
	height uint64
	at     time.Time
}

func (c *cluster) readProgress(message string, processes ...string) (p progress) {
	times := c.blockTimes(message, processes)
	for _, height := range slices.Sorted(maps.Keys(times)) {
		p = append(p, heightReached{height, slices.MinFunc(times[height], time.Time.Compare)})
	}
	require.NotEmpty(c.t, p, "blocks %s by %v", message, processes)
	return p
}

func (p progress) countUntil(t time.Time) int {
	return sort.Search(len(p), func(i int) bool { return p[i].at.After(t) })
}

func (p progress) between(from, to time.Time) progress { return p[p.countUntil(from):p.countUntil(to)] }

func (p progress) heightAt(t time.Time) uint64 {
	if n := p.countUntil(t); n > 0 {
		return p[n-1].height
	}
	return 0
}

// delay returns the time from a block's certificate until the follower executed the block. The follower must have
// executed it already.
func (p progress) delay(block heightReached) time.Duration {
	return p[sort.Search(len(p), func(i int) bool { return p[i].height >= block.height })].at.Sub(block.at)
}
