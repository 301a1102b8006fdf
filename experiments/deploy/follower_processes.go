// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/follow/enrol"
)

// leavesPerProcess is the number of leaf followers that share one process when a scenario is run.
const leavesPerProcess = 50

// measurementLogLevel is the log level at which followers log each block. A run computes the delivery delays from these
// log lines.
const measurementLogLevel = "debug"

func leafName(i int) string { return followerdir.LeafPrefix + strconv.Itoa(i) }

// leafProcessName names the directory of the process that runs leaf i of a scenario.
func leafProcessName(i int) string { return "leaves-" + strconv.Itoa(i/leavesPerProcess) }

// followerArgs returns the daemon's arguments for the local relays and for the scenario's leaves, by process name.
func (c *Cluster) followerArgs() map[string][]string {
	dir, _ := filepath.Abs(c.Dir) // processByName reports the error
	args := make(map[string][]string)
	for _, f := range followerdir.Relays(c.Cluster) {
		path := filepath.Join(dir, f.Name, node.NodeFile)
		// the file is missing if the relay was enrolled from another directory
		if _, err := os.Stat(path); err == nil && f.Host == "" {
			args[f.Name] = []string{"--config", path}
		}
	}
	for i, g := 0, c.Resolved().Gossip; g.Tiered() && i < g.Leaves; i++ {
		name := leafProcessName(i)
		if args[name] == nil {
			args[name] = []string{"--data", filepath.Join(dir, name)}
		}
		args[name] = append(args[name], "--join", filepath.Join(dir, followerdir.Dir, leafName(i)+followerdir.LeafExt))
	}
	return args
}

// followerDirs returns all directory names that follower processes can have, including the names of revoked relays.
func (c *Cluster) followerDirs() (names []string) {
	for slot := range enrol.MaxRelays {
		names = append(names, relayName(slot))
	}
	for i, g := 0, c.Resolved().Gossip; g.Tiered() && i < g.Leaves; i += leavesPerProcess {
		names = append(names, leafProcessName(i))
	}
	return names
}

// daemonArgs returns the arguments of a process that is about to start, whose absolute directory is dir.
func (c *Cluster) daemonArgs(name, dir string) ([]string, error) {
	if args := c.followerArgs()[name]; slices.Contains(args, "--join") {
		return args, os.MkdirAll(dir, 0o755)
	}
	if err := c.checkPortsFree(name); err != nil {
		return nil, err
	}
	return []string{"--config", filepath.Join(dir, node.NodeFile)}, nil
}

// SyncRelays starts or stops each named local relay: it starts the relay if it is enrolled, and stops it otherwise.
func (c *Cluster) SyncRelays(ctx context.Context, names []string, daemon string) error {
	enrolled := c.followerArgs()
	var started []string
	var revoked []process
	for _, name := range names {
		p, err := c.processByName(name)
		if enrolled[name] != nil {
			_, err = c.start(name, daemon)
			started = append(started, name)
		} else if p.pid != 0 {
			revoked = append(revoked, p)
		}
		if err != nil {
			return err
		}
	}
	for _, name := range started {
		if err := c.awaitAlive(ctx, name); err != nil {
			return err
		}
	}
	return c.stopProcesses(ctx, revoked)
}

// RestartRelay restarts a relay and waits until the relay is alive. It does nothing and returns false unless the relay
// is currently running from this directory.
func (c *Cluster) RestartRelay(ctx context.Context, name, daemon string) (bool, error) {
	if c.followerArgs()[name] == nil {
		return false, nil
	}
	p, err := c.processByName(name)
	if err != nil || p.pid == 0 {
		return false, err
	}
	if err := c.stopProcesses(ctx, []process{p}); err != nil {
		return true, err
	}
	return true, c.SyncRelays(ctx, []string{name}, daemon)
}

// startFollowers starts the local relays, and then the scenario's leaves.
func (c *Cluster) startFollowers(ctx context.Context, daemon string) error {
	var relays []string
	others := c.followerArgs()
	for _, f := range followerdir.Relays(c.Cluster) {
		relays = append(relays, f.Name)
		delete(others, f.Name)
	}
	if err := c.SyncRelays(ctx, relays, daemon); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if _, err := c.start(name, daemon); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
