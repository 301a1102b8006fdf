// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/platform"
	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// pidFile holds the id of a node's process, logFile its log.
const (
	pidFile = "pid"
	logFile = "log"
)

// Cluster administers a cluster through its directory, and manages the processes that run on this machine.
type Cluster struct {
	*node.Cluster
	launchOpts *launchOptions // may be nil
}

// launchOptions modifies how a Cluster starts processes.
type launchOptions struct {
	// parentPipe, if set, becomes the standard input of all started processes. They exit when the pipe is closed.
	parentPipe *os.File
	// args holds additional daemon arguments, by process name.
	args map[string][]string
}

// Open reads the files of a cluster.
func Open(dir string, catalog *scenario.Catalog) (*Cluster, error) {
	c, err := node.LoadCluster(filepath.Join(dir, node.ClusterFile), catalog)
	return &Cluster{Cluster: c}, err
}

// process is the process of a replica on this machine.
type process struct {
	dir string
	pid int // 0 if it is not running
}

// replicaProcess looks for the process of a replica.
func (c *Cluster) replicaProcess(i int) (process, error) { return c.processByName(ReplicaName(i)) }

// processNames names the directories of all processes that Up starts.
func (c *Cluster) processNames() []string {
	var names []string
	for _, i := range c.activeReplicas() {
		names = append(names, ReplicaName(i))
	}
	for i := range c.Members {
		names = append(names, MemberName(i))
	}
	for i := range c.Gateways {
		names = append(names, GatewayName(i))
	}
	return names
}

// processByName looks up a process by the name of its directory.
func (c *Cluster) processByName(name string) (process, error) {
	dir, err := filepath.Abs(c.Path(name))
	if err != nil {
		return process{}, err
	}
	return findProcess(dir)
}

// findProcess looks up the process of a node directory. The id in the pid file counts only if that process was started
// for this directory.
func findProcess(dir string) (process, error) {
	p := process{dir: dir}
	data, err := os.ReadFile(filepath.Join(dir, pidFile))
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil || pid < 2 {
		return p, fmt.Errorf("%s contains %q, which is not a process id; remove the file once the replica is down", filepath.Join(dir, pidFile), data)
	}
	if p.pid = pid; !p.daemon().Running() {
		p.pid = 0
	}
	return p, nil
}

func (p *process) daemon() proc.Daemon {
	return proc.Daemon{PID: p.pid, PIDFile: filepath.Join(p.dir, pidFile), Matches: p.matchesCommandLine}
}

func (p *process) signal(s syscall.Signal) error { return p.daemon().Signal(s) }

// awaitExit waits until the process has exited and released its ports, files and locks.
func (p *process) awaitExit(ctx context.Context) error {
	for !p.daemon().Exited() {
		if ctxtime.Sleep(ctx, 10*time.Millisecond) != nil {
			return ctx.Err()
		}
	}
	return nil
}

// matchesCommandLine reports whether a command line belongs to this node's process.
func (p *process) matchesCommandLine(line []byte) bool {
	return strings.Contains(string(line), "\x00"+filepath.Join(p.dir, node.NodeFile)+"\x00") ||
		strings.Contains(string(line), "\x00--data\x00"+p.dir+"\x00")
}

// Daemon returns the binary that runs nodes. It prefers an edgebftd next to this program or in PATH. Otherwise it
// returns this program, which acts as the daemon when it is started under the name edgebftd.
func Daemon() (string, error) { return DaemonOf(new(scenario.Catalog)) }

// DaemonOf is like [Daemon], but takes into account the catalog that the cluster's scenario is resolved against. A
// program that extends the catalog is always its own daemon, because edgebftd lacks the extensions. Other programs
// prefer an edgebftd, which may be smaller or built for the purpose.
func DaemonOf(catalog *scenario.Catalog) (string, error) {
	self, err := os.Executable()
	if catalog.Program != "" {
		return self, err
	}
	if err == nil {
		beside := filepath.Join(filepath.Dir(self), node.DaemonName)
		if info, err := os.Stat(beside); err == nil && info.Mode().IsRegular() {
			return beside, nil
		}
	}
	path, missing := exec.LookPath(node.DaemonName)
	switch {
	case missing == nil:
		return path, nil
	case err == nil:
		return self, nil
	}
	return "", exit.Errorf(exit.Usage, "edgebftd is not in PATH, and the path of this program is not known (%v); run: go install ./cmd/edgebftd", err)
}

// startTimeout is how long a cluster may take to come up.
const startTimeout = 30 * time.Second

// maxProcsEnv is the environment variable that limits a process's running threads.
const maxProcsEnv = "GOMAXPROCS"

// Start starts the process of a replica and returns the process id. The process's output goes to the replica's log
// file.
func (c *Cluster) Start(i int, daemon string) (int, error) { return c.start(ReplicaName(i), daemon) }

func (c *Cluster) start(name, daemon string) (int, error) {
	if err := platform.Require(platform.Replicas, "starting a node"); err != nil {
		return 0, exit.Wrap(exit.Usage, err)
	}
	p, err := c.processByName(name)
	if err != nil || p.pid != 0 {
		return p.pid, err
	}
	args, err := c.daemonArgs(name, p.dir)
	if err != nil {
		return 0, err
	}
	dir := p.dir
	out, err := os.OpenFile(filepath.Join(dir, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	if strings.HasPrefix(name, gatewayPrefix) && c.Resolved().Gateways.Options().Portals {
		daemon = daemonWithPortal(daemon)
	}
	// The caller is waiting, so the process must exit on a startup error instead of retrying.
	cmd := exec.Command(daemon, append(args, node.EndEarly)...)
	cmd.Args[0] = node.DaemonName
	cmd.Stdout, cmd.Stderr = out, out
	if os.Getenv(maxProcsEnv) == "" {
		// Divide the cores among the processes. If many processes each used all cores, they would slow each other down.
		cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", maxProcsEnv, max(cgroup.Cores()/(len(c.Replicas)+len(c.Members)+len(c.Gateways)+len(c.Relays)), 1)))
	}
	if o := c.launchOpts; o != nil {
		cmd.Args = append(cmd.Args, o.args[name]...)
		if o.parentPipe != nil {
			cmd.Args, cmd.Stdin = append(cmd.Args, node.WithParent), o.parentPipe
		}
	}
	if err := errors.Join(proc.Start(cmd, filepath.Join(dir, pidFile)), out.Close()); err != nil {
		return 0, err
	}
	return cmd.Process.Pid, nil
}

// hasRemoteAddress reports whether a replica's address belongs to another machine.
func (c *Cluster) hasRemoteAddress(i int) bool {
	return isRemoteAddress(c.Replicas[i].Address)
}

func isRemoteAddress(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && host != "localhost" && (ip == nil || !ip.IsLoopback())
}

// Up starts all replicas that are down, and waits until all are alive and a quorum is ready. It does not wait for more
// than a quorum, because a replica that lost its disk or is partitioned may need much longer to become ready.
func (c *Cluster) Up(ctx context.Context, daemon string) error {
	for _, i := range c.activeReplicas() {
		if c.hasRemoteAddress(i) {
			return exit.Errorf(exit.Usage, "%s belongs to %s, but up starts replicas on this machine only; see docs/operations/deployment.md for starting remote replicas; status and load also work from here", ReplicaName(i), c.Replicas[i].Address)
		}
	}
	if err := c.checkPortsFree(c.processNames()...); err != nil {
		return err // fail before starting any process
	}
	for _, i := range c.activeReplicas() {
		if _, err := c.Start(i, daemon); err != nil {
			return fmt.Errorf("%s: %w", ReplicaName(i), err)
		}
	}
	all := func() error {
		for _, i := range c.activeReplicas() {
			if err := c.awaitAlive(ctx, ReplicaName(i)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := all(); err != nil {
		return err
	}
	size, f := c.Size()
	if err := c.awaitReady(ctx, node.Quorum(c.Resolved().Entry(), size, f)); err != nil {
		return err
	}
	if err := all(); err != nil { // a replica with mismatched data exits shortly after it comes up
		return err
	}
	if err := c.startGateways(ctx, daemon); err != nil {
		return err
	}
	if err := c.startFollowers(ctx, daemon); err != nil {
		return err
	}
	return c.startGossipMembers(ctx, daemon)
}

// awaitReady waits until the given number of replicas are ready. Replicas without a metrics address count as ready.
func (c *Cluster) awaitReady(ctx context.Context, need int) error {
	for size, _ := c.Size(); ; {
		var reasons []string
		for _, i := range c.Present() {
			path := filepath.Join(c.Path(ReplicaName(i)), node.NodeFile)
			if err := node.Check(path, node.CanServe); err != nil && exit.Code(err) != exit.Usage {
				reasons = append(reasons, err.Error())
			}
		}
		if size-len(reasons) >= need {
			return nil
		}
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("all replicas are running, but %d must be ready before the cluster can serve requests: %w\n%s", need, ctx.Err(), strings.Join(reasons, "\n"))
		}
	}
}

// awaitAlive waits until a process answers that it is up.
func (c *Cluster) awaitAlive(ctx context.Context, name string) error {
	dir, err := filepath.Abs(c.Path(name))
	if err != nil {
		return err
	}
	n, err := node.LoadNode(filepath.Join(dir, node.NodeFile))
	if err != nil {
		return err
	}
	for {
		p, err := findProcess(dir)
		if err != nil {
			return err
		}
		if p.pid == 0 {
			return fmt.Errorf("%s exited during startup; its log %s ends with:\n%s", name, filepath.Join(dir, logFile),
				readLastLines(filepath.Join(dir, logFile)))
		}
		if state, _ := p.inspect(); state == "paused" {
			return exit.Errorf(exit.Usage, "%s is paused; resume it with: edgebft cluster fault resume", name)
		}
		if n.Metrics == "" {
			return nil
		}
		if body, err := fetch(ctx, n, "/healthz", 1<<10); err == nil && strings.TrimSpace(string(body)) != node.Starting {
			return nil
		}
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("%s is still starting: %w; wait longer (--wait), or see %s",
				name, ctx.Err(), filepath.Join(dir, logFile))
		}
	}
}

// readLastLines returns the last lines of a file.
func readLastLines(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	return strings.Join(lines[max(len(lines)-3, 0):], "\n")
}

// Down stops all processes gracefully, and kills any that still run once ctx is done. If purge is set, it removes the
// cluster directory.
func (c *Cluster) Down(ctx context.Context, purge bool) error {
	var running []process
	names := append(c.processNames(), c.followerDirs()...)
	for i := range c.Replicas {
		if c.Gone(i) { // an interrupted command may have left a former member running
			names = append(names, ReplicaName(i))
		}
	}
	for _, name := range names {
		p, err := c.processByName(name)
		if err != nil {
			return err
		}
		if p.pid != 0 {
			running = append(running, p)
		}
	}
	if err := c.stopProcesses(ctx, running); err != nil {
		return err
	}
	for _, name := range names {
		if err := proc.RemovePIDFile(filepath.Join(c.Path(name), pidFile)); err != nil {
			return err
		}
	}
	if !purge {
		return nil
	}
	return c.purge()
}

// stopProcesses asks processes to exit, and waits until they have exited.
func (c *Cluster) stopProcesses(ctx context.Context, running []process) error {
	for i := range running {
		if err := running[i].stop(); err != nil {
			return err
		}
	}
	return c.awaitOrKill(ctx, running)
}

// stop asks a process to exit.
func (p *process) stop() error {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, proc.SIGCONT} { // a paused process handles SIGTERM only when it continues
		if err := p.signal(sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
	}
	return nil
}

// awaitOrKill waits until processes have exited, and kills them once ctx is done.
func (c *Cluster) awaitOrKill(ctx context.Context, running []process) error {
	for _, p := range running {
		if p.awaitExit(ctx) == nil {
			continue
		}
		if err := p.signal(syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
		end, cancel := context.WithTimeout(context.Background(), node.Stopping)
		err := p.awaitExit(end)
		cancel()
		if err != nil {
			return fmt.Errorf("process %d of %s did not exit: %w", p.pid, p.dir, err)
		}
	}
	return nil
}

// purge removes the files that Init and the processes made, and the directory if it is empty then.
func (c *Cluster) purge() error {
	names := []string{node.JoinedFile, node.EpochsFile, node.AddressesFile, prometheusTargetsFile, backupMetricsFile, AdministratorFile, ProposalFile, unfinishedCommandsFile, OperatorName(0), node.ScenarioFile, node.NetworkFile, node.TopologyFile, node.TraceFile, node.CAFile, node.CAKeyFile, node.GossipFile, ClientsName(0)}
	names = append(append(names, c.followerDirs()...), followerdir.Dir, relayTargetsFile, cluster.DeviceProposalFile)
	names = append(names, frontendTargetsFile(frontend.Portal), frontendTargetsFile(frontend.Gateway))
	if len(c.Gateways) > 0 {
		names = append(names, installerKeyFile)
	}
	if _, err := os.Stat(filepath.Join(c.Path(modelDir), modelFile)); err == nil {
		names = append(names, modelDir)
	}
	// Remove the genesis file only if it has the standard name. A file with another name was not created by Init.
	if c.GenesisFile == founding.Name {
		names = append(names, founding.Name)
	}
	for _, x := range append(c.Identities(), c.NextIdentities()...) {
		names = append(names, x.Name)
	}
	for i := range c.Replicas { // including former members
		names = append(names, ReplicaName(i))
	}
	if !c.Restored.Empty() {
		names = append(names, c.Restored.File)
	}
	for _, name := range append(append(names, c.processNames()...), node.ClusterFile) {
		if err := os.RemoveAll(c.Path(name)); err != nil {
			return err
		}
	}
	if err := os.Remove(c.Dir); err != nil && !errors.Is(err, syscall.ENOTEMPTY) && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// Kinds of fault that Fault accepts.
const (
	Kill   = "kill"
	Pause  = "pause"
	Resume = "resume"
	Start  = "start"
)

// Fault applies Kill (SIGKILL), Pause, Resume or Start to a replica.
func (c *Cluster) Fault(kind string, replica int, daemon string) error {
	if err := c.checkReplicaID(replica); err != nil {
		return err
	}
	if kind == Start && c.hasRemoteAddress(replica) {
		if err := c.checkOwnAddress(ReplicaName(replica)); err != nil {
			return err
		}
	}
	return c.applyProcessFault(kind, ReplicaName(replica), daemon)
}

func (c *Cluster) checkReplicaID(replica int) error {
	if replica < 0 || replica >= len(c.Replicas) {
		return exit.Errorf(exit.Usage, "there is no replica %d; the cluster has 0 to %d", replica, len(c.Replicas)-1)
	}
	return nil
}

// Begun waits until a started replica is up, and returns an error if the replica exits instead. Begun returns nil once
// ctx is done, because the replica may still be replaying its log.
func (c *Cluster) Begun(ctx context.Context, replica int) error {
	if err := c.awaitAlive(ctx, ReplicaName(replica)); ctx.Err() == nil {
		return err
	}
	return nil
}

func (c *Cluster) applyProcessFault(kind, name, daemon string) error {
	if kind == Start {
		_, err := c.start(name, daemon)
		return err
	}
	p, err := c.processByName(name)
	if err != nil {
		return err
	}
	if p.pid == 0 {
		return exit.Errorf(exit.Usage, "%s is down; start it with: edgebft cluster fault start", name)
	}
	switch kind {
	case Kill:
		if err := p.signal(syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
		end, cancel := context.WithTimeout(context.Background(), node.Stopping)
		defer cancel()
		return p.awaitExit(end)
	case Pause:
		return p.signalAndWait(proc.SIGSTOP, "up")
	default:
		return p.signalAndWait(proc.SIGCONT, "paused")
	}
}

// signalAndWait sends a signal and waits until the process is no longer in the given state. On a busy machine a signal
// takes effect only when the process is next scheduled.
func (p *process) signalAndWait(signal syscall.Signal, state string) error {
	if err := p.signal(signal); err != nil {
		return err
	}
	for end := time.Now().Add(node.Stopping); ; time.Sleep(time.Millisecond) {
		if now, _ := p.inspect(); now != state {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("process %d is still %s %v after the signal %q", p.pid, state, node.Stopping, signal)
		}
	}
}

// wipe deletes the data of a stopped local replica.
func (c *Cluster) wipe(r int) error {
	n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(r)), node.NodeFile))
	if err != nil {
		return err
	}
	st := n.Storage()
	if st == nil {
		return nil // the replica has no storage
	}
	entries, err := os.ReadDir(st.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(st.Dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
