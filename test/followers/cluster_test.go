// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var (
	fullSize = flag.Bool("full", testenv.IsLong(), "run with 12 relays and 200 leaves, and add the slower cases")
	protocol = flag.String("protocol", "", "run all tests with this protocol")
)

func TestMain(m *testing.M) { testenv.Main(m) }

const (
	clusterDir       = "edgebft-cluster" // the commands' default
	leavesPerProcess = 50
)

func smallOrFull[T any](small, large T) T {
	if *fullSize {
		return large
	}
	return small
}

// markCampaignTest restricts a test to the campaign test tier, where it runs in parallel on a small cluster. With
// -full, the test always runs, alone and on a large cluster.
func markCampaignTest(t *testing.T) {
	if !*fullSize {
		testenv.Campaign(t)
		t.Parallel()
	}
}

func skipUnlessFull(t *testing.T) {
	if !*fullSize {
		testenv.Long(t)
	}
}

func numberedNames(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+"-"+strconv.Itoa(i))
	}
	return names
}

// cluster is a marketplace on this machine. Followers are identified by their names.
type cluster struct {
	t              testing.TB
	dir            string // the working directory of all commands
	protocol       string // set by newCluster
	replicas       []string
	relays, leaves []string
	// processes holds the processes that the test started, by name. A process that runs several leaf followers has the
	// name of the first one.
	processes map[string]*exec.Cmd
	// daemonProgram is edgebft by default, which can act as the daemon and saves building another program.
	daemonProgram string
}

// newCluster creates a cluster whose load is 20 transactions per second. It starts nothing.
func newCluster(t testing.TB, defaultProtocol string, flags ...string) *cluster {
	load := []string{"--workload", "market", "--rate", "20/s", "--set", "workload.timeout=2m"}
	name := cmp.Or(*protocol, defaultProtocol)
	c := initCluster(t, slices.Concat(load, flags, []string{"--protocol", name})...)
	c.protocol = name
	return c
}

func initCluster(t testing.TB, flags ...string) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), processes: map[string]*exec.Cmd{}, daemonProgram: "edgebft"}
	c.run("cluster init --log debug", flags...)
	replicas, _ := filepath.Glob(c.path("replica-[0-9]*"))
	relays, _ := filepath.Glob(c.path("relay-[0-9]*"))
	c.replicas, c.relays = numberedNames("replica", len(replicas)), numberedNames("relay", len(relays))
	t.Cleanup(func() {
		if t.Failed() {
			c.logDiagnostics()
		}
		c.killAll()
		c.run("cluster down")
	})
	return c
}

func (c *cluster) path(names ...string) string {
	return filepath.Join(c.dir, clusterDir, filepath.Join(names...))
}

func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.Command(testenv.Program(c.t, "edgebft"), args...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "GOMAXPROCS=1") // processes far outnumber the cores
	return cmd
}

// run runs edgebft with the words of line and further arguments, and returns its standard output.
func (c *cluster) run(line string, args ...string) string {
	c.t.Helper()
	cmd, stderr := c.command(append(strings.Fields(line), args...)...), new(strings.Builder)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	require.NoError(c.t, err, "edgebft %s %v: %s%s", line, args, out, stderr)
	return string(out)
}

// spawn starts a command whose output goes to NAME/log. Its standard input closes when the test binary exits.
func (c *cluster) spawn(name string, cmd *exec.Cmd) {
	require.NoError(c.t, os.MkdirAll(c.path(name), 0o700))
	log, err := os.OpenFile(c.path(name, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(c.t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	_, err = cmd.StdinPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	c.processes[name] = cmd
}

func (c *cluster) spawnDaemon(name string, args ...string) {
	cmd := c.command(append(args, "--with-parent")...)
	cmd.Path, cmd.Args[0] = testenv.Program(c.t, c.daemonProgram), "edgebftd"
	c.spawn(name, cmd)
}

// start starts a replica or a relay, and records its process id where the commands expect it.
func (c *cluster) start(name string, flags ...string) {
	c.spawnDaemon(name, append(flags, "--config", c.path(name, "node.yaml"))...)
	c.writeFile(filepath.Join(name, "pid"), fmt.Sprintln(c.processes[name].Process.Pid))
}

// startRemainingNodes starts the replicas and relays that the test has not started yet.
func (c *cluster) startRemainingNodes() {
	for _, name := range slices.Concat(c.replicas, c.relays) {
		if c.processes[name] == nil {
			c.start(name)
		}
	}
	for _, name := range slices.Concat(c.replicas, c.relays) {
		c.await(name+" is up", func() bool {
			response, err := httpClient.Get(c.url(name, "/status"))
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
	c.run("cluster up --wait", testenv.Hang.String()) // only waits until a quorum is ready
}

// addLeaves issues n leaf files and starts the leaves.
func (c *cluster) addLeaves(prefix string, n int) []string {
	names := numberedNames(prefix, n)
	c.run("cluster follower add", names...)
	c.leaves = append(c.leaves, names...)
	c.startLeaves(names)
	return names
}

func (c *cluster) startLeaves(names []string) {
	for group := range slices.Chunk(names, leavesPerProcess) {
		args := []string{"--data", c.path("leaves"), "--log", "debug"}
		for _, name := range group {
			args = append(args, "--join", c.path("followers", name+".leaf"))
		}
		c.spawnDaemon(group[0], args...)
	}
}

// kill sends SIGKILL to those of the named processes that exist.
func (c *cluster) kill(names ...string) {
	for _, name := range names {
		if cmd := c.processes[name]; cmd != nil {
			require.NoError(c.t, cmd.Process.Kill())
			_ = cmd.Wait() // the error only reports the signal
			delete(c.processes, name)
		}
	}
}

func (c *cluster) killAll() {
	for name := range c.processes {
		c.kill(name)
	}
}

// startLoad starts the marketplace load, or resumes it if it is paused. Resuming is cheaper, because a new load process
// would begin with thousands of queries.
func (c *cluster) startLoad(flags ...string) {
	if cmd := c.processes["load"]; cmd != nil {
		require.NoError(c.t, cmd.Process.Signal(proc.SIGCONT))
		return
	}
	cmd := c.command(append([]string{"load", "--duration", "10m"}, flags...)...)
	// If the test exits while the load is paused, the kernel then ends the load's orphaned process group.
	proc.Detach(cmd)
	c.spawn("load", cmd)
}

func (c *cluster) pauseLoad() {
	require.NoError(c.t, c.processes["load"].Process.Signal(proc.SIGSTOP))
}

// orderBlocks orders at least n blocks. The cluster must have relays.
func (c *cluster) orderBlocks(n int) {
	certified := func() int { return strings.Count(c.readFile(c.replicas[0], "log"), `"msg":"certified"`) }
	target := certified() + n
	c.startLoad()
	c.await("the blocks are ordered", func() bool { return certified() >= target })
	c.pauseLoad()
}

func (c *cluster) readFile(names ...string) string {
	data, err := os.ReadFile(c.path(names...))
	require.NoError(c.t, err)
	return string(data)
}

func (c *cluster) writeFile(name, content string) {
	require.NoError(c.t, os.WriteFile(c.path(name), []byte(content), 0o600))
}

// logDiagnostics logs the status of some followers and the end of each log.
func (c *cluster) logDiagnostics() {
	for _, name := range slices.Concat(c.relays, c.leaves[:min(len(c.leaves), 8)]) {
		c.t.Logf("%s: %+v", name, c.status(name))
	}
	logs, _ := filepath.Glob(c.path("*", "log"))
	for _, path := range logs {
		name := filepath.Base(filepath.Dir(path))
		lines := slices.Collect(strings.Lines(c.readFile(name, "log")))
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, `"DEBUG"`) })
		c.t.Logf("log of %s:\n%s", name, strings.Join(lines[max(len(lines)-5, 0):], ""))
	}
}
