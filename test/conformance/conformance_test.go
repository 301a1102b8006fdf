// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

var onlyProtocol = flag.String("protocol", "", "test only this protocol")

// isFullRun reports whether the tests run at their full size. Setting the flag -protocol also selects the full size.
func isFullRun() bool { return testenv.All() || *onlyProtocol != "" }

// isCaseSelected reports whether test case i runs for a protocol. By default, one in every stride cases runs, starting
// at an offset that depends on the protocol. All cases are selected:
//   - with -protocol, or in the long test tier;
//   - in a full run, for the main protocols and for Aliph, which covers Quorum and Chain;
//   - with -short, where the caller makes its own selection.
func isCaseSelected(e *protocols.Entry, i, stride int) bool {
	main := slices.Contains([]string{"quorum", "chain", "aliph", "rbft", "xpaxos", "pbft"}, e.Name)
	if *onlyProtocol != "" || testenv.IsLong() || isFullRun() && main {
		return true
	}
	return testing.Short() || i%stride == slices.Index(protocolNames(), e.Name)%stride
}

var protocolNames = sync.OnceValue(func() []string { return run.Catalog().Registry.Names() })

// script is a scenario that a protocol must survive.
type script struct {
	name string
	// scenarioYAML holds scenario keys in YAML. [all] expands to all replicas of a cluster with f = 1.
	scenarioYAML string
	// byzantine restricts the script to protocols that tolerate Byzantine faults.
	byzantine bool
	// changesView is set if the fault affects the leader, so that the view must change.
	changesView bool
	// skipHistoryCheck is set if linearizability cannot be checked, because a client is Byzantine.
	skipHistoryCheck bool
	// frequentCheckpoints makes checkpoints, snapshots and certificates frequent, if the protocol has such options, so
	// that replicas restart from compacted logs.
	frequentCheckpoints bool
}

// frequentCheckpointKeys are the options that script.frequentCheckpoints sets.
var frequentCheckpointKeys = []struct{ name, value string }{
	{"batch_max", "4"}, {"block", "16"}, {"checkpoint", "4"}, {"snapshot_every", "25"}, {"trailing", "2"},
}

var scripts = []script{
	{name: "fault-free", scenarioYAML: ""},
	{name: "larger cluster", scenarioYAML: "f: 2"},
	{name: "one replica too many", scenarioYAML: "extra: 1"},
	{name: "open loop", scenarioYAML: "workload: {app: kv, kind: open, rate: 200/s}"},
	{name: "marketplace", scenarioYAML: "workload: {app: market, kind: open, rate: 200/s, options: {tick: 100ms}}"},
	{name: "wide area", scenarioYAML: "topology: ec2, duration: 4s"},
	{name: "edge radio", scenarioYAML: "topology: wifi-good, transport: tcp"},
	{name: "backup crashes permanently", scenarioYAML: "faults: [{kind: crash, at: 300ms, nodes: [1]}]"},
	{name: "leader crashes permanently", scenarioYAML: "faults: [{kind: crash, at: 300ms, nodes: [primary]}]", changesView: true},
	{name: "leader crashes and restarts", scenarioYAML: "faults: [{kind: crash, at: 300ms, for: 500ms, nodes: [primary]}]"},
	{name: "restart with an empty disk", scenarioYAML: "faults: [{kind: crash, at: 300ms, for: 100ms, nodes: [1], disk: wipe}]"},
	{name: "pause", scenarioYAML: "faults: [{kind: pause, at: 300ms, for: 500ms, nodes: [primary]}]"},
	{name: "partition and heal", scenarioYAML: "faults: [{kind: partition, at: 300ms, for: 500ms, groups: [[0, 1]]}]"},
	{name: "one-way partition of the leader", scenarioYAML: "faults: [{kind: isolate, at: 300ms, for: 700ms, nodes: [0], one_way: true}]"},
	{name: "lossy datagrams", scenarioYAML: "transport: datagram, loss: 5%, duplicate: 2%, reorder: 2%"},
	{name: "corrupted messages", scenarioYAML: "faults: [{kind: corrupt, at: 300ms, for: 500ms, corrupt: 5%}]"},
	{name: "clogged leader", scenarioYAML: "faults: [{kind: clog, at: 300ms, for: 400ms, from: [0]}]"},
	{name: "slow disk", scenarioYAML: "costs: server, faults: [{kind: slow-disk, at: 300ms, for: 500ms, nodes: [0], fsync: 5ms}]"},
	// These scripts model disks, so a crash loses the writes that were not yet durable.
	{name: "backup killed under load", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 301ms, for: 100ms, nodes: [1]}, {kind: crash, at: 703ms, for: 100ms, nodes: [2]}]", frequentCheckpoints: true},
	{name: "leader killed under load", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 301ms, for: 100ms, nodes: [primary]}]", frequentCheckpoints: true},
	{name: "all killed at once", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 302ms, for: 100ms, nodes: [all]}]", frequentCheckpoints: true},
	{name: "all killed twice", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 302ms, for: 100ms, nodes: [all]}, {kind: crash, at: 406ms, for: 100ms, nodes: [all]}]", frequentCheckpoints: true},
	{name: "killed while it recovers", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 303ms, for: 50ms, nodes: [1]}, {kind: crash, at: 355ms, for: 50ms, nodes: [1]}]", frequentCheckpoints: true},
	{name: "wiped and killed at once", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 303ms, for: 50ms, nodes: [1], disk: wipe}, {kind: crash, at: 354ms, for: 50ms, nodes: [1]}]", frequentCheckpoints: true},
	{name: "wiped, recovered, then all killed", scenarioYAML: "costs: pi4, faults: [{kind: crash, at: 203ms, for: 50ms, nodes: [1], disk: wipe}, {kind: crash, at: 1s, for: 100ms, nodes: [all]}]", frequentCheckpoints: true},
	{name: "marketplace, all killed", scenarioYAML: "costs: pi4, workload: {app: market, kind: open, rate: 100/s, options: {tick: 100ms}}, faults: [{kind: crash, at: 700ms, for: 100ms, nodes: [all]}]", frequentCheckpoints: true},
	{name: "marketplace, leader wiped", scenarioYAML: "costs: pi4, workload: {app: market, kind: open, rate: 100/s, options: {tick: 100ms}}, faults: [{kind: crash, at: 500ms, for: 100ms, nodes: [0], disk: wipe}]", frequentCheckpoints: true},
	{name: "silent leader", scenarioYAML: "duration: 6s, adversaries: [{nodes: [0], attack: silent}]", byzantine: true, changesView: true},
	{name: "silent backup", scenarioYAML: "duration: 3s, adversaries: [{nodes: [1], attack: silent}]", byzantine: true},
	// These two scripts run long enough for a switch to the Backup instance and for one view change per leader, with
	// doubling timeouts.
	// Equivocation includes false reports of a disk loss, which can cost another view (decision 11 of package pbft).
	{name: "equivocating leader", scenarioYAML: "duration: 4s, adversaries: [{nodes: [0], attack: equivocate}]", byzantine: true},
	{name: "two Byzantine replicas of seven", scenarioYAML: "f: 2, duration: 8s, adversaries: [{nodes: [0, 1], attack: equivocate}]", byzantine: true},
	{name: "bad MACs", scenarioYAML: "adversaries: [{nodes: [0], attack: bad-macs}]", byzantine: true},
	{name: "double votes", scenarioYAML: "adversaries: [{nodes: [1], attack: double-vote}]", byzantine: true},
	{name: "wrong replies", scenarioYAML: "adversaries: [{nodes: [1], attack: wrong-replies}]", byzantine: true},
	{name: "replays", scenarioYAML: "adversaries: [{nodes: [1], attack: replay}]", byzantine: true},
	{name: "stale messages", scenarioYAML: "adversaries: [{nodes: [1], attack: stale}]", byzantine: true},
	{name: "byzzfuzz", scenarioYAML: "adversaries: [{nodes: [0], attack: byzzfuzz}]", byzantine: true},
	{name: "Byzantine client", scenarioYAML: "client_hosts: 8, adversaries: [{nodes: [c1], attack: bad-macs}]", byzantine: true, skipHistoryCheck: true},
}

func forEachProtocol(t *testing.T, f func(t *testing.T, e *protocols.Entry)) {
	reg := run.Catalog().Registry
	names := reg.Names()
	if *onlyProtocol != "" {
		names = []string{*onlyProtocol}
	}
	for _, name := range names {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		if *onlyProtocol != "" {
			require.True(t, e.Complete, "%s works only inside a composition: test that", name)
			if e.Hosts&protocols.OnSimulator == 0 {
				t.Skipf("%s does not declare the simulator; TestBehaviours covers it", name)
			}
		}
		if e.Complete && e.Hosts&protocols.OnSimulator != 0 {
			t.Run(name, func(t *testing.T) { f(t, e) })
		}
	}
}

func simulate(t *testing.T, e *protocols.Entry, keys string, seed int) *result.Result {
	t.Helper()
	c := run.Catalog()
	n := ""
	if keys == "extra: 1" {
		keys, n = "", fmt.Sprintf("f: 1, n: %d, ", e.Replicas(1)+1)
	}
	var all []string
	for i := range e.Replicas(1) {
		all = append(all, fmt.Sprint(i))
	}
	keys = strings.ReplaceAll(keys, "[all]", "["+strings.Join(all, ", ")+"]")
	text := fmt.Sprintf("{protocol: %s, %sclients: 8, seed: %d", e.Name, n, seed)
	s, err := scenario.Parse("conformance", []byte(text+withDefaults(keys)+"}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	out, err := run.Sim(context.Background(), c, s, run.Options{})
	require.NoError(t, err)
	return out.Result
}

// withDefaults adds default values for the keys that a script does not set.
func withDefaults(keys string) string {
	out := ""
	has := func(key string) bool { return strings.Contains(keys, key) }
	if !has("workload:") {
		out += ", workload: {app: kv, kind: closed, think: 20ms, timeout: 30s, keys: 16}"
	}
	if !has("costs:") {
		out += ", costs: none"
	}
	if !has("duration:") {
		out += ", duration: 1500ms"
	}
	if keys != "" {
		out += ", " + keys
	}
	return out
}

// Every request eventually completes, and no invariant is violated.
func TestProtocolsSurvive(t *testing.T) {
	if testing.Short() {
		t.Skip("a short run looks for data races, and a simulation is one goroutine")
	}
	t.Parallel()
	forEachProtocol(t, func(t *testing.T, e *protocols.Entry) {
		for i, sc := range scripts {
			if !isCaseSelected(e, i, 16) {
				continue
			}
			keys := sc.scenarioYAML
			if sc.frequentCheckpoints {
				var set []string
				for _, o := range frequentCheckpointKeys {
					for _, have := range e.Options {
						if baseOptionName(have.Name) == o.name {
							set = append(set, have.Name+": "+o.value)
						}
					}
				}
				if len(set) > 0 {
					keys += ", options: {" + strings.Join(set, ", ") + "}"
				}
			}
			if sc.byzantine && e.FaultModel == protocols.Crash {
				continue
			}
			t.Run(sc.name, func(t *testing.T) {
				t.Parallel()
				seeds := 3
				if !isFullRun() || *onlyProtocol == "" &&
					(!testenv.IsLong() || catalog.IsRival(e.Name) || catalog.IsSingleInstance(e) ||
						// marketplace scripts are slow, because they execute the ledger
						strings.HasPrefix(sc.name, "marketplace")) {
					seeds = 1
				}
				for seed := 1; seed <= seeds; seed++ {
					r := simulate(t, e, keys, seed)
					require.Empty(t, r.Safety.Violations, "seed %d", seed)
					require.Equal(t, result.Pass, r.Safety.Agreement)
					require.Equal(t, result.Pass, r.Safety.Integrity)
					require.Equal(t, result.Pass, r.Safety.Validity)
					require.Equal(t, result.Pass, r.Safety.Liveness, "seed %d", seed)
					if !sc.skipHistoryCheck {
						require.Equal(t, result.Pass, r.Safety.Linearizable, "seed %d", seed)
					}
					if sc.frequentCheckpoints {
						require.Equal(t, result.Pass, r.Safety.Root, "seed %d", seed)
					}
					require.NotEqual(t, result.Fail, r.Safety.Root)
					require.NotZero(t, r.Committed)
					if r.Workload == "market" {
						require.Equal(t, result.Pass, r.Safety.Application, "money and the other invariants of the marketplace")
					}
					// A protocol that selects leaders by reputation may need no view change: it can skip a leader that crashed
					// just after proposing.
					if sc.changesView && !slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == "leaders" }) {
						require.NotZero(t, r.ViewChanges+r.InstanceChanges)
					}
				}
			})
		}
	})
}

// The same seed gives the same trace, with or without wire encoding and real cryptography.
func TestProtocolsAreDeterministic(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	forEachProtocol(t, func(t *testing.T, e *protocols.Entry) {
		t.Parallel()
		faults := "duration: 600ms, faults: [{kind: crash, at: 200ms, for: 100ms, nodes: [0]}, {kind: partition, at: 400ms, for: 100ms, groups: [[1]]}]"
		want := simulate(t, e, faults, 5).Sim.TraceHash
		variants := []string{"", ", wire: true", ", crypto: real", ", wire: true, crypto: real"}
		if !isFullRun() && e.Name != "pbft" { // real cryptography takes most of the time
			variants = []string{", wire: true"}
		}
		for _, keys := range variants {
			require.Equal(t, want, simulate(t, e, faults+keys, 5).Sim.TraceHash, keys)
		}
		require.NotEqual(t, want, simulate(t, e, faults, 6).Sim.TraceHash)
	})
}
