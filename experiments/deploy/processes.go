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
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/system/cgroup"
	"github.com/edgebft/edgebft/internal/system/platform"
	"github.com/edgebft/edgebft/internal/system/proc"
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
	launch *launchOptions // may be nil
}

// launchOptions modifies how a Cluster starts processes.
type launchOptions struct {
	// parent, if set, is the standard input of all processes, which exit when it is closed.
	parent *os.File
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
	pid int // 0: none is running
}

// process looks for the process of a replica.
func (c *Cluster) process(i int) (process, error) { return c.named(ReplicaName(i)) }

// processes names the directories of all processes that Up starts.
func (c *Cluster) processes() []string {
	var names []string
	for _, i := range c.present() {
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

// named looks for the process of a directory of the cluster.
func (c *Cluster) named(name string) (process, error) {
	dir, err := filepath.Abs(c.Path(name))
	if err != nil {
		return process{}, err
	}
	return find(dir)
}

// find looks whether the process of a replica is running. The id in its file counts only
// if that process was started for this very file.
func find(dir string) (process, error) {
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
	return proc.Daemon{PID: p.pid, PIDFile: filepath.Join(p.dir, pidFile), Matches: p.is}
}

func (p *process) signal(s syscall.Signal) error { return p.daemon().Signal(s) }

// gone waits until the process has ended and holds no port, file or lock any more.
func (p *process) gone(ctx context.Context) error {
	for !p.daemon().Exited() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// is reports whether a command line is that of the process of this replica.
func (p *process) is(line []byte) bool {
	return strings.Contains(string(line), "\x00"+filepath.Join(p.dir, node.NodeFile)+"\x00") ||
		strings.Contains(string(line), "\x00--data\x00"+p.dir+"\x00")
}

// Daemon returns the program that runs nodes: edgebftd beside this program or in PATH, or else this program,
// which acts as the daemon under that name.
func Daemon() (string, error) { return DaemonOf(new(scenario.Catalog)) }

// DaemonOf is Daemon for clusters whose scenarios are resolved against the catalog. A program with names of
// its own is always the daemon itself, because an edgebftd does not know them. Other programs prefer an
// edgebftd, which may be smaller or built for the purpose.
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

// threads is the variable that says how many threads of a process may run at once.
const threads = "GOMAXPROCS"

// Start starts the process of a replica and returns its id; its output goes to its log.
func (c *Cluster) Start(i int, daemon string) (int, error) { return c.start(ReplicaName(i), daemon) }

func (c *Cluster) start(name, daemon string) (int, error) {
	if err := platform.Require(platform.Replicas, "starting a node"); err != nil {
		return 0, exit.Wrap(exit.Usage, err)
	}
	p, err := c.named(name)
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
		daemon = portalProgram(daemon)
	}
	// The caller waits for the process, and wants to know at once why it cannot run.
	cmd := exec.Command(daemon, append(args, node.EndEarly)...)
	cmd.Args[0] = node.DaemonName
	cmd.Stdout, cmd.Stderr = out, out
	if os.Getenv(threads) == "" {
		// Processes that outnumber the cores slow each other down if each uses all of them.
		cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", threads, max(cgroup.Cores()/(len(c.Replicas)+len(c.Members)+len(c.Gateways)+len(c.Relays)), 1)))
	}
	if o := c.launch; o != nil {
		cmd.Args = append(cmd.Args, o.args[name]...)
		if o.parent != nil {
			cmd.Args, cmd.Stdin = append(cmd.Args, node.WithParent), o.parent
		}
	}
	if err := errors.Join(proc.Start(cmd, filepath.Join(dir, pidFile)), out.Close()); err != nil {
		return 0, err
	}
	return cmd.Process.Pid, nil
}

// elsewhere reports whether a replica runs on another machine, by the name in its address.
func (c *Cluster) elsewhere(i int) bool {
	return remoteAddress(c.Replicas[i].Address)
}

func remoteAddress(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && host != "localhost" && (ip == nil || !ip.IsLoopback())
}

// Up starts all replicas that are down, and waits until all live and a quorum of them is ready: one
// that lost its disk, or is cut off, may need much longer.
func (c *Cluster) Up(ctx context.Context, daemon string) error {
	for _, i := range c.present() {
		if c.elsewhere(i) {
			return exit.Errorf(exit.Usage, "%s belongs to %s, but up starts replicas on this machine only; see docs/operations/deployment.md for starting remote replicas; status and load also work from here", ReplicaName(i), c.Replicas[i].Address)
		}
	}
	if err := c.vacant(c.processes()...); err != nil {
		return err // before any is started
	}
	for _, i := range c.present() {
		if _, err := c.Start(i, daemon); err != nil {
			return fmt.Errorf("%s: %w", ReplicaName(i), err)
		}
	}
	all := func() error {
		for _, i := range c.present() {
			if err := c.alive(ctx, ReplicaName(i)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := all(); err != nil {
		return err
	}
	size, f := c.Size()
	if err := c.ready(ctx, node.Quorum(c.Resolved().Entry(), size, f)); err != nil {
		return err
	}
	if err := all(); err != nil { // a replica whose data does not fit ends a moment after it is up
		return err
	}
	if err := c.upGateways(ctx, daemon); err != nil {
		return err
	}
	if err := c.upFollowers(ctx, daemon); err != nil {
		return err
	}
	return c.upMembers(ctx, daemon)
}

// ready waits until need replicas are ready. Replicas without an address for questions count as ready.
func (c *Cluster) ready(ctx context.Context, need int) error {
	for size, _ := c.Size(); ; {
		var why []string
		for _, i := range c.Present() {
			path := filepath.Join(c.Path(ReplicaName(i)), node.NodeFile)
			if err := node.Check(path, node.CanServe); err != nil && exit.Code(err) != exit.Usage {
				why = append(why, err.Error())
			}
		}
		if size-len(why) >= need {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("all replicas are running, but %d must be ready before the cluster can serve requests: %w\n%s", need, ctx.Err(), strings.Join(why, "\n"))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// alive waits until a process answers that it is up.
func (c *Cluster) alive(ctx context.Context, name string) error {
	dir, err := filepath.Abs(c.Path(name))
	if err != nil {
		return err
	}
	n, err := node.LoadNode(filepath.Join(dir, node.NodeFile))
	if err != nil {
		return err
	}
	for {
		p, err := find(dir)
		if err != nil {
			return err
		}
		if p.pid == 0 {
			return fmt.Errorf("%s exited during startup; its log %s ends with:\n%s", name, filepath.Join(dir, logFile), tail(filepath.Join(dir, logFile)))
		}
		if state, _ := p.look(); state == "paused" {
			return exit.Errorf(exit.Usage, "%s is paused; resume it with: edgebft cluster fault resume", name)
		}
		if n.Metrics == "" {
			return nil
		}
		if said, err := fetch(ctx, n, "/healthz", 1<<10); err == nil && strings.TrimSpace(string(said)) != node.Starting {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s did not come up: %w; see %s", name, ctx.Err(), filepath.Join(dir, logFile))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// tail returns the last lines of a file.
func tail(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	return strings.Join(lines[max(len(lines)-3, 0):], "\n")
}

// Down ends all replicas: by asking, and by force when ctx is done. With purge it removes
// the directory of the cluster.
func (c *Cluster) Down(ctx context.Context, purge bool) error {
	var running []process
	names := append(c.processes(), c.followerDirs()...)
	for i := range c.Replicas {
		if c.Gone(i) { // a command that was interrupted may have left its process
			names = append(names, ReplicaName(i))
		}
	}
	for _, name := range names {
		p, err := c.named(name)
		if err != nil {
			return err
		}
		if p.pid != 0 {
			running = append(running, p)
		}
	}
	if err := c.finish(ctx, running); err != nil {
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

// finish asks processes to end, and awaits that.
func (c *Cluster) finish(ctx context.Context, running []process) error {
	for i := range running {
		if err := running[i].stop(); err != nil {
			return err
		}
	}
	return c.await(ctx, running)
}

// stop asks a process to end.
func (p *process) stop() error {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, proc.SIGCONT} { // a paused process handles SIGTERM only when it continues
		if err := p.signal(sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
	}
	return nil
}

// await waits until processes have ended, and ends them by force when ctx is done.
func (c *Cluster) await(ctx context.Context, running []process) error {
	for _, p := range running {
		if p.gone(ctx) == nil {
			continue
		}
		if err := p.signal(syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
		end, cancel := context.WithTimeout(context.Background(), node.Stopping)
		err := p.gone(end)
		cancel()
		if err != nil {
			return fmt.Errorf("process %d of %s did not exit: %w", p.pid, p.dir, err)
		}
	}
	return nil
}

// purge removes the files that Init and the processes made, and the directory if it is empty then.
func (c *Cluster) purge() error {
	names := []string{node.JoinedFile, node.EpochsFile, node.AddressesFile, targetsFile, backupMetricsFile, AdministratorFile, ProposalFile, intentFile, OperatorName(0), node.ScenarioFile, node.NetworkFile, node.TopologyFile, node.TraceFile, node.CAFile, node.CAKeyFile, node.GossipFile, ClientsName(0)}
	names = append(append(names, c.followerDirs()...), followerdir.Dir, relayTargetsFile, cluster.DeviceProposalFile)
	if len(c.Gateways) > 0 {
		names = append(names, installerFile)
	}
	if _, err := os.Stat(filepath.Join(c.Path(modelDir), modelFile)); err == nil {
		names = append(names, modelDir)
	}
	if c.GenesisFile == founding.Name { // another one is not from here
		names = append(names, founding.Name)
	}
	for _, x := range append(c.Identities(), c.NextIdentities()...) {
		names = append(names, x.Name)
	}
	for i := range c.Replicas { // those that have left, too
		names = append(names, ReplicaName(i))
	}
	if !c.Restored.Empty() {
		names = append(names, c.Restored.File)
	}
	for _, name := range append(append(names, c.processes()...), node.ClusterFile) {
		if err := os.RemoveAll(c.Path(name)); err != nil {
			return err
		}
	}
	if err := os.Remove(c.Dir); err != nil && !errors.Is(err, syscall.ENOTEMPTY) && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// Kinds of fault that Fault knows.
const (
	Kill   = "kill"
	Pause  = "pause"
	Resume = "resume"
	Start  = "start"
)

// Fault applies a fault to a replica: kill -9, pause, resume, or start again.
func (c *Cluster) Fault(kind string, replica int, daemon string) error {
	if err := c.checkReplicaID(replica); err != nil {
		return err
	}
	if kind == Start && c.elsewhere(replica) {
		if err := c.checkOwnAddress(ReplicaName(replica)); err != nil {
			return err
		}
	}
	return c.fault(kind, ReplicaName(replica), daemon)
}

func (c *Cluster) checkReplicaID(replica int) error {
	if replica < 0 || replica >= len(c.Replicas) {
		return exit.Errorf(exit.Usage, "there is no replica %d; the cluster has 0 to %d", replica, len(c.Replicas)-1)
	}
	return nil
}

// Begun waits until a replica that was started is up, and returns the error that ended it if one did. When ctx
// is done the replica may still be reading its log, which is no error.
func (c *Cluster) Begun(ctx context.Context, replica int) error {
	if err := c.alive(ctx, ReplicaName(replica)); ctx.Err() == nil {
		return err
	}
	return nil
}

func (c *Cluster) fault(kind, name, daemon string) error {
	if kind == Start {
		_, err := c.start(name, daemon)
		return err
	}
	p, err := c.named(name)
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
		return p.gone(end)
	case Pause:
		return p.signalAndLeave(proc.SIGSTOP, "up")
	default:
		return p.signalAndLeave(proc.SIGCONT, "paused")
	}
}

// signalAndLeave sends a signal and waits until the process has left a state. On a busy machine a signal takes effect
// only when the process is next scheduled.
func (p *process) signalAndLeave(signal syscall.Signal, state string) error {
	if err := p.signal(signal); err != nil {
		return err
	}
	for end := time.Now().Add(node.Stopping); ; time.Sleep(time.Millisecond) {
		if now, _ := p.look(); now != state {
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
		return nil // it stores nothing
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
