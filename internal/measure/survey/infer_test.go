// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/netsim/topology"
)

// surveyOf measures a simulated network of four boards. Its arguments are YAML fragments.
func surveyOf(t *testing.T, channel, board, thirdBoard, controller string, wireless bool) *Measurements {
	top, err := topology.Parse("truth", fmt.Appendf(nil, `schema: 1
name: truth
doc: the network to recover
links:
  free: {up: unlimited, down: unlimited}
  wire: {up: 2Mbit/s, down: 2Mbit/s, buffer: 20000}
  slow: {up: 500kbit/s, down: 1Mbit/s, buffer: 20000}
  fast: {up: 5Mbit/s, down: 5Mbit/s, buffer: 20000}
channels: {%s}
places: [{name: a, %[2]s}, {name: b, %[2]s}, {name: c, %s}, {name: d, %[2]s}, {name: e, %[4]s}]
within: {rtt: {median: 10ms}}
default: {rtt: {median: 10ms}}
replicas: [a]
clients: [e]`, channel, board, thirdBoard, controller))
	require.NoError(t, err)
	m := &Measurements{boardNames: []string{"a", "b", "c", "d"}, wireless: []bool{wireless, wireless, wireless, wireless}}
	n := simulatedNetwork{topology: top}
	require.NoError(t, m.measureDelays(t.Context(), n))
	require.NoError(t, m.measureRates(t.Context(), n, func(string) {}))
	if !wireless {
		require.NoError(t, m.measureRTTsBySize(t.Context(), n))
		m.largeDatagramArrivals.FullQueue = 80 * time.Millisecond
	}
	return m
}

func TestInferRecoversSimulatedNetworks(t *testing.T) {
	const (
		on, wire     = "link: free, channel: x", "link: wire"
		plain, radio = "x: {kind: plain, rate: 4Mbit/s, queue: 40000}", "x: {rate: 13Mbit/s}"
		bucket       = "x: {kind: plain, rate: 4Mbit/s, queue: 40000, burst: 5000}"
	)
	for _, c := range []struct {
		name, channel, board, thirdBoard, controller string
		sharing                                      Sharing
		controllerShares                             bool
		rate, thirdUp, controllerUp, burst           float64
	}{
		{"switch", "", wire, wire, wire, Separate, false, 0, 2e6, 2e6, 0},
		{"unequal links", "", wire, "link: slow", "link: fast", Separate, false, 0, 500e3, 5e6, 0},
		{"hub", plain, on, on, on, Plain, true, 4e6, 0, 0, 0},
		{"token bucket", bucket, on, on, on, Plain, true, 4e6, 0, 0, 5000},
		{"hub with a slow board", plain, on, "link: slow, channel: x", on, Plain, true, 4e6, 500e3, 0, 0},
		{"controller outside", plain, on, on, "link: fast", Plain, false, 4e6, 0, 5e6, 0},
		{"Wi-Fi", radio, on, on, on, WiFi, true, 13e6, 0, 0, 0},
		{"Wi-Fi with a wired controller", radio, on, on, "link: free", WiFi, false, 13e6, 0, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := surveyOf(t, c.channel, c.board, c.thirdBoard, c.controller, c.channel == radio)
			x, err := Infer(t.Context(), m, nil)
			require.NoError(t, err)
			require.Equal(t, c.sharing, x.Sharing)
			require.Equal(t, c.controllerShares, x.ControllerShares)
			top, err := topology.Parse("inferred", x.Encode("boards"))
			require.NoError(t, err)
			near := func(want float64, got int64) {
				t.Helper()
				require.InDelta(t, want, got, want/10)
			}
			near(c.thirdUp, top.Places[2].Link.Up)
			near(c.controllerUp, top.Places[top.Clients[0]].Link.Up)
			near(c.burst, x.burstBytes)
			near(5e6, top.Paths[0][1].Quantile(500_000))
			near(5e6, top.Paths[0][0].Quantile(500_000))
			if c.rate > 0 {
				near(c.rate, top.Channels[0].Rate)
			}
			compared, err := x.Compare(t.Context())
			require.NoError(t, err)
			for _, p := range compared {
				require.InEpsilon(t, p.Measured, p.Simulated, 0.1, p.Probe)
			}
		})
	}
}

func TestInferGivesASlowBoardItsShareOfTheChannelsRate(t *testing.T) {
	const on = "link: free, channel: x"
	m := surveyOf(t, "x: {rate: 13Mbit/s}", on, on+", radio: {rate: 2.6Mbit/s}", on, true)
	// The systems report higher rates than the channel achieves.
	m.wireless, m.bitRates = append(m.wireless, true), []float64{26e6, 26e6, 5.2e6, 0, 26e6}
	m.boardHosts = []string{"pi1", "10.0.0.2", "fe80::1%wlan0", "pi4"}
	x, err := Infer(t.Context(), m, nil)
	require.NoError(t, err)
	require.Contains(t, string(x.Encode("boards")), "# reports 5.2 Mbit/s")
	top, err := topology.Parse("inferred", x.Encode("boards"))
	require.NoError(t, err)
	for place, want := range []float64{13e6, 13e6, 2.6e6, 13e6, 13e6} {
		require.InEpsilon(t, want, top.RadioOf(place).Rate, 0.1, place)
	}
	require.Zero(t, top.Places[2].Link.Up)
	require.Equal(t, "10.0.0.2", top.Places[1].Host)
}

func TestFramingFollowsFromPacketRates(t *testing.T) {
	for name, c := range map[string]struct {
		large, small float64
		want         int64
	}{
		"Ethernet":       {1e6 / 1466.0, 1e6 / 166.0, 38},
		"Linux shaper":   {1e6 / 1442.0, 1e6 / 142.0, 14},
		"bare IP":        {1e6 / 1428.0, 1e6 / 128.0, 1},
		"limited by CPU": {700, 1400, 0},
		"UDP blocked":    {0, 0, 0},
	} {
		m := Measurements{
			largeDatagramArrivals: hostprobe.Arrivals{PerSecond: c.large}, smallDatagramArrivals: hostprobe.Arrivals{PerSecond: c.small},
			smallDatagramBytes: 100,
		}
		require.Equal(t, c.want, m.inferFramingBytes(), name)
	}
}

func TestControllerOnABoardTransfersNothingOverLoopback(t *testing.T) {
	m := Measurements{boardNames: make([]string, 3), localBoards: []int{1}}
	out, in := m.peerFlows(m.controllerIndex())
	require.ElementsMatch(t, []flow{{3, 0}, {3, 2}, {0, 3}, {2, 3}}, append(out, in...))
	require.Equal(t, m.ringFlows(), m.allHostsFlows())
}

func TestPingRoundsCoverEveryPairOnce(t *testing.T) {
	for _, n := range []int{MinBoards, 3, 4, 7, MaxBoards} {
		m, seen := Measurements{boardNames: make([]string, n)}, map[flow]bool{}
		for _, round := range m.pingRounds() {
			for _, f := range round {
				require.False(t, seen[f] || seen[flow{f.to, f.from}] || f.to == m.controllerIndex(), "%v", f)
				seen[f] = true
			}
		}
		require.Len(t, seen, n*(n+1)/2)
	}
}

func TestSteadySlopeIgnoresSlowStartAndLossRecovery(t *testing.T) {
	for name, samples := range map[string][]int64{
		"steady":           {0, 10, 20, 30, 40, 50, 60, 70, 80},
		"slow start":       {0, 1, 11, 21, 31, 41, 51, 61, 71},
		"stall in between": {0, 10, 20, 30, 30, 30, 30, 70, 80},
		"stalls at ends":   {0, 0, 0, 30, 40, 50, 60, 60, 60},
	} {
		require.InDelta(t, 10, steadyBytesPerSample(samples), 0.01, name)
	}
}
