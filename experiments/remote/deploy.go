// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
)

// Options configure Deploy and the other remote operations.
type Options struct {
	// Machines are the replicas' SSH destinations, in order. If it is nil, the hosts of their addresses are used.
	Machines []string
	// User is the SSH user for destinations that do not specify a user.
	User string
	// SSHConfig is a file for ssh -F, or "" for the default configuration.
	SSHConfig string
	// The field Without lists the replicas to skip because their machines are lost. The portals, gateways and
	// followers on those machines are skipped too.
	Without []int
	// WithoutServices names further portals, gateways and followers to skip.
	WithoutServices []string
	// Programs lists the candidate daemon binaries. Each machine gets the first binary that it can run. See the function
	// Programs.
	Programs []string
	// CopySecrets copies the locally generated private keys to the machines, instead of generating keys there.
	CopySecrets bool
	// Wait bounds how long one replica may take to catch up.
	Wait time.Duration
	// The field Look selects a dry run, which changes nothing.
	Look bool
	// Portals lists the SSH destinations of portal 0, portal 1 and so on, for DeployPortals. The destinations are saved
	// for later calls.
	Portals []string
	// Gateways maps client identities (named clients-N) to SSH destinations, for DeployGateways. The destinations are
	// saved for later calls.
	Gateways map[string]string
	// If Installed is set, every machine must already have its replica's data.
	Installed bool
	// Ports is the number of consecutive ports that OpenBench tests on each machine; 0 means 1.
	Ports int
	// Say prints a progress message.
	Say func(format string, args ...any)
	// CheckFlags, if set, validates the flags of the service "portal" or "gateway" before they are deployed.
	CheckFlags func(service string, args []string) error

	isSelected func(destination string) bool // see shouldSkip
}

// serializeProgressOutput makes o.Say safe for concurrent use.
func (o *Options) serializeProgressOutput() {
	var mu sync.Mutex
	say := o.Say
	o.Say = func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		say(format, args...)
	}
}

// Deploy installs or updates a cluster's replicas on their machines. It returns a report for each machine, in replica
// order.
func Deploy(ctx context.Context, c *node.Cluster, o Options) (list []Machine, err error) {
	if app := c.Resolved().Spec().Own; app != nil {
		if err := rejectStockBinaries(o.Programs, app.Name); err != nil {
			return nil, err
		}
	}
	all, err := replicaMachines(c, &o)
	if err != nil {
		return nil, err
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	defer func() { list = machineReports(all) }()
	o.serializeProgressOutput()
	o.Say("checking %d machines", len(all))
	r := &rollout{c, all, &o}
	check := newReplicaCheck(r)
	problems := func(m *machine) []string { return check.problems(ctx, m) }
	if err := newServiceCheck(all, o.Programs, problems).withClusterRemedies().run(ctx); err != nil || o.Look {
		return nil, err
	}
	if err := dropStaleFirstStartMarkers(c, all); err != nil {
		return nil, err
	}
	if err := generateKeysRemotely(ctx, c, all, &o); err != nil {
		return nil, err
	}
	if err := distributeAddresses(ctx, c, all, &o); err != nil {
		return nil, withResumeAdvice(ctx, err)
	}
	if err := r.run(ctx); err != nil {
		return nil, withResumeAdvice(ctx, err)
	}
	return nil, nil
}

// distributeAddresses updates the replicas' addresses on all machines. This must happen first, because a replica that
// has moved catches up only once its peers dial the new address.
func distributeAddresses(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	if !slices.Contains(c.Files(), node.AddressesFile) {
		return nil
	}
	return forEachMachine(all, func(m *machine) error {
		return m.uploadChangedFiles(ctx, []file{{path: stateDir + "/" + node.AddressesFile, sourcePath: c.Path(node.AddressesFile)}}, o)
	})
}
