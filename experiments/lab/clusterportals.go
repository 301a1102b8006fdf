// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// This file administers the portals of a cluster that was created from a scenario with gateways.mode: portal.

// portalTestClusterDefaults returns the overrides that let a test cluster with portals serve repeated loads and real
// devices.
func portalTestClusterDefaults(s *scenario.Scenario) []string {
	// Pin client_hosts to its current value, because its default depends on the topology.
	set := []string{fmt.Sprint("client_hosts=", s.ClientHosts)}
	app, err := s.Application()
	if err != nil || !app.Ledger || s.Spec().Own != nil || s.Workload.Process.Kind == arrival.Timetable {
		return set
	}
	add := func(option, value string) {
		declared := slices.ContainsFunc(app.Options, func(o protocols.Option) bool { return o.Name == option })
		if key := "workload.options." + option; declared && !s.Document().HasKey(key) {
			set = append(set, key+"="+value)
		}
	}
	add("persistent", "true")
	add("start", "cold")
	add("epochs", defaultServiceEpochCount)
	if s.Workload.Kind == workloads.Open {
		add("tick", "1s") // as in a production marketplace
	}
	return set
}

func (w IO) warnOfDerivablePrivateKeys(s *scenario.Scenario) {
	if s.Gateways != nil {
		fmt.Fprintln(w.Err, "warning: this is a test cluster: anyone can derive the keys of its accounts, and its portals "+
			"have no rate limits; for production, create a cluster with --genesis")
	}
}

func printPortals(ctx context.Context, w IO, c *deploy.Cluster) error {
	portals, err := deploy.PollPortals(ctx, c)
	for i, p := range portals {
		fmt.Fprintf(w.Out, "portal g%d at %s is %s\n", i, p.URL, p.State)
	}
	if len(portals) > 0 {
		fmt.Fprintln(w.Out, "for tests only: anyone can derive the account keys of this ledger")
	}
	return err
}

func injectPortalFault(ctx context.Context, w IO, c *deploy.Cluster, kind string, portal int, daemon string) error {
	if err := c.FaultGateway(ctx, kind, portal, daemon); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(map[string]any{"fault": kind, "portal": portal})
	}
	fmt.Fprintf(w.Out, "portal g%d: %s\n", portal, kind)
	return nil
}

// restartPortals restarts the running portals in sequence.
func restartPortals(ctx context.Context, c *deploy.Cluster, daemon string) error {
	for i := range c.Gateways {
		state, err := c.GatewayState(i)
		for _, kind := range []string{deploy.Kill, deploy.Start} {
			if err == nil && state != "down" {
				err = c.FaultGateway(ctx, kind, i, daemon)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
