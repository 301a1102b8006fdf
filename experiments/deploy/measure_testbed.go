// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// testbed is a cluster under measurement. Cluster.Load wraps an existing cluster in a testbed, and leaves the other
// fields unset. Run creates a temporary cluster for one load; only such a cluster has device gateways, adversaries and
// separate client hosts.
type testbed struct {
	*Cluster
	temporary              bool        // created by Run
	machines               Machines    // runs the replicas remotely; nil if they are not managed that way
	adversaries            *node.Liars // the scenario's Byzantine nodes
	hasSeparateClientHosts bool        // each client host has its own identity and connections (setup.Apart)
}

// clusterConfig returns the cluster's configuration.
func (c *testbed) clusterConfig() *node.Cluster { return c.Cluster.Cluster }

// isRemote reports whether a replica runs on another machine.
func (c *testbed) isRemote(replica int) bool { return c.machines != nil || c.hasRemoteAddress(replica) }

// startRemotely starts the replicas and gateways on their machines.
func (c *testbed) startRemotely(ctx context.Context) error {
	if err := c.machines.Up(ctx, c.clusterConfig()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for i := range c.Gateways {
		if err := c.awaitGateway(ctx, GatewayName(i)); err != nil {
			return fmt.Errorf("%w%s", err, c.logTails())
		}
	}
	return nil
}

// faultReplica is like [Cluster.Fault], but also works for a remote replica.
func (c *testbed) faultReplica(kind string, replica int, daemon string) error {
	if c.machines == nil {
		return c.Fault(kind, replica, daemon)
	}
	if err := c.checkReplicaID(replica); err != nil {
		return err
	}
	return c.machines.Fault(kind, replica)
}

// wipeReplica deletes the data of a stopped replica, local or remote.
func (c *testbed) wipeReplica(replica int) error {
	if c.machines != nil {
		return c.machines.Fault(Wipe, replica)
	}
	return c.wipe(replica)
}

// commonIncarnation is the incarnation number that all correct clients and gateways use if they have separate hosts. It
// keeps Byzantine clients out of the replicas' sums of request hashes, which cover only the highest incarnation
// (node.Block). Byzantine clients derive their incarnation from the clock, which never reaches this value.
const commonIncarnation = math.MaxUint32 - 1<<20

// prepare sets up a temporary cluster for the load of a scenario. Call it before any process starts.
func (c *testbed) prepare(s *scenario.Scenario) (err error) {
	c.temporary, c.launchOpts = true, &launchOptions{args: make(map[string][]string)}
	for i := 0; s.Gossip.Tiered() && i < s.Gossip.Leaves; i += leavesPerProcess {
		c.launchOpts.args[leafProcessName(i)] = []string{"--log", measurementLogLevel}
	}
	if c.adversaries, err = c.LiarsOf(s); err != nil {
		return err
	}
	if c.hasSeparateClientHosts = setup.Apart(s); c.hasSeparateClientHosts {
		for name, id := range c.firstNodeIDsByDir() { //lint:allow determinism the iterations are independent
			if id.IsClient() && !c.adversaries.Lies(id) {
				if err := nettcp.LiveAfter(c.Path(name), commonIncarnation-1); err != nil {
					return err
				}
			}
		}
	}
	if len(s.Adversaries) == 0 {
		return nil
	}
	text, err := yaml.Marshal(deployedSettings(s, "gateways", "adversaries", "beyond_f"))
	if err != nil {
		return err
	}
	path, err := filepath.Abs(c.Path(node.AdversariesFile))
	if err != nil {
		return err
	}
	for name, id := range c.firstNodeIDsByDir() { //lint:allow determinism the iterations are independent
		if c.adversaries.Lies(id) {
			c.launchOpts.args[name] = []string{node.Adversaries, path}
		}
	}
	return os.WriteFile(path, text, 0o644)
}

// firstNodeIDsByDir returns the first node id of every process and client host, by directory name.
func (c *testbed) firstNodeIDsByDir() map[string]protocols.NodeID {
	all := make(map[string]protocols.NodeID)
	for i := range c.Replicas {
		all[ReplicaName(i)] = protocols.NodeID(i)
	}
	for i, g := range c.Clients {
		all[ClientsName(i)] = protocols.NodeID(g.First)
	}
	for i := range c.Gateways {
		all[GatewayName(i)] = c.Resolved().GatewayIDs(i)[0]
	}
	for i := range c.Relays {
		all[relayName(i)] = scenario.FirstMember + protocols.NodeID(i)
	}
	for i := range c.Members {
		all[MemberName(i)] = scenario.FirstMember + protocols.NodeID(i)
	}
	return all
}

// signalLoadStart signals to the adversaries that the load has begun.
func (d *loadRun) signalLoadStart() error {
	if len(d.scenario.Adversaries) == 0 {
		return nil
	}
	return wal.ReplaceFile(d.testbed.Path(node.LoadFile), strconv.FormatInt(time.Now().UnixNano(), 10)+"\n")
}

// hasByzantineClient reports whether a client or gateway is Byzantine. Correct clients may then read values that were
// written by operations outside the recorded histories.
func (d *loadRun) hasByzantineClient() bool {
	return slices.ContainsFunc(d.loads, func(l *processLoad) bool { return l.byzantine }) || slices.ContainsFunc(d.gateways, func(r *gatewayPoller) bool { return r.byzantine })
}

// tearDown stops the processes and removes their files. It ignores the run's context, which may be cancelled.
func (c *testbed) tearDown() error {
	if c.machines != nil {
		return c.machines.Down()
	}
	ctx, cancel := context.WithTimeout(context.Background(), node.Stopping)
	defer cancel()
	return c.Down(ctx, true)
}

// maxLogTailBytes is the number of bytes kept from the end of a replica's log.
const maxLogTailBytes = 64 << 10

// debugAndInfoLinePattern matches debug and info log lines. Processes write these lines only as input for measurements.
var debugAndInfoLinePattern = regexp.MustCompile(`(?m)^\{"time":"[^"]*","level":"(DEBUG|INFO)".*\n`)

// logTails returns the last warnings and errors from the logs of all processes, or "" if there are none.
func (c *testbed) logTails() string {
	var b strings.Builder
	var remote [][]byte
	if c.machines != nil {
		remote, _ = c.machines.Logs(maxLogTailBytes) // logs of unreachable machines are lost
	}
	for i, name := range c.processNames() {
		data, err := os.ReadFile(filepath.Join(c.Path(name), logFile))
		if i < len(remote) {
			data, err = remote[i], nil
		}
		if data = debugAndInfoLinePattern.ReplaceAll(data, nil); err != nil || len(data) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n%s:\n%s", name, data[max(len(data)-maxLogTailBytes, 0):])
	}
	return b.String()
}
