// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
)

// measuredOperations is the number of operations in a measurement. They take about 40 s.
const measuredOperations = 1000

// BenchmarkLeaves measures the validators' upload, and the time from a block's certificate until 99 % of the leaves
// have applied it. Each case has 12 relays, a new cluster and the same load.
func BenchmarkLeaves(b *testing.B) {
	for _, leaves := range []int{20, 200} {
		b.Run(strconv.Itoa(leaves), func(b *testing.B) {
			c := newCluster(b, "pbft", "--relays", "12")
			c.daemonProgram = "edgebftd"
			c.startRemainingNodes()
			c.addLeaves("leaf-a", leaves)
			c.awaitEach(c.leaves, "has a relay", func(s follow.Status) bool { return s.Upstream > 0 })
			c.awaitGossipStatus(relay.Member, c.relays...)
			uploaded := c.validatorUploadTotal()
			c.startLoad()
			c.await("the operations are ordered", func() bool { return c.height() >= measuredOperations })
			b.ReportMetric((c.validatorUploadTotal()-uploaded)/float64(c.height()), "validator-B/tx")
			c.pauseLoad()
			c.awaitEqualRoots()

			delays := c.blockDelays()
			b.ReportMetric(percentile(delays, 50).Seconds(), "delay-p50-s")
			b.ReportMetric(percentile(delays, 99).Seconds(), "delay-p99-s")
			b.ReportMetric(percentile(delays, 100).Seconds(), "delay-max-s")
			var gossiped, all uint64
			for _, name := range c.relays {
				s := c.status(name)
				gossiped, all = gossiped+s.Offered, all+s.Offered+s.Pulled
			}
			b.ReportMetric(100*float64(gossiped)/float64(all), "%-through-PAG")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkMemory measures the peak resident memory of one relay with 200 leaves, and of a leaf in its own process.
// Large operations first fill the relay's block store, so that the other leaves all fetch a state at once.
func BenchmarkMemory(b *testing.B) {
	const fillBytes, operationBytes = 32 << 20, 32 << 10
	c := newCluster(b, "pbft", "--relays", "1")
	c.daemonProgram = "edgebftd"
	c.startRemainingNodes()
	alone := c.addLeaves("leaf-a", 1)[0]
	c.orderBlocks(20)
	c.awaitEqualRoots()
	for range fillBytes / operationBytes {
		response, err := http.Post(c.url("relay-0", "/v1/invoke"), "", bytes.NewReader(make([]byte, operationBytes)))
		require.NoError(b, err)
		require.NoError(b, response.Body.Close())
		require.Equal(b, http.StatusOK, response.StatusCode)
	}
	c.addLeaves("leaf-b", 199)
	target := c.height() + measuredOperations
	c.startLoad()
	c.awaitEach(c.leaves, "follows the load", func(s follow.Status) bool { return s.Applied >= target })
	c.awaitEach(c.relays, "serves all leaves", func(s follow.Status) bool { return s.Peers == len(c.leaves) })
	b.ReportMetric(c.peakMB("relay-0"), "relay-MB")
	b.ReportMetric(c.peakMB(alone), "leaf-MB")
	b.ReportMetric(0, "ns/op")
}

// sumMatches adds the numbers that a pattern captures in a text.
func (c *cluster) sumMatches(pattern string, text []byte) (total float64) {
	matches := regexp.MustCompile(pattern).FindAllSubmatch(text, -1)
	require.NotEmpty(c.t, matches, pattern)
	for _, match := range matches {
		n, err := strconv.ParseFloat(string(match[1]), 64)
		require.NoError(c.t, err)
		total += n
	}
	return total
}

func (c *cluster) validatorUploadTotal() (total float64) {
	for _, name := range c.replicas {
		total += c.sumMatches(`(?m)^edgebft_bytes_out_total\S* (\S+)$`, c.get(name, "/metrics"))
	}
	return total
}

func (c *cluster) peakMB(process string) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.processes[process].Process.Pid))
	require.NoError(c.t, err)
	return c.sumMatches(`VmHWM:\s+(\d+) kB`, status) * 1024 / 1e6
}

// blockTimes maps each block height to the times at which the given processes logged the message for that height.
func (c *cluster) blockTimes(message string, processes []string) map[uint64][]time.Time {
	times := map[uint64][]time.Time{}
	for _, name := range processes {
		if c.processes[name] == nil {
			continue
		}
		for line := range strings.Lines(c.readFile(name, "log")) {
			var entry struct {
				Time   time.Time
				Msg    string
				Height uint64
			}
			if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == message {
				times[entry.Height] = append(times[entry.Height], entry.Time)
			}
		}
	}
	return times
}

// blockDelays returns, for each block, the time from its first certificate until 99 % of the leaves have applied it.
func (c *cluster) blockDelays() (delays []time.Duration) {
	applied := c.blockTimes("applied", c.leaves)
	for height, certified := range c.blockTimes("certified", c.replicas) {
		var arrivals []time.Duration
		for _, at := range applied[height] {
			arrivals = append(arrivals, at.Sub(slices.MinFunc(certified, time.Time.Compare)))
		}
		require.Equal(c.t, len(c.leaves), len(arrivals), "leaves that applied the block at height %d", height)
		delays = append(delays, percentile(arrivals, 99))
	}
	return delays
}

func percentile(values []time.Duration, p int) time.Duration {
	slices.Sort(values)
	return values[(len(values)*p+99)/100-1]
}
