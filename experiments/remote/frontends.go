// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
)

// deployFrontends installs or updates portals or HTTP gateways, one at a time. A machine that does not answer is
// reported after the others have been updated. A failed installation ends the deployment, because the same files would
// probably stop the next service too.
func (s *service) deployFrontends(
	ctx context.Context, c *node.Cluster, o *Options, all []*machine, problems func(*machine) []string,
	install func(*machine) error,
) (list []Machine, err error) {
	all = slices.DeleteFunc(all, func(m *machine) bool { return o.shouldSkip(ctx, c, m.serviceName(), m.Destination) })
	if len(all) == 0 {
		return nil, nil
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	check := newServiceCheck(all, o.Programs, func(m *machine) []string {
		return append(problems(m), s.problems(ctx, m, c.Path(m.serviceName()), o)...)
	})
	check.unreachableRemedy = func(m *machine) string {
		if cluster.HasScenarioPortals(c) {
			return "Check that the machine is on. If it is lost, skip its replica with --exclude"
		}
		return fmt.Sprintf("If its address has changed, pass it to cluster deploy --%ss. If the machine is lost, "+
			"skip it: --exclude %s", s.command, m.serviceName())
	}
	var unreached []string
	isUnfit := func(m *machine) bool { return m.Found != nil && len(m.Problems) > 0 }
	if err := check.run(ctx); err != nil && (o.Look || allReached(all) || slices.ContainsFunc(all, isUnfit) ||
		ctx.Err() != nil) {
		return machineReports(all), err
	}
	for _, m := range all {
		if m.Found == nil {
			unreached = append(unreached, m.label()+": "+strings.Join(m.Problems, "; "))
			list = append(list, m.Machine)
			continue
		}
		m.Found.Due, m.Found.Active = false, false // these fields describe the machine's replica
		if !o.Look {
			if err := install(m); err != nil {
				return list, withResumeAdvice(ctx, m.wrapError(err))
			}
		}
		list = append(list, m.Machine)
	}
	if len(unreached) > 0 {
		return list, exit.Errorf(exit.Infrastructure, "these machines were not updated:\n  %s",
			strings.Join(unreached, "\n  "))
	}
	return list, nil
}

// serviceName returns the name of the machine's portal, gateway or follower, or "".
func (m *machine) serviceName() string { return cmp.Or(m.Portal, m.Gateway, m.Follower) }

// recordURL records where a service with the given flags file can be monitored.
func (s *service) recordURL(ctx context.Context, m *machine, dir string, flags []byte) error {
	args := splitFlags(string(flags))
	return frontend.RecordURL(dir, cmp.Or(flagValue(args, "--listen"), s.defaultListenAddress), m.networkName(ctx),
		flagValue(args, "--tls-certificate") != "")
}

// networkName returns the machine's host name or address, after expanding an alias of the SSH configuration.
func (m *machine) networkName(ctx context.Context) string {
	name, _ := m.hostName(ctx) // the login reports a faulty configuration
	return cmp.Or(name, hostOf(m.Destination))
}
