// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
)

// memberReplaceCommand returns the command that replaces the machine's replica at the same address.
func (m *machine) memberReplaceCommand(c *node.Cluster, o *Options) string {
	command := fmt.Sprintf("edgebft cluster member replace %s %d", c.Dir, m.Replica)
	if o.SSHConfig != "" {
		command += " --ssh-config " + o.SSHConfig
	}
	if o.User != "" && len(o.Machines) == 0 {
		return command + " --user " + o.User
	}
	return command + " --machines " + m.Destination
}

// isSuperseded reports whether an unfinished replacement has given a member's address to a newer replica.
func isSuperseded(c *node.Cluster, id int) bool {
	for next := max(id+1, c.Founders()); next < len(c.Replicas); next++ {
		if c.Replicas[next].Address == c.Replicas[id].Address && !(&deploy.Cluster{Cluster: c}).Gone(next) {
			return true
		}
	}
	return false
}

// ReinstallServices deploys the portals, HTTP gateways and followers that share a machine with one of the replicas
// that the options select.
func ReinstallServices(ctx context.Context, c *node.Cluster, o Options) error {
	replicas, err := replicaMachines(c, &o)
	if err != nil {
		return err
	}
	hostName := func(destination string) string { return o.machineAt(destination).networkName(ctx) }
	var hosts []string
	for _, m := range replicas {
		host, _, _ := net.SplitHostPort(m.address)
		hosts = append(hosts, host, hostName(m.Destination))
	}
	o.isSelected = func(destination string) bool { return slices.Contains(hosts, hostName(destination)) }
	_, followerErr := DeployFollowers(ctx, c, o) // followers come first, because a portal may depend on one
	_, portalErr := DeployPortals(ctx, c, o)
	_, gatewayErr := DeployGateways(ctx, c, o)
	return errors.Join(followerErr, portalErr, gatewayErr)
}
