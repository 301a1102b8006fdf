// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// applyNetworkFault runs a fault command and returns the active faults.
func (c *Cluster) applyNetworkFault(t testing.TB, command string) []string {
	words := strings.Fields(command)
	n, err := c.NetworkFault(context.Background(), words[0], words[1:])
	require.NoError(t, err, command)
	return n.Lines()
}

// TestNetworkFaults runs each fault command in turn and checks which faults remain active.
func TestNetworkFaults(t *testing.T) {
	c := newCluster(t, "never", "clients=4")
	for _, x := range []struct {
		command string
		want    []string
	}{
		{"shape 0->2 delay=50ms jitter=5ms rate=10Mbit", []string{"0->2 delay=50ms jitter=5ms rate=10Mbit/s"}},
		{"shape 0->2 rate=1kbit/s", []string{"0->2 rate=1kbit/s"}},
		{"stall 0->2", []string{"0->2 rate=1kbit/s stalled"}},
		{"partition 0,1|2,3", []string{"partition 0,1|2,3", "0->2 rate=1kbit/s stalled"}},
		{"partition 0/c1", []string{"partition 0|c1", "0->2 rate=1kbit/s stalled"}},
		{"shape 2<->c3 delay=1ms", []string{"partition 0|c1", "0->2 rate=1kbit/s stalled", "2->c0 delay=1ms", "c0->2 delay=1ms"}},
		{"clear 2->c0", []string{"partition 0|c1", "0->2 rate=1kbit/s stalled", "c0->2 delay=1ms"}},
		{"heal", []string{"0->2 rate=1kbit/s stalled", "c0->2 delay=1ms"}},
		{"clear", nil},
		{"stall 1", []string{"1->0 stalled", "0->1 stalled", "1->2 stalled", "2->1 stalled", "1->3 stalled", "3->1 stalled", "1->c0 stalled", "c0->1 stalled"}},
		{"clear 1", nil},
		{"shape all->3 delay=2s", []string{"0->3 delay=2s", "1->3 delay=2s", "2->3 delay=2s", "c0->3 delay=2s"}},
		{"clear all", nil},
	} {
		require.Equal(t, x.want, c.applyNetworkFault(t, x.command), x.command)
		n, err := c.Network()
		require.NoError(t, err)
		require.Equal(t, x.want, n.Lines(), "the faults are persisted")
	}
}

func TestBadNetworkFaults(t *testing.T) {
	c := newCluster(t, "never", "clients=4")
	for _, x := range []struct{ command, want string }{
		{"partitoin 0|1", `did you mean "partition"`},
		{"partition", "takes its sides as one argument"},
		{"partition |", "has no sides"},
		{"partition 0,1|1,2", "1 appears twice in the partition"},
		{"partition 0|4", "there is no replica 4; the cluster has 0 to 3"},
		{"partition 0|c7", "there is no client c7; the cluster has c0 to c4"},
		{"partition 0|x", `"x" is not a valid process; give a replica (0), or a client (c0)`},
		{"partition 0|primary", `"primary" is not a valid process`},
		{"partition 0,1,2,3", "one side with all 4 replicas is not a partition"},
		{"partition c0,c1|0", "appears twice in the partition"},
		{"heal 1", `heal does not take "1"`},
		{"stall", "stall takes a path"},
		{"stall 0->0", `path "0->0" needs two different processes`},
		{"stall 0->9", "there is no replica 9"},
		{"stall 0 1", `stall does not take "1"`},
		{"shape 0->2", "shape takes a path"},
		{"shape 0->2 dely=5ms", `unknown setting "dely"; did you mean "delay"`},
		{"shape 0->2 delay=5", "delay: "},
		{"shape 0->2 delay=5ms delay=6ms", "delay is set twice"},
		{"shape 0->2 delay=-5ms", "delay is -5ms; the allowed range is 0ns to 600s"},
		{"shape 0->2 delay=11m", "the allowed range is 0ns to 600s"},
		{"shape 0->2 jitter=11m", "jitter is 660s"},
		{"shape 0->2 rate=0bit/s", "rate is 0bit/s; give at least 1bit/s, or use stall"},
		{"shape 0->2 rate=fast", "rate: "},
		{"shape 0->2 delay=0s", "shape needs a delay or a rate"},
		{"shape 0->2 slow", `"slow" is not a valid setting`},
		{"clear 0->7", "there is no replica 7"},
	} {
		words := strings.Fields(x.command)
		_, err := c.NetworkFault(context.Background(), words[0], words[1:])
		require.ErrorContains(t, err, x.want, x.command)
		require.Equal(t, exit.Usage, exit.Code(err), x.command)
	}
	require.NoFileExists(t, c.Path(node.NetworkFile))
}

// TestShapes checks the link shaping that each process derives from the topology and the faults.
func TestShapes(t *testing.T) {
	c := newCluster(t, "never", "clients=4", "topology=ec2")
	c.applyNetworkFault(t, "partition 0,c0|1")
	c.applyNetworkFault(t, "shape 1->2 delay=7ms jitter=3ms rate=5Mbit/s")
	c.applyNetworkFault(t, "stall 2->1")
	n, err := c.Network()
	require.NoError(t, err)
	top := c.Topology()
	shape := func(id protocols.NodeID) nettcp.Shape {
		s, err := c.Shape(n, id)
		require.NoError(t, err)
		require.Len(t, s.Paths, 4)
		require.EqualValues(t, 1e9, s.Up)
		require.EqualValues(t, 1e9, s.Down)
		return s
	}
	way := func(from, to int) nettcp.Path {
		return nettcp.Path{Delay: time.Duration(top.Paths[from][to].Floor), Jitter: top.Paths[from][to].Jitter}
	}
	// Replicas 0 to 3 are at locations 0 to 3, and the clients at location 0. Replicas 2 and 3 form a third side.
	cut := func(p nettcp.Path) nettcp.Path { p.Cut = true; return p }
	c0 := protocols.FirstClient
	require.Equal(t, map[protocols.NodeID]nettcp.Path{1: cut(way(0, 1)), 2: cut(way(0, 2)), 3: cut(way(0, 3)), c0: way(0, 0)}, shape(0).Paths)
	slow := cut(way(1, 2))
	slow.Delay, slow.Uniform, slow.Rate = slow.Delay+7*time.Millisecond, 3*time.Millisecond, 5_000_000
	require.Equal(t, map[protocols.NodeID]nettcp.Path{0: cut(way(1, 0)), 2: slow, 3: cut(way(1, 3)), c0: cut(way(1, 0))}, shape(1).Paths)
	stalled := cut(way(2, 1))
	stalled.Stall = true
	require.Equal(t, map[protocols.NodeID]nettcp.Path{0: cut(way(2, 0)), 1: stalled, 3: way(2, 3), c0: cut(way(2, 0))}, shape(2).Paths)
	require.Equal(t, map[protocols.NodeID]nettcp.Path{0: way(0, 0), 1: cut(way(0, 1)), 2: cut(way(0, 2)), 3: cut(way(0, 3))}, shape(c0).Paths)
	_, err = c.Shape(n, 17)
	require.ErrorContains(t, err, "node 17 is not the first id of any process")
}

// TestPartitionOfRealProcesses isolates the primary, and restarts it during the partition. The other replicas continue
// in a later view without it, and all agree after the partition heals.
func TestPartitionOfRealProcesses(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=8", "options.view_change_timeout=300ms")
	c.requireUp(t, program)
	l := c.startCounterLoad(t, 400)
	l.awaitAcks(t, 200)
	c.applyNetworkFault(t, "partition 0|1,2,3")
	status := func() []Status {
		list, err := c.Status(context.Background())
		require.NoError(t, err)
		return list
	}
	l.awaitAcks(t, l.acked.Load()+400)
	list := status()
	alone := list[0].Said
	require.Equal(t, []string{"partition 0|1,2,3"}, alone.Faults)
	require.Zero(t, alone.View)
	require.Greater(t, list[1].Said.View, uint64(0))
	require.NoError(t, c.Fault(Kill, 0, ""))
	require.NoError(t, c.Fault(Start, 0, program))
	l.awaitAcks(t, l.acked.Load()+400)
	wait, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, c.awaitAlive(wait, ReplicaName(0)))
	list = status()
	require.Equal(t, alone.Faults, list[0].Said.Faults, "a partition outlives processes")
	require.LessOrEqual(t, list[0].Said.Height, alone.Height)

	// A paused replica applies the change when it resumes.
	require.NoError(t, c.Fault(Pause, 3, ""))
	c.applyNetworkFault(t, "heal")
	c.applyNetworkFault(t, "stall 3->0")
	require.NoError(t, c.Fault(Resume, 3, ""))
	testenv.Eventually(t, "replica 3 applies revision 3", func() bool { return status()[3].Said.Network == 3 })
	require.Equal(t, []string{"3->0 stalled"}, status()[3].Said.Faults)
	c.applyNetworkFault(t, "clear")
	<-l.finished
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
}

// TestShapedLoad loads a cluster whose links emulate a topology. A request takes at least five minimum link delays.
func TestShapedLoad(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	catalog := run.Catalog()
	c := newCluster(t, "never", "clients=8", "topology=lan-10ms", "window.warmup=200ms", "window.measure=1s")
	c.requireUp(t, program)
	s, out, err := c.Load(context.Background(), catalog, LoadOptions{Logger: discardLogger(), Daemon: program})
	require.NoError(t, err)
	r := out.Result
	require.Equal(t, "lan-10ms", s.Topology)
	require.Equal(t, "lan-10ms", r.Topology)
	require.Equal(t, "userspace: topology lan-10ms, content "+c.Topology().Hash, r.Real.Links)
	require.Contains(t, r.Labels, "links shaped in user space like topology lan-10ms")
	require.Greater(t, r.Committed, int64(20))
	require.Empty(t, r.Safety.Violations)
	require.GreaterOrEqual(t, time.Duration(r.LatencyMS.P50), 5*time.Duration(c.Topology().Paths[0][0].Floor))

	c.applyNetworkFault(t, "shape c0->all delay=1ms")
	_, out, err = c.Load(context.Background(), catalog, LoadOptions{Logger: discardLogger(), Daemon: program})
	require.NoError(t, err)
	require.Contains(t, out.Result.Real.Links, "c0->0 delay=1ms; c0->1 delay=1ms; c0->2 delay=1ms; c0->3 delay=1ms")

	_, _, err = c.Load(context.Background(), catalog, LoadOptions{Set: []string{"topology=ec2"}})
	require.ErrorContains(t, err, "topology differs from the cluster's setting")
	_, err = os.Stat(filepath.Join(c.Path(ClientsName(0)), node.ControlFile))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// Init rejects clients at several locations, because they all run in one process.
func TestInitRejectsUnsupportedTopologies(t *testing.T) {
	s, err := scenario.Parse("test", []byte("{}"), "mode=local", "protocol=pbft", "f=1", "clients=8", "client_hosts=2", "topology=t3-edge-cloud")
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	err = Init(filepath.Join(t.TempDir(), "cluster"), InitOptions{Scenario: s, Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
	require.ErrorContains(t, err, "set client_hosts: 1")

	// Init also rejects paths that change during a run, because a persistent cluster has no such timeline.
	table := filepath.Join(t.TempDir(), "drift.csv")
	require.NoError(t, os.WriteFile(table, []byte("at_s,from,to,rtt_ms\n0,a,b,10\n5,a,b,90\n"), 0o644))
	s, err = scenario.Parse("test", []byte("{}"), "mode=local", "protocol=pbft", "f=1", "clients=8", "client_hosts=1", "topology="+table)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	err = Init(filepath.Join(t.TempDir(), "cluster"), InitOptions{Scenario: s, Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
	require.ErrorContains(t, err, "only the simulator applies")
}

// A scenario's faults are applied in sequence while replica 1 leads, and the network is checked after each event.
func TestScenarioNetworkFaults(t *testing.T) {
	c := newCluster(t, "never", "clients=2")
	s := resolveScenario(t, "clients=2", `faults=[{kind: slow-link, at: 1ms, from: [0], to: [1, c0, c1], delay: 5ms, jitter: 1ms}, {kind: partition, at: 2ms, for: 4ms, groups: [[0, 1], [primary, c0, c1]]}, {kind: slow-link, at: 3ms, for: 2ms, from: [0], to: [1], delay: 2ms}, {kind: isolate, at: 6ms, for: 1ms, nodes: [2, primary]}, {kind: clog, at: 8ms, for: 1ms, from: [primary]}]`)
	net := &netFaults{c: c, primary: func() int { return 1 }}
	slow := []string{"0->1 delay=5ms jitter=1ms", "0->c0 delay=5ms jitter=1ms"}
	for i, want := range [][]string{
		slow,
		append([]string{"partition 0|1,c0"}, slow...),
		append(append([]string{"partition 0|1,c0"}, slow...), "0->1 delay=2ms"),
		append([]string{"partition 0|1,c0"}, slow...),
		slow, // the partition ends before the next one begins
		append([]string{"partition 1|2|0,3,c0"}, slow...),
		slow,
		append(slow[:2:2], "1->0 stalled", "1->2 stalled", "1->3 stalled", "1->c0 stalled"),
		slow,
	} {
		x := faultEvents(s)[i]
		require.NoError(t, net.apply(context.Background(), x))
		n, err := c.Network()
		require.NoError(t, err)
		require.Equal(t, want, n.Lines(), "event %d: %s at %v", i, x.fault.Kind, x.at)
	}
	n, err := c.Network()
	require.NoError(t, err)
	n.Paths = append(n.Paths, node.Link{From: "0", To: "1", Delay: 2e6})
	shape, err := c.Shape(n, 0)
	require.NoError(t, err)
	require.Equal(t, nettcp.Path{Delay: 7 * time.Millisecond, Uniform: time.Millisecond}, shape.Paths[1], "faults on one path add up")
}

// TestRunWithPartition temporarily isolates the primary in a local run with a topology. A second partition then leaves
// the clients connected to only one replica, so their requests must wait until that partition heals.
func TestRunWithPartition(t *testing.T) {
	testenv.Campaign(t)
	dir := t.TempDir()
	s := resolveScenario(t, "fsync=never", "topology=lan-1ms", "window.measure=3s", "workload.timeout=20s", "options.view_change_timeout=300ms", `faults=[{kind: isolate, at: 400ms, for: 800ms, nodes: [primary]}, {kind: partition, at: 1500ms, for: 1s, groups: [[3, c0, c1, c2, c3, c4, c5, c6, c7], [0, 1, 2]]}]`)
	out, err := Run(context.Background(), run.Catalog(), s,
		RunOptions{Dir: dir, Daemon: buildDaemon(t), Logger: discardLogger()})
	require.NoError(t, err)
	requireCleanedUp(t, dir)
	r := out.Result
	require.Empty(t, r.Safety.Violations)
	require.Greater(t, r.ViewChanges, int64(0))
	require.Equal(t, "lan-1ms", r.Topology)
	require.Contains(t, r.Real.Links, "topology lan-1ms")
	require.Contains(t, r.Real.Links, "and the faults of the scenario")
	require.Len(t, r.Faults, 2)
	require.Equal(t, result.Pass, r.Safety.Liveness)
	require.GreaterOrEqual(t, time.Duration(r.LatencyMS.Max), 800*time.Millisecond)
}

func TestLoadWarnsThatAChannelIsNotEmulated(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	c := newCluster(t, "never", "clients=2", "topology=site-2.4ghz", "window.warmup=100ms", "window.measure=300ms")
	c.requireUp(t, program)
	_, out, err := c.Load(context.Background(), run.Catalog(), LoadOptions{Logger: discardLogger(), Daemon: program})
	require.NoError(t, err)
	require.Regexp(t, "cannot emulate a shared channel", out.Result.Warnings)
	require.Empty(t, out.Result.Channels)
}
