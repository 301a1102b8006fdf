// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/hidden"
	"github.com/edgebft/edgebft/internal/base/platform"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/mix"
)

// RunOptions are the settings for a scenario on real processes.
type RunOptions struct {
	// Dir is a directory on the disk that should hold the logs. The run creates a temporary cluster in it. Required.
	Dir string
	// Daemon is the replicas' binary. If it is "", DaemonOf finds one.
	Daemon string
	// Logger and Progress are as in LoadOptions.
	Logger   *slog.Logger
	Progress func(elapsed, total time.Duration, answered int64)
	// Machines provides the remote hosts that run the replicas if the scenario has "mode: cluster".
	Machines Machines
	// Profile attaches a CPU profile of the leader over the measured window to the outcome, as ProfileFile.
	Profile bool

	// onLoadDone, if set, is called after the load, while the cluster still exists.
	onLoadDone func(*Cluster)
}

// runDirPrefix begins the name of a temporary cluster's directory. It is followed by the id of the process that created
// the directory.
const runDirPrefix = ".edgebft-"

// Run runs a resolved scenario whose mode is "local" or "cluster". It creates a cluster, starts its replicas, applies
// the load and the faults, and removes the cluster, even after an error. If this process is killed, the replicas exit
// too, and the next run in the same directory removes the files.
func Run(ctx context.Context, catalog *scenario.Catalog, s *scenario.Scenario, o RunOptions) (out *result.Outcome, err error) {
	if s.Window.Precision > 0 {
		return steady.Run(catalog, s, func(fixed *scenario.Scenario) (*result.Outcome, error) { return Run(ctx, catalog, fixed, o) })
	}
	remote := s.Mode == scenario.Cluster
	switch {
	case s.Mode == scenario.Sim:
		return nil, exit.Errorf(exit.Usage, "mode is %s; to run processes on this machine, set mode: local", s.Mode)
	case remote && o.Machines == nil:
		return nil, exit.Errorf(exit.Usage, "mode %s needs machines, but none were given", s.Mode)
	case remote && o.Profile:
		return nil, exit.Errorf(exit.Usage, "CPU profiles can be taken on this machine only; set mode: local")
	}
	if err := platform.Require(platform.Replicas, "mode "+s.Mode); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if err := loadcheck.RequireGenerator(s.Spec().Own); err != nil {
		return nil, err
	}
	if err := checkLeafFaults(s); err != nil {
		return nil, err
	}
	if o.Daemon == "" && !remote {
		if o.Daemon, err = DaemonOf(catalog); err != nil {
			return nil, err
		}
	}
	if err := removeStaleRunDirs(o.Dir); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.Dir, runDirPrefix+strconv.Itoa(os.Getpid())+"-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	effective, err := withEnoughVotingEpochs(catalog, s)
	if err != nil {
		return nil, err
	}
	fsync := s.Fsync
	if fsync == "" {
		fsync = "always"
	}
	var taken []int
	defer func() { err = errors.Join(err, ports.Release(taken...)) }()
	init := InitOptions{reservedPorts: &taken, temporary: true, Scenario: effective, Host: "127.0.0.1", Metrics: true, Pprof: o.Profile, Fsync: fsync, Log: "warn", Now: time.Now()}
	if s.Gossip.Tiered() {
		init.Log = measurementLogLevel
	}
	if remote {
		if init.Hosts, err = o.Machines.Addresses(s.N); err != nil {
			return nil, err
		}
	}
	if err := Init(dir, init); err != nil {
		return nil, err
	}
	opened, err := Open(dir, catalog)
	if err != nil {
		return nil, err
	}
	c := &testbed{Cluster: opened}
	if err := c.prepare(effective); err != nil {
		return nil, err
	}
	parentRead, parentWrite, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	c.launchOpts.parentPipe = parentRead
	if remote {
		c.machines = o.Machines
	}
	defer func() {
		err = errors.Join(err, c.tearDown(), parentRead.Close(), parentWrite.Close())
		if err != nil {
			out = nil
		}
	}()
	wait, cancel := context.WithTimeout(ctx, startTimeout+genesisTimeout(s)+connectTimeoutPerProcess*time.Duration(len(c.Members)+len(c.Gateways)+len(c.Relays)))
	defer cancel()
	if remote {
		err = c.startRemotely(ctx)
	} else if err = c.Up(wait, o.Daemon); err == nil {
		// Wait for all replicas, since Up waits only for a quorum. A replica that is still building a large state would be
		// measured as if it had crashed.
		building, cancel := context.WithTimeout(wait, genesisTimeout(s))
		defer cancel()
		_ = c.awaitReady(building, s.N) // a Byzantine replica may never be ready
	}
	if err != nil {
		return nil, err
	}
	other, err := c.findModelVersionMismatch(ctx)
	if err != nil {
		return nil, err
	}
	if other != "" {
		return nil, exit.Errorf(exit.Usage, "%s; build %s from the revision of this program", other, o.Daemon)
	}
	if out, err = c.runLoad(ctx, effective, LoadOptions{Logger: o.Logger, Progress: o.Progress, Daemon: o.Daemon, wantsProfile: o.Profile}); err != nil {
		return nil, fmt.Errorf("%w%s", err, c.logTails())
	}
	if o.onLoadDone != nil {
		o.onLoadDone(c.Cluster)
	}
	// Identify the result by the requested scenario, without the settings that Run filled in.
	out.Result.Cell, out.Result.ConfigHash = s.ID(), s.Hash()
	if logs := c.logTails(); logs != "" {
		out.Attachments = append(out.Attachments, result.Attachment{Name: "logs/replicas.log", Data: []byte(strings.TrimPrefix(logs, "\n"))})
	}
	return out, nil
}

// genesisTimeout is the time that the replicas may need to build their initial states, one after another.
func genesisTimeout(s *scenario.Scenario) time.Duration {
	const perKey = 100 * time.Microsecond
	keys := int64(s.Workload.Keys) + s.Workload.Options.Values["idle_devices"]
	return time.Duration(keys*int64(s.N)) * perKey
}

// withEnoughVotingEpochs returns the scenario with the workload option "epochs" filled in, unless the scenario sets it.
// That option is the number of voting epochs for which the marketplace's services last, and the services must outlast
// both the cluster's startup and the load.
func withEnoughVotingEpochs(catalog *scenario.Catalog, s *scenario.Scenario) (*scenario.Scenario, error) {
	app := slices.IndexFunc(catalog.Apps, func(a scenario.App) bool { return a.Name == s.Workload.App })
	if app < 0 || !slices.ContainsFunc(catalog.Apps[app].Options, func(o protocols.Option) bool { return o.Name == "epochs" }) || s.Workload.Options.Values["epochs"] != 0 {
		return s, nil
	}
	w := s.Workload.Options.Resolved
	epoch := w.Duration("tick") * time.Duration(w.Int("epoch_ticks"))
	if epoch <= 0 || s.Workload.Options.Set["start"] == "steady" {
		return s, nil
	}
	need := (s.Window.Total() + startTimeout + epoch - 1) / epoch
	out, err := s.Clone("workload.options.epochs=" + strconv.Itoa(int(min(need, mix.MaxEpochs))))
	if err != nil {
		return nil, err
	}
	return out, out.Resolve(catalog)
}

// removeStaleRunDirs removes the directories of runs whose processes are gone.
func removeStaleRunDirs(dir string) error {
	left, err := hidden.Glob(dir, runDirPrefix+"*")
	if err != nil {
		return err
	}
	for _, path := range left {
		text, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), runDirPrefix), "-")
		pid, err := strconv.Atoi(text)
		if err != nil {
			continue
		}
		if pid < 2 || proc.Exists(pid) {
			continue // a process with that id exists
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}
