// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/experiments/deploy"
)

// This file administers the portals of a cluster that was created from a scenario with gateways.mode: portal.

func printPortals(w IO, c *deploy.Cluster) error {
	for i, g := range c.Gateways {
		state, err := c.GatewayState(i)
		if err != nil {
			return err
		}
		fmt.Fprintf(w.Out, "portal g%d at %s is %s\n", i, g.Address, state)
	}
	return nil
}

func faultPortal(ctx context.Context, w IO, c *deploy.Cluster, kind string, portal int, daemon string) error {
	if err := c.FaultGateway(ctx, kind, portal, daemon); err != nil {
		return err
	}
	if w.JSON {
		return w.json(map[string]any{"fault": kind, "portal": portal})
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
