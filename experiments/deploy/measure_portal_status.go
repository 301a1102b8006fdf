// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"

	"github.com/edgebft/edgebft/internal/base/netaddr"
)

// PortalStatus describes a portal of the cluster's scenario.
type PortalStatus struct {
	// URL is the base of the HTTP API for real devices.
	URL string
	// State is up, paused or down. A remote portal is down if it does not respond.
	State string
	// The field Began changes whenever the portal restarts. It is set only if the portal responds.
	Began int64
}

// PollPortals polls the portals of the cluster's scenario.
func PollPortals(ctx context.Context, c *Cluster) ([]PortalStatus, error) {
	portals, err := (&testbed{Cluster: c}).newGatewayPollers()
	if err != nil {
		return nil, err
	}
	for _, p := range portals {
		p.isUp = true // a remote process that is marked as up gets a longer poll timeout
	}
	portals.pollCounters(ctx)
	list := make([]PortalStatus, len(portals))
	for i, p := range portals {
		list[i] = PortalStatus{URL: netaddr.URL("http", p.node.Metrics), State: "up", Began: p.report.Counters.Began}
		if p.isUp {
			continue
		}
		if list[i].State, err = c.GatewayState(i); err != nil {
			return nil, err
		}
	}
	return list, nil
}
