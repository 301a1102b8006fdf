// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/faultmodel"
	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// ClusterOptions are the flags of edgebft cluster.
type ClusterOptions struct {
	// Dir is the directory of the cluster.
	Dir string
	// File is a scenario and Set holds overrides, as in SimOptions. Only the commands "init" and "up" use them.
	File string
	Set  []string
	// Fsync is the sync policy of the write-ahead logs. Port is the first replica's port; 0 picks free ports.
	Fsync string
	Port  int
	// Hosts are the machines of the replicas. If it is empty, all replicas run on this machine.
	Hosts []string
	// Genesis is the genesis file of a production marketplace, or "". Keys is a directory with the key files of its
	// validators. Portals is the number of portals that get client ids.
	Genesis, Keys string
	Portals       int
	// AdoptPortals raises Portals to the number of portals in the scenario file.
	AdoptPortals bool
	// Log is the minimum log level of the daemons.
	Log string
	// Wait is the timeout of the commands "up" and "down".
	Wait time.Duration
	// Purge removes the directory.
	Purge bool
	// Force lets the command "down" continue even if it cannot stop all replicas that may be running.
	Force bool
	// Check makes the command "status" fail if the cluster has no quorum, if ledger time has stopped, or if a portal or
	// gateway does not work.
	Check bool
	// SSHConfig is a file for ssh -F. The command "status" needs SSH for portals and gateways that listen on loopback.
	SSHConfig string
	// Relays is the number of relays that a new cluster starts with.
	Relays int
	// ClusterVersion is the version of the new cluster, or 0 for the newest.
	ClusterVersion int
}

// defaultClusterScenario is the default scenario of a cluster.
var defaultClusterScenario = []string{"mode=" + scenario.Local, "workload.app=market"}

// defaultServiceEpochCount is the default number of epochs in which the marketplace votes on services: ten minutes at
// the default epoch length. A load that starts after the last epoch finds nothing to vote on.
const defaultServiceEpochCount = "600"

// ClusterInit creates the files of a cluster.
func ClusterInit(w IO, o ClusterOptions) error {
	if o.Genesis != "" {
		return initFromGenesis(w, o)
	}
	if o.Keys != "" {
		return exit.Errorf(exit.Usage, "--keys requires --genesis, which lists the validators")
	}
	if o.Portals > 1 {
		return exit.Errorf(exit.Usage, "--portals requires --genesis; create one with: edgebft portal genesis new DIR")
	}
	c := w.catalog()
	set := o.Set
	if o.File == "" {
		set = append(slices.Clone(defaultClusterScenario), set...)
	}
	s, err := rejectFederation(loadScenario(c, o.File, set))
	if err != nil {
		return err
	}
	if s.Gateways.Options().Portals {
		set = slices.Concat(set, portalTestClusterDefaults(s))
		if s, err = loadScenario(c, o.File, set); err != nil {
			return err
		}
	} else if s.SiteKey() != "" && !s.Document().HasKey("client_hosts") {
		// Default to one client host, because a real cluster's clients run in one process at one site.
		set = append(slices.Clone(set), "client_hosts=1")
		if s, err = loadScenario(c, o.File, set); err != nil {
			return err
		}
	}
	if o.Relays > 0 && s.Certifies() && s.Options.Set[scenario.BlockOption] == "" { // followers see only whole blocks
		if set = append(set, fmt.Sprint("options.block=", enrol.DefaultBlock)); s.Options.Set["certificates"] == "" {
			set = append(set, fmt.Sprint("options.certificates=", enrol.DefaultCertificates))
		}
		if s, err = loadScenario(c, o.File, set); err != nil {
			return err
		}
	}
	if s.Spec().Own == nil {
		w.printCustomApplicationHint()
	}
	// Use a fixed default for the number of epochs in which the marketplace votes on services. The genesis state contains
	// the voting panels of all these epochs, so the number must cover the cluster's lifetime and not just one load.
	if app, e := s.Application(); e == nil && slices.ContainsFunc(app.Options, func(d protocols.Option) bool { return d.Name == "epochs" }) && s.Workload.Options.Values["epochs"] == 0 {
		if s, err = loadScenario(c, o.File, append(set, "workload.options.epochs="+defaultServiceEpochCount)); err != nil {
			return err
		}
	}
	if unused := cluster.UnusedOption(s, o.ClusterVersion); unused != nil {
		fmt.Fprintf(w.Err, "warning: %v\n", unused)
	}
	hasRadios := checkRadiosCanBeEmulated(s) != nil
	var model *scenario.Scenario
	if o.File != "" || s.Gateways != nil || hasRadios {
		model = s
	}
	// The topology in a scenario file may be meant for simulations. Between real machines, emulate it only on request.
	// Radio settings always describe the real network.
	asked := !hasRadios && slices.ContainsFunc(o.Set, func(x string) bool { return strings.HasPrefix(x, "topology=") })
	if shape, e := run.Shape(s); len(o.Hosts) > 0 && !asked && (shape != nil || e != nil) {
		note := "using the real network links"
		if !hasRadios {
			note += fmt.Sprintf("; add --topology %s to emulate the scenario's topology on top of them", s.Topology)
		}
		if !w.Quiet {
			fmt.Fprintln(w.Err, note)
		}
		keep := []string{"topology=lan", "sites=[]", "replica_sites=[]"}
		// Keep the settings that were derived from the topology, because the topology still describes the real links.
		derived := s.Derived()
		for _, key := range slices.Sorted(maps.Keys(derived)) {
			keep = append(keep, key+"="+derived[key])
		}
		s.Document().Delete("uplink")
		s.Document().Delete("wifi")
		if s, err = s.Clone(keep...); err == nil {
			err = s.Resolve(c)
		}
		if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	if err := deploy.Init(o.Dir, deploy.InitOptions{
		Scenario: s, Host: "127.0.0.1", Port: o.Port, Hosts: o.Hosts, Metrics: true, Fsync: o.Fsync, Log: o.Log,
		Model: model, Now: time.Now(), Relays: o.Relays, ClusterVersion: o.ClusterVersion,
	}); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	w.updatePrometheusTargets(o.Dir)
	w.warnOfWeakFaultTolerance(s, o.ClusterVersion)
	w.warnOfDerivablePrivateKeys(s)
	if w.JSON {
		return w.printJSON(struct {
			Cluster string `json:"cluster"`
			N       int    `json:"n"`
		}{o.Dir, s.N})
	}
	fmt.Fprintf(w.Out, "%s: %d replicas of %s with f = %d, application %s, %d clients, fsync %s\n",
		o.Dir, s.N, display.WithEdge(s.Protocol, s.Edge()), s.F, s.Workload.App, s.Clients, o.Fsync)
	if s.Gateways != nil {
		fmt.Fprintln(w.Out, result.ShapeOf(s))
	}
	return nil
}

// warnOfWeakFaultTolerance warns if a new cluster has f = 0, which is easy to miss because too small an n is not an
// error. It also warns if a Backup tolerates only crashes, or if the cluster version is too old for fast failover.
func (w IO) warnOfWeakFaultTolerance(s *scenario.Scenario, version int) {
	const fastFailoverVersion = 5
	if s.F == 0 {
		fmt.Fprintf(w.Err, "warning: this cluster tolerates no faults (f = 0); %s needs %d replicas for f = 1\n",
			s.Protocol, s.Entry().Replicas(1))
	} else if len(s.Compose) > 0 && faultmodel.Of(w.catalog().Registry, s.Entry(), s.Compose) == protocols.Crash {
		fmt.Fprintln(w.Err, "warning: this cluster tolerates no Byzantine replica, because its Backup tolerates only "+
			"crashes; use over: pbft")
	} else if s.Protocol == "xpaxos" && s.N >= 9 && !s.Edge() && version != 0 && version < fastFailoverVersion {
		fmt.Fprintf(w.Err, "warning: with %d replicas, XPaxos fails over slowly until you run edgebft cluster upgrade\n", s.N)
	}
}

// ClusterUp starts the replicas of a cluster. It creates the cluster if it does not exist.
func ClusterUp(ctx context.Context, w IO, o ClusterOptions) error {
	if _, err := os.Stat(filepath.Join(o.Dir, node.ClusterFile)); errors.Is(err, fs.ErrNotExist) {
		if o.File == "" && o.Genesis == "" && len(o.Set) == 0 {
			return exit.Errorf(exit.Usage, "%s holds no cluster; check the directory's name, or create a cluster there "+
				"with --protocol (see edgebft list protocols) or --scenario", o.Dir)
		}
		quiet := w
		quiet.JSON = false
		if w.JSON {
			quiet.Out = w.Err
		}
		if err := ClusterInit(quiet, o); err != nil {
			return err
		}
	} else if o.ClusterVersion != 0 {
		return exit.Errorf(exit.Usage, "%s holds a cluster already; omit --cluster-version, or use: edgebft cluster upgrade",
			o.Dir)
	} else if o.Relays != 0 {
		return exit.Errorf(exit.Usage, "%s holds a cluster already; omit --relays, and use: edgebft cluster follower add", o.Dir)
	} else if o.Genesis != "" {
		return exit.Errorf(exit.Usage, "%s holds a cluster already; omit --genesis to start it, or choose another directory", o.Dir)
	} else if len(o.Set) > 0 || o.File != "" {
		return exit.Errorf(exit.Usage, "%s holds a cluster already, and its scenario cannot change; omit %s, or choose another directory", o.Dir, strings.TrimSpace(strings.Join(append(o.Set, o.File), " ")))
	}
	c, catalog, err := openCluster(w, o.Dir)
	if err != nil {
		return err
	}
	daemon, err := deploy.DaemonOf(catalog)
	if err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	if err := c.Up(wait, daemon); err != nil {
		return err
	}
	awaitReplay(wait, healthOf(c, nil).quorum, c.Status)
	return reportStatus(ctx, w, o, true)
}

// ClusterFault injects a fault into a replica, identified by its number, or into the network. args holds the kind of
// fault, its arguments and optionally the cluster directory, which defaults to dir.
func ClusterFault(ctx context.Context, w IO, dir string, args []string) error {
	replicaFaults := []string{deploy.Kill, deploy.Pause, deploy.Resume, deploy.Start}
	kind, rest := args[0], args[1:]
	argCount := 1 // number of arguments that belong to the fault
	switch kind {
	case deploy.Heal:
		argCount = 0
	case deploy.Clear:
		if len(rest) == 0 || !deploy.IsPath(rest[0]) {
			argCount = 0
		}
	case deploy.Shape:
		for argCount < len(rest) && strings.Contains(rest[argCount], "=") {
			argCount++
		}
	default:
		if kinds := append(replicaFaults, deploy.NetworkFaults()...); !slices.Contains(kinds, kind) {
			return exit.Errorf(exit.Usage, "unknown fault %q%s", kind, strict.Suggest(kind, kinds))
		}
	}
	switch argCount = min(argCount, len(rest)); len(rest) - argCount {
	case 0:
	case 1:
		dir = rest[argCount]
	default:
		return exit.Errorf(exit.Usage, "fault %[2]s takes no argument %[1]q; see edgebft cluster fault --help", rest[argCount+1], kind)
	}
	c, catalog, err := openCluster(w, dir)
	if err != nil {
		return err
	}
	if slices.Contains(deploy.NetworkFaults(), kind) {
		n, err := c.NetworkFault(ctx, kind, rest[:argCount])
		if err != nil {
			return err
		}
		if w.JSON {
			return w.printJSON(networkOf(c, n))
		}
		printNetwork(w, c, n)
		return nil
	}
	if argCount == 0 {
		return exit.Errorf(exit.Usage, "%s needs the number of a replica", kind)
	}
	if strings.HasPrefix(rest[0], "relay-") {
		return exit.Errorf(exit.Usage, "%s applies only to replicas; signal the process in %s instead, "+
			"and restart relays with edgebft cluster up", kind, filepath.Join(dir, rest[0], "pid"))
	}
	daemon := ""
	if kind == deploy.Start {
		if daemon, err = deploy.DaemonOf(catalog); err != nil {
			return err
		}
	}
	if portal, ok := scenario.Node(rest[0]).Gateway(); ok {
		return injectPortalFault(ctx, w, c, kind, portal, daemon)
	}
	replica, err := strconv.Atoi(rest[0])
	if err != nil {
		return exit.Errorf(exit.Usage, "%q is not a valid replica number", rest[0])
	}
	if err := c.Fault(kind, replica, daemon); err != nil {
		return err
	}
	if kind == deploy.Start {
		wait, cancel := context.WithTimeout(ctx, startTimeout)
		defer cancel()
		if err := c.Begun(wait, replica); err != nil {
			return err
		}
	}
	if w.JSON {
		return w.printJSON(struct {
			Fault   string `json:"fault"`
			Replica int    `json:"replica"`
		}{kind, replica})
	}
	fmt.Fprintf(w.Out, "replica %d: %s\n", replica, kind)
	return nil
}

// startTimeout bounds how long the command "edgebft cluster fault start" waits for a replica.
const startTimeout = 5 * time.Second

// networkOutput describes the network in the output of the commands "cluster status" and "cluster fault".
type networkOutput struct {
	Revision  int64    `json:"revision"`
	Topology  string   `json:"topology,omitempty"`
	Partition string   `json:"partition,omitempty"`
	Paths     []string `json:"paths"`
}

func networkOf(c *deploy.Cluster, n *node.Network) networkOutput {
	x := networkOutput{Revision: n.Revision, Partition: n.Partition(), Paths: []string{}}
	if t := c.Topology(); t != nil {
		x.Topology = t.Name
	}
	for i := range n.Paths {
		x.Paths = append(x.Paths, n.Paths[i].String())
	}
	return x
}

func printNetwork(w IO, c *deploy.Cluster, n *node.Network) {
	x := networkOf(c, n)
	links := "links of this machine"
	if x.Topology != "" {
		links = "links shaped like topology " + x.Topology
		if len(c.Topology().Channels) > 0 {
			fmt.Fprintln(w.Out, "warning:", setup.ChannelWarning)
		}
	}
	lines := n.Lines()
	if len(lines) == 0 {
		fmt.Fprintf(w.Out, "network: %s, no faults\n", links)
		return
	}
	fmt.Fprintf(w.Out, "network: %s, and\n", links)
	for _, line := range lines {
		fmt.Fprintf(w.Out, "  %s\n", line)
	}
}

// ClusterDown stops the replicas.
func ClusterDown(ctx context.Context, w IO, o ClusterOptions) error {
	c, _, err := openCluster(w, o.Dir)
	if err != nil {
		return err
	}
	if !o.Force {
		if err := checkStoppable(ctx, c, o.Purge); err != nil {
			return err
		}
	}
	wait, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	if err := c.Down(wait, o.Purge); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(struct {
			Down   string `json:"down"`
			Purged bool   `json:"purged"`
		}{o.Dir, o.Purge})
	}
	what := "down"
	if o.Purge {
		what = "down, and its files are removed"
	}
	if o.Force || slices.ContainsFunc(c.Present(), c.Elsewhere) {
		what += "; this applies only to the processes that were started from this directory"
	}
	fmt.Fprintf(w.Out, "%s is %s\n", o.Dir, what)
	return nil
}

// checkStoppable returns an error if a replica would keep running after "cluster down". With purge, it returns an error
// for any remote replica, even an unreachable one, because this machine may just be on another network.
func checkStoppable(ctx context.Context, c *deploy.Cluster, purge bool) error {
	const loss = "ca.key and administrator.key, without which the cluster cannot renew certificates or change members"
	if purge && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		return exit.Errorf(exit.Usage, "%s has replicas on other machines, and --purge would delete its %s; nothing was changed. Remove them with edgebft cluster uninstall if they were installed, and then add --force", c.Dir, loss)
	}
	list, _ := c.Status(ctx) // ignore errors, so that a cluster with invalid node files can be stopped
	for _, st := range list {
		if st.State == "up" && st.PID == 0 {
			return exit.Errorf(exit.Usage, "replica %d is running at %s, but not as a local process of %s; nothing was changed. Stop it where it runs (systemctl stop edgebft), or add --force to leave it running", st.Replica, st.Address, c.Dir)
		}
	}
	return nil
}

// LoadOptions are the flags of edgebft load.
type LoadOptions struct {
	Dir     string
	Set     []string
	Results string
}

// newLoadProgressPrinter returns a callback that prints the progress of a load, or nil if w is quiet.
func newLoadProgressPrinter(w IO) func(elapsed, total time.Duration, answered int64) {
	if w.Quiet {
		return nil
	}
	next := time.Duration(0)
	return func(elapsed, total time.Duration, answered int64) {
		switch {
		case w.Terminal:
			fmt.Fprintf(w.Err, "\rload  %s of %s  %d answered ", elapsed.Truncate(100*time.Millisecond), total, answered)
		case elapsed >= next:
			next += 10 * time.Second
			fmt.Fprintf(w.Err, "load  %s of %s  %d answered\n", elapsed.Truncate(100*time.Millisecond), total, answered)
		}
	}
}

// Load sends load to a cluster through the cluster's clients. It then prints and records the result.
func Load(ctx context.Context, w IO, o LoadOptions) error {
	c, catalog, err := openToRead(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	opt := deploy.LoadOptions{Set: o.Set, Logger: warningLogger(w.Err), Progress: newLoadProgressPrinter(w)}
	env := store.Discover("")
	start := time.Now()
	s, out, err := c.Load(ctx, catalog, opt)
	if w.Terminal && !w.Quiet {
		fmt.Fprintln(w.Err)
	}
	if err != nil {
		return err
	}
	st, err := store.Open(filepath.Join(o.Results, "load"))
	if err != nil {
		return err
	}
	m := store.NewManifest(s, "load", nil, env)
	m.StartUTC = start.UTC().Format(time.RFC3339Nano)
	p, err := st.Begin(m)
	if err != nil {
		return err
	}
	state, reason := out.Result.Judge()
	// An earlier result of the same scenario is moved to the directory "superseded".
	if err := p.Commit(out, state, reason, true); err != nil {
		return err
	}
	if _, err := st.WriteIndex(); err != nil {
		return err
	}
	warnOfOtherModelVersions(w, st)
	if err := printResult(w, out.Result); err != nil {
		return err
	}
	if !w.JSON {
		fmt.Fprintf(w.Out, "\nresults  %s\n", st.CellDir(m.Cell))
	}
	return resultError(s, out.Result)
}
