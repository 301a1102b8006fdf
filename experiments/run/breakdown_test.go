// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// The delays and costs in roundNumberTopology and roundNumberCosts, chosen as round numbers. All other operations are
// free.
const (
	millisecond result.Millis = 1_000_000

	oneWayDelay = 10 * millisecond
	syncTime    = 4 * millisecond
	signTime    = 1 * millisecond
	verifyTime  = 2 * millisecond
	applyTime   = millisecond * 3 / 10
)

const (
	roundNumberTopology = unlimitedLinksYAML + "places: [{name: a, link: l}], within: {rtt: {median: 20ms}}"
	unlimitedLinksYAML  = "links: {l: {up: unlimited, down: unlimited}}, "
)

// costs are the non-zero entries of a cost profile.
type costs struct{ sync, logRecord, sign, verify, apply result.Millis }

var (
	roundNumberCosts = costs{sync: syncTime, sign: signTime, verify: verifyTime, apply: applyTime}
	slowApply        = costs{apply: 10 * millisecond}
	zeroCosts        = costs{}
)

const profileText = `origin: assumed, host: {cpu: model, cores: 8, arch: arm64}, step: {base: 0, timer: 0},
  io: {tcp: {send: [0, 0, 0], recv: [0, 0, 0]}}, disk: {fsync: %d, per_record: %d},
  ops: {sign: {linear: [%d, 0]}, verify: {linear: [%d, 0]}, apply: {linear: [%d, 0]}, digest: {linear: [0, 0]},
    mac: {linear: [0, 0]}, mac_verify: {linear: [0, 0]}, app_verify: {linear: [0, 0]}, snapshot: {linear: [0, 0]}}`

// writeModelFiles writes a topology and a cost profile, and returns the scenario keys that select them.
func writeModelFiles(t *testing.T, topology string, c costs) string {
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "model.yaml")
		require.NoError(t, os.WriteFile(path, []byte("{schema: 1, name: model, doc: test, "+text+"}"), 0o600))
		return path
	}
	return "topology: " + write("replicas: [a], clients: [a], "+topology) +
		", costs: " + write(fmt.Sprintf(profileText, 1000*c.sync, 1000*c.logRecord, 1000*c.sign, 1000*c.verify, 1000*c.apply)) // picoseconds
}

func TestBreakdownMatchesCalculation(t *testing.T) {
	const singleIdleClient = ", clients: 1, workload: {think: 100ms}" // each request finds the cores and the disks idle
	for name, c := range map[string]struct {
		scenario string
		costs    costs
		want     result.LatencyBreakdown
	}{
		// The messages are REQUEST and RESP. All replicas execute and log in parallel.
		"quorum": {"protocol: quorum" + singleIdleClient, roundNumberCosts, result.LatencyBreakdown{
			Network: 2 * oneWayDelay, CPU: applyTime, Disk: syncTime,
		}},
		// The messages are REQUEST, three CHAIN messages and RESP. The four replicas execute and log in sequence.
		"chain": {"protocol: chain" + singleIdleClient, roundNumberCosts, result.LatencyBreakdown{
			Network: 5 * oneWayDelay, CPU: 4 * applyTime, Disk: 4 * syncTime,
		}},
		// REQUEST, PROPAGATE, PRE-PREPARE, PREPARE, COMMIT and REPLY. The client signs; the replicas verify and execute in
		// parallel. Each of the three phases is logged. PROPAGATE waits for propagate_delay. Replica 1 leads the backup
		// instance; its messages are delayed by more than a sync, so that the two instances do not race for the disks.
		"rbft": {"protocol: rbft, options: {propagate_delay: 1ms}, faults: [{kind: slow-link, at: 0s, from: [1], delay: 5ms}]" + singleIdleClient, roundNumberCosts, result.LatencyBreakdown{
			Network: 6 * oneWayDelay, Batching: millisecond, CPU: signTime + verifyTime + applyTime, Disk: 3 * syncTime,
		}},
		// The messages are REPLICATE, PREPARE, COMMIT and REPLY. Each of the last three waits for a log sync.
		"xpaxos": {"protocol: xpaxos" + singleIdleClient, roundNumberCosts, result.LatencyBreakdown{
			Network: 4 * oneWayDelay, Disk: 3 * syncTime,
			CPU: signTime + // client
				verifyTime + signTime + // the primary verifies the request and signs PREPARE
				2*verifyTime + applyTime + signTime + // the follower verifies both, executes, and signs COMMIT
				verifyTime + applyTime + // the primary verifies COMMIT and executes
				verifyTime, // the client verifies the COMMIT in the reply
		}},
		// The primary orders one request per round trip to the follower, so each of five clients is answered every five
		// round trips. A request spends two round-trip times in the network, and waits at the primary for the other three.
		"full window": {
			"protocol: xpaxos, clients: 5, options: {batch_max: 1, pipeline: 1}", zeroCosts,
			result.LatencyBreakdown{
				Network: 4 * oneWayDelay, Batching: 6 * oneWayDelay,
			},
		},
		// The Backup instance wraps each client request in a request of its own. A consensus slot takes three message
		// delays, and a request takes five.
		"backup": {"compose: [{backup: {over: pbft, k: 2048}}], clients: 5, options: {pbft_batch_max: 1, pbft_pipeline: 1}", zeroCosts, result.LatencyBreakdown{
			Network: 5 * oneWayDelay, Batching: (5*3 - 5) * oneWayDelay,
		}},
		// The gateway has only one request in flight, with one transaction. The expected values are thus the same as in the
		// case "full window".
		"busy gateway": {"protocol: quorum, clients: 5, gateways: {count: 1, batch: 1}", zeroCosts, result.LatencyBreakdown{
			Network: 4 * oneWayDelay, Batching: 6 * oneWayDelay,
		}},
		// The gateway waits its full delay for the second device, which is inactive.
		"gateway timer": {
			"protocol: chain, clients: 2, workload: {phases: [{at: 0s, clients: 1}]}, gateways: {count: 1, delay: 7ms}",
			zeroCosts,
			result.LatencyBreakdown{Network: (2 + 5) * oneWayDelay, Batching: 7 * millisecond},
		},
		// One replica executes a request every 10 ms, so each of five clients is answered every 50 ms.
		"busy core": {"protocol: quorum, f: 0, clients: 5", slowApply, result.LatencyBreakdown{
			Network: 2 * oneWayDelay, CPU: 10 * millisecond, Queueing: 50*millisecond - 2*oneWayDelay - 10*millisecond,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			// The run outlasts the timeout, so the simulator prunes old steps.
			text := "{explain: latency, window: {warmup: 1s, measure: 2s, cooldown: 200ms}, " + c.scenario + ", " + writeModelFiles(t, roundNumberTopology, c.costs) + "}"
			s, err := scenario.Parse("test.yaml", []byte(text), "workload.timeout=300ms")
			require.NoError(t, err)
			require.NoError(t, s.Resolve(Catalog()))
			x := newRun(s, Options{})
			x.changeHardware = func(a *assembly.Assembly) { a.Costs.Client = a.Costs.Replica }
			require.NoError(t, x.build(Catalog()))
			out, err := x.runToEnd(t.Context())
			require.NoError(t, err)
			got, want := partsOf(out.Result.LatencyBreakdownMS), partsOf(&c.want)
			require.InDeltaSlice(t, want, got, 0.001, "want %v, got %v", want, got)
		})
	}
}

func partsOf(b *result.LatencyBreakdown) []float64 {
	return []float64{b.Network.Float(), b.Batching.Float(), b.Queueing.Float(), b.CPU.Float(), b.Disk.Float()}
}

func TestBreakdownSumsToTheMeanAndChangesNoResult(t *testing.T) {
	for name, keys := range map[string]string{
		"channel":   "protocol: rbft, topology: site-2.4ghz, gateways: {count: 2}, workload: {app: channels}",
		"one core":  "protocol: chain, costs: pi4, cores: 1, wire: true, workload: {app: channels}",
		"datagrams": "protocol: pbft, costs: pi4, transport: datagram, loss: 2%, duplicate: 10%",
		"timeouts":  "protocol: xpaxos, costs: pi4, workload: {kind: open, rate: 100/s, timeout: 100ms}, faults: [{kind: crash, nodes: [0], at: 200ms, for: 200ms}]",
		"twins":     "protocol: pbft, costs: pi4, adversaries: [{nodes: [3], attack: twins}]",
		"large":     "protocol: chain, n: 64, topology: lan, costs: none",
	} {
		t.Run(name, func(t *testing.T) {
			keys += ", clients: 4, window: {warmup: 0s, measure: 500ms}"
			plain := simulate(t, "{"+keys+"}", Options{}).Result
			r := simulate(t, "{explain: latency, "+keys+"}", Options{}).Result
			b := r.LatencyBreakdownMS
			require.Equal(t, r.LatencyMS.Mean, b.Network+b.Batching+b.Queueing+b.CPU+b.Disk)
			require.GreaterOrEqual(t, min(b.Batching, b.Queueing, b.CPU, b.Disk), result.Millis(0))
			require.Positive(t, b.Network)
			r.LatencyBreakdownMS, r.Traffic, r.Cell, r.ConfigHash = nil, nil, plain.Cell, plain.ConfigHash
			require.Equal(t, plain.WithoutWallTimes(), r.WithoutWallTimes())
		})
	}
}
