// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/node"
)

// benchPortCount is the number of ports that experiments reserve: for a replica, a gateway and the metrics of each.
const benchPortCount = 4

// CheckBench checks the machines as OpenBench does, and leaves nothing on the machines.
func CheckBench(ctx context.Context, c *node.Cluster, need int, o Options) error {
	b, err := connectAndCheckBench(ctx, c, need, o)
	if err != nil {
		return err
	}
	return b.Close()
}

// check examines the machines, and selects their directories and ports.
func (b *Bench) check(ctx context.Context) error {
	b.options.Say("checking %d machines", len(b.machines))
	c := preflightCheck{
		machines: b.machines, programs: b.options.Programs, inspect: (*machine).inspectForBench,
		requiredRoutes: b.assignPortsAndListRoutes,
		findProblems:   func(m *machine) []string { return append(m.Found.basicProblems("gzip"), m.Found.chooseScratchDir()...) },
	}
	err := c.run(ctx)
	for _, warning := range b.Warnings() {
		b.options.Say("warning: %s", warning)
	}
	for _, m := range b.machines {
		if m.Found == nil {
			continue
		}
		if warning := m.Found.scratchDirWarning(); warning != "" {
			b.options.Say("warning: %s: %s", m.Destination, warning)
		}
		if m.Found.dialTool == noDialer {
			b.options.Say("warning: %s: %s", m.Destination, noDialerWarning)
		}
	}
	return err
}

// inspectForBench inspects a machine without sudo.
func (m *machine) inspectForBench(ctx context.Context) (*Found, error) {
	return m.inspect(ctx, directoryScript+scratchScript, strconv.Itoa(minFreeKB))
}

// assignPortsAndListRoutes changes the machines' addresses to use ports that are free on all machines, and returns the
// routes to those ports.
func (b *Bench) assignPortsAndListRoutes(all []*machine) (list []route) {
	port := defaultBenchPort
	taken := func(m *machine) bool {
		return slices.ContainsFunc(m.Found.listeningPorts, func(p int) bool { return p >= port && p < port+benchPortCount })
	}
	for slices.ContainsFunc(all, taken) {
		port += 2
	}
	for _, m := range all {
		host, _, _ := net.SplitHostPort(m.address)
		m.address = net.JoinHostPort(host, strconv.Itoa(port))
		for i := range cmp.Or(b.options.Ports, 1) {
			list = append(list, route{to: m, address: net.JoinHostPort(host, strconv.Itoa(port+i))})
		}
	}
	return append(list, peerRoutes(all)...)
}
