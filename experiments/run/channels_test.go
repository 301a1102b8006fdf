// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/measure/layers"
)

func TestMarketplaceFitsTheChannelWithDefaults(t *testing.T) {
	testenv.Slow(t)
	var cases []string
	for _, top := range []string{"site-2.4ghz", "site-5ghz", "site-wired"} {
		for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
			for _, app := range []string{"registrations", "auctions", "savs", "channels"} {
				cases = append(cases, fmt.Sprintf("{topology: %s, protocol: %s, workload: {app: %s}}", top, protocol, app))
			}
		}
	}
	for _, text := range testenv.Sample(cases, 3) {
		r := simulate(t, text, Options{}).Result
		state, reason := r.Judge()
		require.Equal(t, result.OK, state, "%s: %s", text, reason)
		require.Positive(t, r.Outcomes[0].Count, text)
		require.Zero(t, r.TimedOut+r.ViewChanges, text)
		c := r.Channels[0]
		require.Equal(t, 16, c.DeviceRadios, text)
		require.LessOrEqual(t, c.Utilization.Float(), 1.0, text)
		require.InEpsilon(t, c.Utilization.Float(), c.AirtimeMSPerReq.Float()*r.ThroughputTPS.Float()/1000, 0.001, text)
	}
}

func TestChannelIsTheBottleneckOfLargeRequests(t *testing.T) {
	r := simulate(t, "{protocol: pbft, topology: site-2.4ghz, clients: 64, workload: {request_bytes: 4kB}}", Options{}).Result
	require.Equal(t, "channel", r.Validity.Bottleneck)
	require.InDelta(t, 0.65, 2*8*r.Cost.BytesPerReq.Float()*r.ThroughputTPS.Float()/72.2e6, 0.2, "share of the bit rate, over two hops")
}

func TestTimeoutsFollowTheLoadOfTheChannel(t *testing.T) {
	delta := func(keys string) time.Duration {
		return resolveText(t, "{protocol: chain, "+keys+"}").Options.Resolved.Duration("delta")
	}
	busy := delta("topology: site-2.4ghz, clients: 4096")
	require.Greater(t, busy, time.Second, "4,096 requests to four replicas need that much airtime")
	require.Less(t, delta("topology: site-5ghz, clients: 4096"), busy/2)
	require.Equal(t, busy, delta("topology: site-2.4ghz, clients: 4096, workload: {think: 1m}"), "they start together")
	require.Less(t, delta("topology: site-2.4ghz, clients: 4096, workload: {kind: open, rate: 50/s}"), busy/4)
}

func TestScenariosMustFitTheChannel(t *testing.T) {
	for keys, want := range map[string]string{
		"client_hosts: 2004":  `test.yaml:4.*2008 stations.*limit is 2007; lower client_hosts by 1`,
		"transport: datagram": `test.yaml:4.*needs transport tcp`,
	} {
		s, err := scenario.Parse("test.yaml", []byte("protocol: pbft\ntopology: site-5ghz\nclients: 3000\n"+keys))
		require.NoError(t, err)
		require.Regexp(t, want, s.Resolve(Catalog()))
	}
	resolveText(t, "{protocol: pbft, topology: site-wired, clients: 3000, client_hosts: 2007}")
}

func TestRunWarnsIfClientHostsAreTheLimit(t *testing.T) {
	testenv.Slow(t)
	for keys, want := range map[string]string{
		"topology: t2-metro, client_hosts: 2": "of the client hosts limit the load",
		"topology: t1-site, client_hosts: 1":  "the TCP connections of the client hosts",
		"topology: t1-site, client_hosts: 32": "",
		"topology: site-2.4ghz":               "",
	} {
		r := simulate(t, "{protocol: xpaxos, clients: 128, duration: 5s, workload: {request_bytes: 1kB}, "+keys+"}", Options{}).Result
		warnings := strings.Join(r.Warnings, "\n")
		require.Contains(t, warnings, want, keys)
		require.Equal(t, want != "", strings.Contains(warnings, "raise client_hosts"), keys)
	}
}

func TestOverloadDoesNotCollapseAChannel(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		protocol, load string
		seeds          int
	}{
		{"quorum", "", 1},
		// RBFT runs with several seeds, because the result of a single seed may pass or miss the bound by chance.
		{"rbft", `, kind: open, arrivals: "piecewise:0s=100/s,300ms=20k/s"`, 3},
	} {
		var knee, over float64
		for seed := range c.seeds {
			site := fmt.Sprintf("topology: site-2.4ghz, seed: %d", 1+seed)
			knee += simulateStress(t, c.protocol, site, "clients: 1024, window: {warmup: 3s, measure: 8s, cooldown: 0s}").ThroughputTPS.Float()
			over += simulateStress(t, c.protocol, site, "clients: 8192, window: {warmup: 25s, measure: 25s, cooldown: 0s}",
				"workload: {timeout: 1h"+c.load+"}").ThroughputTPS.Float()
		}
		require.Greater(t, over, 0.85*knee, c.protocol)
	}
}

// Quorum must switch to its Backup instance without a timeout, even if the replicas' histories have diverged. Each
// history then contains different clients, so the switch cannot rely only on the clients in those histories.
func TestQuorumSwitchesWithoutTimeoutsAfterDiverging(t *testing.T) {
	testenv.Slow(t)
	r := simulate(t, `{protocol: quorum, topology: site-2.4ghz, clients: 8192, client_hosts: 16,
  window: {warmup: 0s, measure: 6s, cooldown: 0s}, checks: {linearizability: false, liveness: false, liveness_bound: 1ms}}`, Options{}).Result
	require.Greater(t, r.Committed, int64(1000))
}

func TestManyRadiosAndLightOpenLoadsAreValid(t *testing.T) {
	for _, keys := range []string{
		"clients: 300, client_hosts: 300, workload: {app: channels}, window: {warmup: 1s, measure: 1s}",
		"workload: {app: market, kind: open, rate: 50/s}",
	} {
		state, reason := simulate(t, "{protocol: chain, topology: site-2.4ghz, "+keys+"}", Options{}).Result.Judge()
		require.Equal(t, result.OK, state, "%s: %s", keys, reason)
	}
}

func TestQuorumWarningNamesContention(t *testing.T) {
	out := simulate(t, "{protocol: quorum, topology: site-2.4ghz, clients: 8, duration: 1s}", Options{})
	require.Regexp(t, "Quorum aborts under contention", out.Result.Warnings)
}

func TestRunWarnsOfAMisplacedWindow(t *testing.T) {
	for keys, want := range map[string]string{
		"clients: 1000, client_hosts: 1000, window: {warmup: 0s, measure: 1s}":           "window is too short",
		"window: {warmup: 2s, measure: 1s}, faults: [{kind: crash, nodes: [1], at: 1s}]": "before the measured window, which begins at 2s",

		"duration: 1s, adversaries: [{nodes: [0], attack: silent, options: {after: 30s}}]":           "attack silent is not active",
		"duration: 3s, adversaries: [{nodes: [0], attack: silent, options: {after: 2s, until: 1s}}]": "attack silent is not active",
	} {
		require.Regexp(t, want, simulate(t, "{protocol: pbft, topology: site-2.4ghz, "+keys+"}", Options{}).Result.Warnings)
	}
}

func TestChannelLimitCountsTheNecessaryCrossings(t *testing.T) {
	limit := func(keys string) float64 {
		r := simulate(t, "{workload: {app: channels, options: {start: steady}}, window: {warmup: 0s, measure: 1s}, "+keys+"}", Options{}).Result
		require.Less(t, r.GoodputTPS, r.ChannelLimit())
		return r.ChannelLimit().Float()
	}
	four := limit("topology: site-2.4ghz, protocol: chain")
	require.InEpsilon(t, four, limit("topology: site-2.4ghz, protocol: rbft, gateways: {count: 1}"), 0.03)
	require.InEpsilon(t, four*4/7, limit("topology: site-2.4ghz, protocol: chain, n: 7"), 0.05)
	require.InEpsilon(t, four*8, limit("topology: site-wired, protocol: chain"), 0.15, "one hop instead of eight")
}

func TestLayersMatchTheTrafficOfTheirMessageTypes(t *testing.T) {
	r := simulatePortals(t, "explain=latency", "n=7")
	airtimeOf := func(types ...string) (share float64) {
		for _, row := range r.Traffic {
			if slices.Contains(types, row.Type) {
				share += row.AirtimeMSPerReq.Float() / r.Channels[0].AirtimeMSPerReq.Float()
			}
		}
		return share
	}
	want := []float64{
		airtimeOf("REQ", "RESP", "CHECKPOINT"),
		airtimeOf("CONFIRM", "CERTIFY", "WANT-VOTES", "CERTIFICATE", "FETCH-BLOCK", "BLOCK", "CHALLENGE", "VOUCH"),
		airtimeOf("DEVICE-SUBMIT", "DEVICE-ANSWER"), airtimeOf("CLOCK-REQUEST", "CLOCK-REPORT", "PROBE", "BUSY", "ECHO"),
		airtimeOf(transportTrafficLabel),
	}
	var bytes float64
	require.Len(t, r.Layers, len(want))
	for i, l := range r.Layers {
		require.Positive(t, l.BytesShare, l.Name)
		require.InDelta(t, want[i], l.AirtimeShare.Float(), 0.0001, l.Name)
		bytes += l.BytesShare.Float()
	}
	require.InDelta(t, 1, bytes, 0.0001)
}

// A full TCP packet of 1,500 bytes has 52 bytes of headers, and Ethernet adds its own.
func TestLargeRequestsLeaveLittleToTheTransport(t *testing.T) {
	for _, transport := range []string{"tcp", "stream"} {
		r := simulate(t, "{protocol: pbft, transport: "+transport+", workload: {request_bytes: 64kB}, duration: 200ms}", Options{}).Result
		require.Equal(t, layers.Protocol, r.Layers[0].Name)
		require.InDelta(t, 0.92, r.Layers[0].BytesShare.Float(), 0.04, transport)
		require.Nil(t, r.Layers[0].AirtimeShare)
	}
}

func TestTrafficAttributesTheAirtime(t *testing.T) {
	r := simulate(t, "{protocol: pbft, topology: site-2.4ghz, explain: latency, workload: {request_bytes: 16kB}, "+
		"window: {measure: 5s}}", Options{}).Result
	require.Zero(t, r.ChannelLimit(), "not a marketplace")
	var bytes float64
	for _, row := range r.Traffic {
		bytes += row.BytesPerReq.Float()
		if row.Type == transportTrafficLabel {
			require.Less(t, row.AirtimeMSPerReq, *r.Channels[0].AirtimeMSPerReq/4)
		}
	}
	require.InEpsilon(t, r.Cost.BytesPerReq.Float(), bytes, 0.001)
	// A large message's airtime must be between one and two times the raw time to send its bytes over two hops at 72.2
	// Mbit/s.
	top := r.Traffic[0]
	require.InDelta(t, 1.5, top.AirtimeMSPerReq.Float()/(2*8*top.BytesPerReq.Float()/72.2e3), 0.45, top.Type)
}
