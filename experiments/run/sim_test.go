// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func simulate(t *testing.T, text string, opt Options) *result.Outcome {
	t.Helper()
	c := Catalog()
	s, err := scenario.Parse("test.yaml", []byte(text))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	out, err := Sim(context.Background(), c, s, opt)
	require.NoError(t, err)
	return out
}

func TestEveryWorkloadRuns(t *testing.T) {
	// A short run cannot measure the throughput of these workloads: w3b and w3c mostly wait for their auctions, and w2
	// and w2d peak at fifteen times their mean rate at slot boundaries.
	scarce := map[string]bool{"w2": true, "w2d": true, "w3b": true, "w3c": true}
	for _, app := range testenv.Sample(Catalog().Apps, 4) {
		t.Run(app.Name, func(t *testing.T) {
			out := simulate(t, "{protocol: pbft, clients: 12, seed: 7, duration: 500ms, workload: {app: "+app.Name+", kind: open, rate: 300/s}}", Options{})
			require.Empty(t, out.Result.Safety.Violations)
			require.Equal(t, result.Pass, out.Result.Safety.Agreement)
			if scarce[app.Name] {
				return
			}
			state, reason := out.Result.Judge()
			require.Equal(t, result.OK, state, reason)
			require.NotZero(t, out.Result.Committed)
			require.Less(t, out.Result.Rejected*10, out.Result.Committed)
			require.NotEmpty(t, out.Timeline)
		})
	}
}

// The trace does not depend on the kernel mode, the wire encoding or the cryptography.
func TestTraceIsTheSameInEveryMode(t *testing.T) {
	measure := testenv.Size("20ms", "100ms")
	base := "{protocol: pbft, clients: 8, seed: 3, window: {warmup: 10ms, measure: " + measure + "}, workload: {app: market, kind: closed}"
	want := simulate(t, base+"}", Options{}).Result.Sim.TraceHash
	require.Equal(t, want, simulate(t, base+"}", Options{Mode: netsim.Exact}).Result.Sim.TraceHash, "exact")
	require.Equal(t, want, simulate(t, base+"}", Options{Streams: netsim.StreamsOn}).Result.Sim.TraceHash, "streams")
	require.Equal(t, want, simulate(t, base+", wire: true}", Options{}).Result.Sim.TraceHash, "wire")
	require.Equal(t, want, simulate(t, base+", crypto: real}", Options{}).Result.Sim.TraceHash, "real cryptography")
	require.Equal(t, want, simulate(t, base+", crypto: real, wire: true}", Options{}).Result.Sim.TraceHash, "both")
	other := simulate(t, "{protocol: pbft, clients: 8, seed: 4, window: {warmup: 10ms, measure: "+measure+"}, workload: {app: market, kind: closed}}", Options{})
	require.NotEqual(t, want, other.Result.Sim.TraceHash)
}

func TestRunWithFaultsIsCheckedAndListsThem(t *testing.T) {
	out := simulate(t, `
protocol: pbft
clients: 8
duration: 4s
workload: {app: kv, kind: open, rate: 200/s}
options: {view_change_timeout: 200ms, client_timeout: 200ms}
faults:
  - {kind: crash, at: 1s, for: 1s, nodes: [primary]}
  - {kind: slow-link, at: 2500ms, for: 500ms, from: [1], delay: 5ms}
adversaries:
  - {nodes: [3], attack: silent}
beyond_f: true
`, Options{})
	r := out.Result
	require.Equal(t, result.Pass, r.Safety.Agreement)
	require.Equal(t, result.Pass, r.Safety.Liveness)
	require.Equal(t, result.Pass, r.Safety.Linearizable)
	require.Len(t, r.Faults, 2)
	require.Equal(t, "crash primary", r.Faults[0].Label)
}

// The scenario keys for host placement and network cards each affect the run.
func TestHostsAndNetworkCards(t *testing.T) {
	hashes := make(map[string]string)
	for _, text := range []string{"cores: 0", "nic: {sched: fair}", "faults: [{kind: crash, nodes: [0], at: 50ms, for: 20ms}], nic: {sched: fair}", "nic: {forward: store}", "hosts: [0, 0, 1, 1]", "placement: shared", "hosts: [0, 0, 0, 0]"} {
		hosts := make(map[string]int)
		out := simulate(t, "{protocol: pbft, clients: 4, seed: 3, duration: 200ms, workload: {app: micro, kind: closed, request_bytes: 20kB}, "+text+"}", Options{Inspect: func(s *netsim.Sim) {
			for _, n := range s.Nodes() {
				if n.ID.IsReplica() {
					hosts[n.Host]++
				}
			}
		}})
		require.Equal(t, result.Pass, out.Result.Safety.Liveness, text)
		hashes[out.Result.Sim.TraceHash] = text
		want := map[string]int{"hosts: [0, 0, 1, 1]": 2, "placement: shared": 1, "hosts: [0, 0, 0, 0]": 1}[text]
		if want == 0 {
			want = 4
		}
		require.Len(t, hosts, want, text)
	}
	require.Len(t, hashes, 7, "each setting changes the trace; placement: shared also moves the clients")
}

// An open loop offers ten times the load that its clients can submit. Every intended request is counted, either as
// served late or as censored at the timeout.
func TestOverloadIsCounted(t *testing.T) {
	out := simulate(t, `
protocol: pbft
clients: 1
duration: 1s
topology: lan-10ms
workload: {kind: open, arrivals: constant, rate: 200/s, timeout: 2s}
`, Options{})
	r, l := out.Result, out.Load
	require.Equal(t, int64(200), l.Offered)
	require.Equal(t, "200", r.OfferedTPS.String())
	require.True(t, r.Steady.Saturated)
	require.Greater(t, l.Backlog[2], l.Backlog[1])
	require.Equal(t, l.Offered, r.LatencyMS.Count)
	require.Positive(t, r.TimedOut)
	require.Equal(t, result.Millis(2e9), r.LatencyMS.Max)
	state, _ := r.Judge()
	require.Equal(t, result.Invalid, state, "the single client is the bottleneck, not the system")
}

// A run must not end while a clock tick that was submitted during the load is unanswered, because the collector of
// ledger time counts as a client too.
func TestRunWaitsForTheLastTick(t *testing.T) {
	for _, seed := range testenv.Sample([]string{"1", "2", "3", "4", "5", "6"}, 2) {
		out := simulate(t, "{protocol: pbft, seed: "+seed+", duration: 2s, topology: ec2, workload: {app: market, kind: open, rate: 1/s}}", Options{})
		require.Equal(t, result.Pass, out.Result.Safety.Liveness, "seed %s: %v", seed, out.Result.Safety.Violations)
	}
}

// Each host gets the CPU profile that the topology names for its place, unless the scenario sets the key "costs".
func TestHostsHaveTheProfilesOfTheirPlaces(t *testing.T) {
	const text = "{protocol: pbft, n: 5, f: 1, duration: 500ms, topology: t7-heterogeneous, transport: tcp, clients: 4"
	names := func(r *result.Result) (list []string) {
		for _, p := range r.Sim.Profiles {
			require.Len(t, p.Hash, 16)
			if p.ClientsOnly {
				p.Name += " of clients"
			}
			list = append(list, p.Name)
		}
		return list
	}
	own := simulate(t, text+"}", Options{}).Result
	require.Equal(t, "topology", own.Costs)
	require.Equal(t, []string{"pi5", "pi4"}, names(own))
	require.Contains(t, own.Labels, "CPU costs of pi4 emulated")
	require.Len(t, own.Sim.TopologyHash, 16)
	require.Equal(t, "exact", own.Sim.Mode)

	server := simulate(t, text+", costs: server}", Options{}).Result
	require.Equal(t, []string{"server"}, names(server))
	require.Greater(t, own.Cost.CPUMSPerReq.Float(), 2.5*server.Cost.CPUMSPerReq.Float())
	require.Contains(t, server.Labels, "CPU costs of server partly measured, partly assumed")

	pi := simulate(t, text+", costs: pi5}", Options{}).Result
	require.Equal(t, []string{"pi5", "server of clients"}, names(pi))
	require.Greater(t, own.Cost.CPUMSPerReq.Float(), pi.Cost.CPUMSPerReq.Float(), "one replica is a Pi 4")
	all := own.Cost.CPUMSPerReq.Float() * own.ThroughputTPS.Float() / 1000
	require.Greater(t, own.Cost.CPUBusiestCores.Float(), all/float64(own.N))
	require.Less(t, own.Cost.CPUBusiestCores.Float(), all)

	// Four Pi 5 and one Pi 4 draw at least their idle power. A higher energy price raises only the energy cost.
	require.Greater(t, own.Cost.EnergyJPerReq.Float()*own.ThroughputTPS.Float(), 4*3+2.2)
	require.Nil(t, server.Cost.EnergyJPerReq, "a server's price includes its energy")
	expensive := simulate(t, text+", prices: {kwh: 0.4}}", Options{}).Result
	require.Equal(t, own.Sim.TraceHash, expensive.Sim.TraceHash)
	require.InDelta(t, 2*own.Cost.CPCTParts.EnergyUSD.Float(), expensive.Cost.CPCTParts.EnergyUSD.Float(), 2e-12)
	expensive.Cost.CPCTParts.EnergyUSD = own.Cost.CPCTParts.EnergyUSD
	require.Equal(t, own.Cost.CPCTParts, expensive.Cost.CPCTParts)

	none := simulate(t, text+", costs: none}", Options{}).Result
	require.Nil(t, none.Cost.CPCTUSD)
	require.Empty(t, none.Sim.Profiles)
	require.Contains(t, none.Labels, "network-only model")
	require.Equal(t, -1, none.Validity.BottleneckPermille)
}

// A run with a fully busy resource is saturated but valid, for any window length and number of cores. A run that is
// limited by too few clients while its cores are mostly idle is invalid.
func TestSaturatedResourceKeepsRunValid(t *testing.T) {
	testenv.Slow(t)
	const text = "{protocol: pbft, duration: 100ms, workload: {kind: open, timeout: 1s, rate: "
	for name, c := range map[string]struct {
		text  string
		bound bool
	}{
		"lane":        {text + "60k/s}, clients: 2048, cores: 8, costs: pi4, options: {batch_max: 1, log: false}}", true},
		"disk":        {text + "60k/s}, clients: 2048, costs: pi5}", true},
		"cores":       {text + "60k/s}, clients: 2048, cores: 1, costs: pi4, options: {batch_max: 1, log: false}}", true},
		"link":        {text + "40k/s}, clients: 1024, n: 16}", true},
		"few clients": {text + "20k/s}, clients: 2, cores: 8, costs: pi4, options: {log: false}}", false},
	} {
		if !testenv.All() && c.bound && name != "lane" {
			continue // outside make test-all, run one case of each outcome
		}
		r := simulate(t, c.text, Options{}).Result
		require.Equal(t, c.bound, r.Validity.BottleneckPermille >= 900, "%s: %d", name, r.Validity.BottleneckPermille)
		require.Greater(t, int64(r.Validity.GeneratorLagP99MS), int64(1e6), name)
		require.True(t, r.Steady.Saturated, name)
		require.Equal(t, c.bound, r.Validity.Valid, "%s: %v", name, r.Validity.Reasons)
	}
}

// After a leader crash, all clients wait for a while. The run measures this outage and stays valid, with both random
// and recorded arrivals.
func TestOutagesAreMeasured(t *testing.T) {
	trace := filepath.Join(t.TempDir(), "trace.csv")
	var b strings.Builder
	b.WriteString("t_ms,class,key\n")
	for i := range 600 {
		fmt.Fprintf(&b, "%d,get,%d\n", 5*i, i%8)
	}
	require.NoError(t, os.WriteFile(trace, []byte(b.String()), 0o600))
	for name, load := range map[string]string{
		"open":     "{app: kv, kind: open, rate: 200/s}, clients: 16",
		"recorded": "{app: kv, kind: open, trace: " + trace + "}, clients: 8",
	} {
		out := simulate(t, "{protocol: pbft, options: {view_change_timeout: 1500ms}, workload: "+load+", window: {warmup: 0s, measure: 3s}, faults: [{kind: crash, nodes: [0], at: 1s}]}", Options{})
		state, reason := out.Result.Judge()
		require.Equal(t, result.OK, state, "%s: %s", name, reason)
		require.NotEmpty(t, out.Result.Outages, name)
		require.Greater(t, int64(out.Result.LatencyMS.P95), int64(500*time.Millisecond), "%s: requests that waited are included", name)
	}
}

// buildRun returns a run that is built but not started.
func buildRun(t *testing.T, text string) *run {
	t.Helper()
	c := Catalog()
	s, err := scenario.Parse("test.yaml", []byte(text))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	x := newRun(s, Options{})
	require.NoError(t, x.build(c))
	return x
}

// A replica that executes from the beginning again without having restarted breaks
// integrity.
func TestReexecutionWithoutRestartViolatesIntegrity(t *testing.T) {
	x := buildRun(t, "{protocol: pbft, clients: 1}")
	first := protocols.Event{Kind: protocols.EventExecuted, Index: 1, Client: protocols.FirstClient, Timestamp: 1}
	x.checker.Observe(1, protocols.FirstClient, &protocols.Event{Kind: protocols.EventInvoked, Timestamp: 1})
	x.checker.Observe(2, 0, &first)
	x.checker.Restarted(0)
	x.checker.Observe(3, 0, &first)
	require.Empty(t, x.checker.Stopped())
	x.checker.Observe(4, 0, &first)
	require.Contains(t, x.checker.Stopped(), "executes index 1 after 1")
}

// No client may wait longer than the liveness bound after GST.
func TestStallAfterGSTViolatesLiveness(t *testing.T) {
	for _, c := range []struct {
		name, text string
		at         time.Duration
		stalls     bool
	}{
		{"in time", "", 59 * time.Second, false},
		{"too late", "", 61 * time.Second, true},
		{"bound of the scenario", ", checks: {liveness_bound: 2s}", 3 * time.Second, true},
		{"after the faults", ", faults: [{kind: pause, at: 1s, for: 1m, nodes: [0]}]", 2 * time.Minute, false},
		{"long after the faults", ", faults: [{kind: pause, at: 1s, for: 1m, nodes: [0]}]", 2*time.Minute + 2*time.Second, true},
		{"faults that wait", ", faults: [{kind: pause, on: {event: view-change}, for: 1m, nodes: [0]}]", time.Hour, false},
		{"not asked for", ", checks: {liveness: false}", time.Hour, false},
	} {
		x := buildRun(t, "{protocol: pbft, clients: 1, duration: 2h"+c.text+"}")
		x.checker.Observe(0, protocols.FirstClient, &protocols.Event{Kind: protocols.EventInvoked, Timestamp: 1})
		x.checker.Observe(protocols.Time(c.at), protocols.FirstClient, &protocols.Event{Kind: protocols.EventInvoked, Timestamp: 2})
		require.Equal(t, c.stalls, x.checker.Stopped() != "", "%s: %s", c.name, x.checker.Stopped())
	}
}

func TestCountersOfTheLoadAreInTheResult(t *testing.T) {
	r := simulate(t, "{protocol: pbft, clients: 12, seed: 7, duration: 11s, workload: {app: w5, kind: open, arrivals: 'mmpp:ratio=20,quiet=2s,burst=1s', rate: 30/s}}", Options{}).Result
	require.Greater(t, r.Counters["promises"], uint64(100), "%v", r.Counters)
	require.Positive(t, r.Counters["sessions_channel"])
	require.GreaterOrEqual(t, r.Counters["submitted"], uint64(r.Committed))
	require.NotContains(t, r.Counters, "sessions_auction")
	require.NotNil(t, r.ArrivalDispersion)
	require.Greater(t, r.ArrivalDispersion.Float(), 2.0, "bursts are not a Poisson process")
	poisson := simulate(t, "{protocol: pbft, clients: 12, seed: 7, duration: 11s, workload: {kind: open, rate: 100/s}}", Options{}).Result
	require.Less(t, poisson.ArrivalDispersion.Float(), 2.0)
	require.Empty(t, poisson.Counters["promises"])
	closed := simulate(t, "{protocol: pbft, clients: 2, duration: 100ms, workload: {kind: closed, think: 10ms}}", Options{}).Result
	require.Nil(t, closed.ArrivalDispersion)
	require.Positive(t, closed.Counters["completed"])
}

// The per-second rows, including the last partial second, add up to the simulator's totals.
func TestMessagesByTypeAddUp(t *testing.T) {
	want := map[string][3]uint64{}
	out := simulate(t, "{protocol: pbft, clients: 4, window: {warmup: 0s, measure: 2500ms, cooldown: 0s}, workload: {app: kv, kind: open, rate: 200/s}}", Options{Inspect: func(s *netsim.Sim) {
		for _, x := range s.Stats().Types {
			if x.Sent > 0 {
				want[x.Name] = [3]uint64{x.Sent, x.Bytes, x.Delivered}
			}
		}
	}})
	i := slices.IndexFunc(out.Attachments, func(a result.Attachment) bool { return a.Name == messageStatsFile })
	require.GreaterOrEqual(t, i, 0)
	z, err := zstd.NewReader(bytes.NewReader(out.Attachments[i].Data))
	require.NoError(t, err)
	defer z.Close()
	rows, err := csv.NewReader(z).ReadAll()
	require.NoError(t, err)
	require.Equal(t, []string{"second", "type", "sent", "bytes", "delivered"}, rows[0])
	got, seconds := map[string][3]uint64{}, map[string]int{}
	for _, row := range rows[1:] {
		sum := got[row[1]]
		for k := range sum {
			v, err := strconv.ParseUint(row[2+k], 10, 64)
			require.NoError(t, err)
			sum[k] += v
		}
		got[row[1]] = sum
		seconds[row[0]]++
	}
	require.Equal(t, want, got)
	require.Greater(t, want["COMMIT"][0], uint64(1000))
	require.Len(t, seconds, 3)
}

// The trace marks exactly the messages that a Byzantine replica altered; withheld messages are not marked. Tracing does
// not change the run.
func TestTraceMarksWhatAnAdversaryChanged(t *testing.T) {
	for attack, alters := range map[string]bool{"equivocate": true, "silent-to": false} {
		text := `{protocol: pbft, clients: 2, window: {warmup: 0s, measure: 50ms}, adversaries: [{nodes: [0], attack: ` + attack + `}]}`
		altered, annotated := 0, 0
		traced := simulate(t, text, Options{Sink: sinkFunc(func(r *netsim.Record) {
			if r.Altered {
				require.Equal(t, protocols.NodeID(0), r.Node)
				altered++
			}
			if strings.Contains(r.Note, " instead of ") {
				annotated++
			}
		})})
		require.Equal(t, alters, altered > 0, attack)
		require.Equal(t, alters, annotated > 0, attack)
		require.Equal(t, simulate(t, text, Options{}).Result.Sim.TraceHash, traced.Result.Sim.TraceHash)
	}
}

type sinkFunc func(*netsim.Record)

func (f sinkFunc) Record(r *netsim.Record) { f(r) }
