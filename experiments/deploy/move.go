// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
)

// Move is a pending change to the addresses of some members. Save writes the change to the cluster directory.
type Move struct {
	// Cluster has the new addresses.
	Cluster *Cluster
	ids     []int
	nodes   []*node.Node
}

// PlanMove validates the new hosts of the given members. Each entry of hosts has the form host or host:port. A member
// keeps its port unless its entry has a port.
func (c *Cluster) PlanMove(ids []int, hosts []string) (*Move, error) {
	if len(hosts) != len(ids) {
		return nil, exit.Errorf(exit.Usage, "%d hosts for the %d replicas %v; pass one for each with --hosts, in order", len(hosts), len(ids), ids)
	}
	moved := *c.Cluster
	moved.Replicas = slices.Clone(c.Replicas)
	m := &Move{Cluster: &Cluster{Cluster: &moved}, ids: ids}
	for i, id := range ids {
		if !slices.Contains(c.Present(), id) || slices.Contains(ids[:i], id) {
			return nil, exit.Errorf(exit.Usage, "replica %d is not a member, or is named twice; see edgebft cluster member list", id)
		}
		oldHost, oldPort, _ := net.SplitHostPort(c.Replicas[id].Address)
		port, _ := strconv.Atoi(oldPort)
		at, err := allocateEndpoint(InitOptions{Scenario: c.Resolved(), Hosts: hosts[i : i+1], Port: port})
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(id)), node.NodeFile))
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		newHost, newPort, _ := net.SplitHostPort(at.nodeAddress)
		for _, listen := range []string{n.Listen, n.MetricsListen} {
			if host, _, _ := net.SplitHostPort(listen); host == oldHost && newHost != oldHost {
				return nil, exit.Errorf(exit.Usage, "replica %d is set to listen at %s; change that in its %s first", id, listen, node.NodeFile)
			}
		}
		if host, port, _ := net.SplitHostPort(n.Metrics); host == oldHost && newPort == oldPort {
			n.Metrics = net.JoinHostPort(newHost, port)
		} else if host == oldHost {
			n.Metrics = at.metricsAddress
		}
		moved.Replicas[id].Address, m.nodes = at.nodeAddress, append(m.nodes, n)
	}
	for _, id := range ids {
		for _, other := range c.activeReplicas() {
			if address := moved.Replicas[id].Address; other != id && address == moved.Replicas[other].Address {
				return nil, exit.Errorf(exit.Usage, "replicas %d and %d would both have the address %s", id, other, address)
			}
		}
	}
	return m, nil
}

// Save writes the new addresses to the cluster directory. If Save is interrupted, call it again to complete the move.
func (m *Move) Save() error {
	for i, id := range m.ids {
		path := filepath.Join(m.Cluster.Path(ReplicaName(id)), node.NodeFile)
		old, err := node.LoadNode(path)
		if err != nil {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if old.Metrics != m.nodes[i].Metrics {
			text = metricsLinePattern.ReplaceAllLiteral(text, fmt.Appendf(nil, "metrics: %q", m.nodes[i].Metrics))
		}
		// Appending a comment changes the file, so the next deployment restarts the replica. The GuessedNodeFile line is
		// removed because it would prevent the file from being deployed.
		text = movedLinePattern.ReplaceAllLiteral(bytes.TrimPrefix(text, []byte(GuessedNodeFile)), nil)
		text = fmt.Appendf(bytes.TrimRight(text, "\n"), "\n# Moved to %s\n", m.Cluster.Replicas[id].Address)
		if err := disk.ReplacePublic(path, text); err != nil {
			return err
		}
	}
	return m.Cluster.SaveAddresses(m.ids)
}

var (
	movedLinePattern   = regexp.MustCompile(`(?m)^# Moved to .*\n`)
	metricsLinePattern = regexp.MustCompile(`(?m)^metrics: *[^\s#]+`)
)
