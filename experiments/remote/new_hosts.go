// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/edgebft/edgebft/experiments/node"
)

// CheckNewHosts checks the machines of replicas that have no files yet. hosts are their addresses, with optional ports.
func CheckNewHosts(ctx context.Context, c *node.Cluster, o Options, hosts []string) error {
	if len(o.Machines) == 0 {
		for _, address := range hosts {
			if host, _, err := net.SplitHostPort(address); err == nil {
				address = host
			}
			o.Machines = append(o.Machines, strings.Trim(address, "[]"))
		}
	}
	all, err := machinesByDestination(&o)
	if err != nil {
		return err
	}
	for _, m := range all {
		m.Replica, m.address, m.memberAddresses = len(c.Replicas)+m.Replica, "", memberAddresses(c, "")
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return err
	}
	o.serializeProgressOutput()
	err = checkMachines(ctx, all, o.Programs, func(m *machine) []string {
		for _, warning := range m.Found.warnings(c.MAC) {
			o.Say("warning: %s: %s", m.label(), warning)
		}
		return m.Found.serviceProblems()
	})
	return errors.Join(err, disconnect())
}
