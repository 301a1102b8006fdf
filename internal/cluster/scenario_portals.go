// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// HasScenarioPortals reports whether the scenario's gateways run as portals. Unlike the portals in Cluster.Portals,
// such portals serve the generated accounts of a workload, and start and stop with the replicas.
func HasScenarioPortals(c *Cluster) bool { return c.scenario.Gateways.Options().Portals }

// PortalGrants returns the client ids of the scenario's portals if it has any, and otherwise Cluster.Portals.
func PortalGrants(c *Cluster) []Grant {
	if HasScenarioPortals(c) {
		return c.gatewayGrants()
	}
	return c.Portals
}

// ScenarioPortal configures a portal that runs as part of an experiment. Its callbacks let the daemon measure that
// portal.
type ScenarioPortal struct {
	Dir     string
	Catalog *scenario.Catalog
	Logger  *slog.Logger
	// Listen is called when the portal has caught up, and returns the listener for its HTTP API. The function "query"
	// reads the portal's copy of the ledger.
	Listen func(host *nettcp.Host, api http.Handler, query func([]byte) []byte) (net.Listener, error)
	// OnCommit is used as the portal's batcher.Config.OnCommit.
	OnCommit func(view uint64, transactions, size int)
}

// ServePortal runs a portal until ctx is done. Package portal sets this variable, so it is nil in edgebftd, which does
// not link that package.
var ServePortal func(ctx context.Context, p *ScenarioPortal) error

// IsScenarioPortal reports whether dir is the node directory of an experiment's portal. Such a portal serves the load
// generator's accounts instead of real users.
func IsScenarioPortal(dir string) bool {
	n, err := LoadNode(filepath.Join(dir, NodeFile))
	if err != nil {
		return false
	}
	index, _ := gateway.Locate(protocols.NodeID(n.Node))
	return index >= 0 && index < MaxPortals
}
