// SPDX-License-Identifier: Apache-2.0

package run

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func resolveText(t *testing.T, text string, set ...string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse("test.yaml", []byte(text), set...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	return s
}

func TestEveryProtocolAnswersOnNBIoTWithDefaults(t *testing.T) {
	r := Catalog().Registry
	for _, name := range r.Names() {
		if e, _ := r.Lookup(name); e.Hosts&protocols.OnSimulator == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			got := simulate(t, "{protocol: "+name+", topology: nb-iot, clients: 1, duration: 60s}", Options{}).Result
			state, reason := got.Judge()
			require.Equal(t, result.OK, state, reason)
			require.Zero(t, got.TimedOut)
			require.Empty(t, got.Warnings)
			require.Contains(t, got.Derived, "workload.timeout")
		})
	}
}

func TestDerivedTimeoutsFollowLinksDisksAndSize(t *testing.T) {
	resend := func(set ...string) time.Duration {
		return resolveText(t, "{protocol: pbft, topology: t1-site}", set...).Options.Resolved.Duration("resend")
	}
	// R = 45 ms (p99) + 205 ms (retransmission) + 2 ms (three copies) + 9 ms (p99 of a sync).
	require.Equal(t, 530*time.Millisecond, resend())
	require.Less(t, resend("topology=wan"), time.Second, "a rare loss does not add a round trip to every hop")
	require.Greater(t, resend("n=64"), resend())
	require.Less(t, resend("costs=server"), resend())
	require.Greater(t, resend("workload.request_bytes=100kB"), resend())
	require.Greater(t, resend("topology=lte-m"), resend())
	for _, set := range []string{"topology=lan", "topology=t2-metro", "timing=fixed", "options.resend=100ms"} {
		require.Equal(t, 100*time.Millisecond, resend(set), set)
	}
}

func TestChainServesAsItselfWithDerivedTimeouts(t *testing.T) {
	testenv.Slow(t)
	for name, keys := range map[string]string{
		"queue at the head": "topology: nb-iot, clients: 16, client_hosts: 16, workload: {request_bytes: 17kB}, duration: 20m",
		"long chain":        "topology: wan, f: 10, clients: 1024, portals: 1, workload: {app: savs}, duration: 20s",
	} {
		got := simulate(t, "{protocol: chain, "+keys+"}", Options{}).Result
		require.Positive(t, got.Committed, name)
		require.Empty(t, got.Switches, name)
	}
}

// Longer timeouts would delay the detection of a crash.
func TestChainDerivesTheTimeoutsOfQuorumOnLANAndWiFi(t *testing.T) {
	for _, topology := range []string{"lan", "site-2.4ghz", "site-5ghz", "site-wired"} {
		for _, size := range []string{"n: 4, clients: 1", "n: 7, clients: 1024", "n: 31, clients: 256"} {
			text := "{topology: " + topology + ", " + size + ", protocol: chain}"
			chain, quorum := resolveText(t, text).Options.Resolved, resolveText(t, text, "protocol=quorum").Options.Resolved
			for _, option := range []string{"delta", "client_timeout_max"} {
				require.Equal(t, quorum.Duration(option), chain.Duration(option), "%s of %s", option, text)
			}
		}
	}
}

func TestLongTimingMultipliesOnlyTimeoutsThatAreLeftOut(t *testing.T) {
	o := resolveText(t, "{protocol: rbft, topology: t1-site, timing: long, options: {client_timeout: 1s}}").Options.Resolved
	require.Equal(t, 64*530*time.Millisecond, o.Duration("resend"))
	require.Equal(t, time.Second, o.Duration("client_timeout"))
	require.Equal(t, time.Minute, o.Duration("blacklist"), "not a timeout")
	o = resolveText(t, "{protocol: pbft, topology: lan, timing: long}").Options.Resolved
	require.Equal(t, 64*time.Second, o.Duration("view_change_timeout"))
	o = resolveText(t, "{protocol: pbft, topology: nb-iot, timing: long}").Options.Resolved
	require.Equal(t, time.Hour, o.Duration("client_timeout_max"), "the maximum of the option")
}

func TestValuesThatAreSetAreNotDerived(t *testing.T) {
	s := resolveText(t, "{protocol: pbft, topology: nb-iot, options: {client_timeout: 500ms}, workload: {timeout: 10s}, gateways: {patience: 2s}}")
	require.Equal(t, 500*time.Millisecond, s.Options.Resolved.Duration("client_timeout"))
	require.Equal(t, 10*time.Second, s.Workload.Timeout.Std())
	require.Equal(t, 2*time.Second, s.Gateways.Patience.Std())
	require.NotContains(t, s.Derived(), "options.client_timeout")
	require.Contains(t, s.Derived(), "options.resend")
}

// A scenario that is written out, before or after it is resolved, reads back as the same cell.
func TestDerivedScenarioReadsBackAsTheSameCell(t *testing.T) {
	const text = "{protocol: chain, topology: nb-iot, gateways: {count: 1}, workload: {app: savs}}"
	s := resolveText(t, text)
	require.Contains(t, s.Derived(), "gateways.patience")
	require.NotEqual(t, resolveText(t, text, "timing=fixed").ID(), s.ID())
	unresolved, err := scenario.Parse("test.yaml", []byte(text))
	require.NoError(t, err)
	for _, c := range []struct {
		from *scenario.Scenario
		set  []string
	}{{unresolved, nil}, {s, nil}, {s, []string{scenario.AsRecorded}}} {
		written, err := json.Marshal(c.from)
		require.NoError(t, err)
		require.Equal(t, s.ID(), resolveText(t, string(written), c.set...).ID(), "%s", written)
	}
}

func TestGivenWarmupBoundsTheTickAndTheGenesis(t *testing.T) {
	const text = "{protocol: pbft, topology: t1-site, clients: 8192, workload: {app: savs}}"
	long, short := resolveText(t, text).Workload.Options.Resolved, resolveText(t, text, "window.warmup=4s").Workload.Options.Resolved
	require.Equal(t, 200*time.Millisecond, short.Duration("tick"))
	require.Less(t, 2*short.Int("services")*short.Int("epochs"), long.Int("services")*long.Int("epochs"))
}

func TestWarningsNameTheOption(t *testing.T) {
	for _, c := range []struct{ scenario, symptom, option string }{
		{"protocol: pbft, options: {view_change_timeout: 50ms}", "view changes", "options.view_change_timeout"},
		{"protocol: pbft, options: {client_timeout: 100ms, client_timeout_max: 100ms}", "retransmitted", "options.client_timeout"},
		{"protocol: xpaxos, options: {client_timeout: 100ms, client_timeout_max: 100ms}", "retransmitted", "options.client_timeout"},
		{"protocol: chain, options: {delta: 1ms}", "switches", "options.delta"},
		{"protocol: pbft, workload: {timeout: 100ms}", "timed out", "workload.timeout"},
	} {
		text := "{topology: lte-m, clients: 4, duration: 5s, " + c.scenario
		warnings := simulate(t, text+"}", Options{}).Result.Warnings
		require.Regexp(t, c.symptom+".*raise .*"+c.option, strings.Join(warnings, "\n"), c.scenario)
		require.Empty(t, simulate(t, text+", faults: [{kind: pause, nodes: [0], at: 1s, for: 1s}]}", Options{}).Result.Warnings, c.scenario)
	}
}

func TestBottleneckNamesTheResource(t *testing.T) {
	for resource, text := range map[string]string{
		"uplink": "topology: lan-25mbit, clients: 64, workload: {request_bytes: 4kB}",
		"cpu":    "costs: pi4, cores: 1, clients: 1024, workload: {app: channels}",
		"disk":   "costs: pi4, clients: 4",
	} {
		v := simulate(t, "{protocol: pbft, window: {warmup: 200ms, measure: 300ms}, "+text+"}", Options{}).Result.Validity
		require.Equal(t, resource, v.Bottleneck, "%d permille", v.BottleneckPermille)
	}
}

// A stored scenario that predates an option gets the option's legacy value, so its cell id and its cluster are
// unchanged.
func TestLegacyChoiceOfStoredScenarios(t *testing.T) {
	const text = "{protocol: jolteon}"
	stored, fresh := resolveText(t, text, scenario.AsRecorded), resolveText(t, text)
	require.Equal(t, "round-robin", stored.Options.Resolved.Choice("leaders"))
	require.Empty(t, stored.Options.Values, "the cell id covers these")
	require.Equal(t, stored.ID(), resolveText(t, text, "options.leaders=round-robin").ID())

	written, err := json.Marshal(fresh)
	require.NoError(t, err)
	again := resolveText(t, string(written), scenario.AsRecorded)
	require.Equal(t, "reputation", again.Options.Resolved.Choice("leaders"))
	require.Equal(t, fresh.ID(), again.ID())
	require.NotEqual(t, stored.ID(), fresh.ID())
}
