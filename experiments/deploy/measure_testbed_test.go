// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Attacks and gateways show in the results of real processes, and correct nodes pass.
func TestRunWithAdversariesAndGateways(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	for _, x := range []struct {
		name      string
		set       []string
		unchecked []string
		check     func(t *testing.T, out *result.Outcome)
	}{
		{"silent primary", []string{"adversaries=[{nodes: [0], attack: silent}]", "options.view_change_timeout=200ms", "options.client_timeout=100ms", "window.measure=1s"}, nil, func(t *testing.T, out *result.Outcome) {
			require.Positive(t, out.Result.ViewChanges)
			last := out.Timeline[len(out.Timeline)-4]
			require.Equal(t, []int64{0, 0}, []int64{int64(last.Replica), last.MessagesOut})
		}},
		{"protocol-specific attack", []string{"protocol=xpaxos", "adversaries=[{nodes: [1], attack: forget, options: {period: 100ms}}]", "options.delta=100ms"}, nil, func(t *testing.T, out *result.Outcome) {
			require.Positive(t, out.Result.ViewChanges)
			require.NotContains(t, strings.Join(out.Result.Labels, "\n"), "replica 1", "a Byzantine replica is not awaited")
		}},
		// The silent client is never answered. The stale client's requests are executed although no correct client sent
		// them.
		{"clients", []string{"workload={app: market, keys: 64}", "adversaries=[{nodes: [c0], attack: silent}, {nodes: [c5], attack: stale}]"}, []string{"linearizable"}, nil},
		{"transparent", []string{"gateways={count: 2, delay: 2ms}", "topology=lan-1ms"}, nil, func(t *testing.T, out *result.Outcome) {
			r := out.Result
			require.Greater(t, r.Counters["gateway_transactions"], r.Counters["gateway_requests"])
			require.EqualValues(t, r.Counters["gateway_requests"], r.Real.Positions)
			require.Positive(t, *r.Cost.ClientBytesPerReq)
		}},
		{"anchored, with a Byzantine gateway", []string{
			"workload={app: micro}", "gateways={count: 3, mode: anchored, delay: 2ms, check: 100%}", "adversaries=[{nodes: [g1], attack: wrong-replies}]",
		}, []string{"linearizable"}, func(t *testing.T, out *result.Outcome) {
			require.Positive(t, out.Result.Counters["gateway_lies"])
		}},
		{"a gateway dies with its replica", []string{
			"gateways={count: 2, place: replicas, delay: 2ms, patience: 100ms}", "faults=[{kind: crash, at: 0s, for: 300ms, nodes: [1]}]",
		}, []string{"integrity", "validity"}, func(t *testing.T, out *result.Outcome) {
			require.Positive(t, out.Result.Counters["gateway_silent"])
			require.Contains(t, out.Result.Labels, "counters of gateways that were killed lack up to a second before that")
		}},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := resolveScenario(t, append([]string{"window.measure=500ms", "fsync=never", "workload.timeout=30s"},
				x.set...)...)
			out, err := Run(context.Background(), run.Catalog(), s,
				RunOptions{Dir: dir, Daemon: program, Logger: discardLogger()})
			require.NoError(t, err)
			requireCleanedUp(t, dir)
			safety := &out.Result.Safety
			require.Empty(t, safety.Violations)
			for name, v := range map[string]result.Verdict{
				"agreement": safety.Agreement, "integrity": safety.Integrity, "validity": safety.Validity, "linearizable": safety.Linearizable, "liveness": safety.Liveness,
			} {
				if slices.Contains(x.unchecked, name) {
					require.Contains(t, safety.Unchecked, name)
				} else {
					require.Equal(t, result.Pass, v, "%s: %v", name, out.Result.Labels)
				}
			}
			if x.check != nil {
				x.check(t, out)
			}
		})
	}
}

// A Byzantine replica's reports neither cause a violation nor determine the leader.
func TestByzantineReportsAreIgnored(t *testing.T) {
	for _, byzantine := range []bool{false, true} {
		w := &monitor{checker: newOrderChecker()}
		for i, hash := range []uint64{7, 7, 8} {
			site := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
				var report any = node.Order{Began: 1, Open: node.Block{To: 5, Hash: hash}}
				if r.URL.Path == "/counters" {
					report = node.Counters{Began: 1, View: hash, Primary: int64(hash)}
				}
				_ = json.NewEncoder(rw).Encode(report) // the poll may have timed out
			}))
			t.Cleanup(site.Close)
			w.replicas = append(w.replicas, &nodePoller{id: i, byzantine: byzantine && i == 2, node: &node.Node{Metrics: site.Listener.Addr().String()}})
		}
		for slices.ContainsFunc(w.replicas, func(f *nodePoller) bool { return !f.isUp || !f.byzantine && f.blockSerialIncarnationStart == 0 }) {
			w.pollCounters(t.Context())
			w.pollOrders(t.Context())
		}
		require.Equal(t, byzantine, len(w.checker.findings) == 0, "%v", w.checker.findings)
		require.Equal(t, byzantine, w.primary() == 7)
	}
}

// temporaryCluster creates a cluster's files as Run does.
func temporaryCluster(t *testing.T, host string, set ...string) *testbed {
	dir, s := t.TempDir(), resolveScenario(t, set...)
	require.NoError(t, Init(dir, InitOptions{temporary: true, Scenario: s, Host: host, Port: 7000, Fsync: "never", Log: "warn", Now: time.Now()}))
	opened, err := Open(dir, run.Catalog())
	require.NoError(t, err)
	c := &testbed{Cluster: opened}
	require.NoError(t, c.prepare(s))
	return c
}

// A gateway on a replica's machine shares its location and its side of a partition. Each device host has its own
// location.
func TestLinksOfGateways(t *testing.T) {
	c := temporaryCluster(t, "127.0.0.1", "topology=t2-metro", "client_hosts=2", "gateways={count: 2, place: replicas}")
	cut := &node.Network{Groups: [][]scenario.Node{{"1"}}}
	own, err := c.Shape(cut, gateway.First+1)
	require.NoError(t, err)
	replica, err := c.Shape(cut, 1)
	require.NoError(t, err)
	require.Equal(t, replica, own)
	require.NotContains(t, own.Paths, protocols.NodeID(1), "there is no network between the two")
	require.True(t, own.Paths[0].Cut && own.Paths[gateway.First].Cut)
	require.False(t, own.Paths[protocols.FirstClient].Cut)
	require.NotEqual(t, c.Link(protocols.FirstClient), c.Link(protocols.FirstClient+4), "4G and LTE-M")
}

// No configuration file makes a daemon Byzantine, and the flag works only in a single-machine experiment. The rejected
// daemons exit before they listen.
func TestDaemonRejectsAdversariesOutsideExperiments(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: builds the daemon twice; run without -short")
	}
	refuses := func(program string, c *testbed, want string, args ...string) {
		t.Helper()
		cmd := exec.Command(program, append([]string{"--config", filepath.Join(c.Path(ReplicaName(0)), node.NodeFile)}, args...)...)
		out, _ := cmd.CombinedOutput() // stdin is at EOF, so the daemon exits even if it wrongly starts
		require.Contains(t, string(out), want)
		require.Equal(t, node.NoRestart, cmd.ProcessState.ExitCode())
	}
	const silent = "adversaries=[{nodes: [0], attack: silent}]"
	program, c := buildDaemon(t), temporaryCluster(t, "127.0.0.1", silent)
	file := c.Path(node.AdversariesFile)
	text, err := os.ReadFile(c.Path(node.ScenarioFile))
	require.NoError(t, err)
	require.NotContains(t, string(text), "adversaries")
	require.Equal(t, map[string][]string{ReplicaName(0): {node.Adversaries, file}}, c.launchOpts.args)
	refuses(program, c, "for processes managed by an experiment", node.Adversaries, file)
	refuses(program, temporaryCluster(t, "0.0.0.0", silent), "not a loopback address", node.Adversaries, file, node.WithParent)

	small := buildDaemon(t, "-tags", "nobaselines")
	refuses(small, c, "built for edge nodes", node.Adversaries, file, node.WithParent)
	refuses(small, temporaryCluster(t, "127.0.0.1", "gateways={}"), "built for edge nodes", node.WithParent)

	site := newCluster(t, "never", portalScenario...)
	t.Cleanup(func() { require.NoError(t, site.Down(context.Background(), false)) })
	require.NoError(t, site.Fault(Start, 0, small))
	require.NoError(t, site.awaitAlive(t.Context(), ReplicaName(0)), "the replicas behind portals are ordinary ones")
}

func TestInitDoesNotDropSimulatedGateways(t *testing.T) {
	for mode, remedy := range map[string]string{"transparent": "cannot be deployed", "portal": "portal.place: replicas"} {
		s := resolveScenario(t, "mode=sim", "workload={app: market}", "gateways.mode="+mode)
		require.ErrorContains(t, Init(t.TempDir(), InitOptions{Scenario: s, Hosts: []string{"a", "b", "c", "d"}}), remedy)
	}
	require.Len(t, newCluster(t, "never", "mode=sim", "workload={app: market}", "gateways.mode=portal").Gateways, 1)
}

func TestPersistentClustersRejectAdversariesAndGateways(t *testing.T) {
	for _, set := range []string{"gateways={}", "adversaries=[{nodes: [0], attack: silent}]"} {
		err := Init(t.TempDir(), InitOptions{
			Scenario: resolveScenario(t, set), Host: "127.0.0.1", Fsync: "never",
			Log: "warn", Now: time.Now(),
		})
		require.ErrorContains(t, err, "neither gateways nor adversaries")
		_, _, err = newCluster(t, "never").Load(context.Background(), run.Catalog(), LoadOptions{Set: []string{set}})
		require.ErrorContains(t, err, "neither gateways nor adversaries")
	}
}
