// SPDX-License-Identifier: Apache-2.0

package link

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// The clock collector must not have its own protocol client. Ticks under a separate client ID would count as
// contention, which would keep the protocol from switching back from Backup to Quorum.
func TestCollectorHasNoProtocolClient(t *testing.T) {
	testenv.Unix(t, "Unix file permissions")
	file, parties, err := founders.Trial(4)
	require.NoError(t, err)
	o := deploy.InitOptions{Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now(), Genesis: file, Portals: 1}
	for _, p := range parties {
		o.Seeds = append(o.Seeds, p.Seed)
	}
	_, err = file.Encode()
	require.NoError(t, err)
	o.Scenario, err = deploy.FoundedScenario(node.Catalog(), file, nil)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, deploy.Init(dir, o))

	dir = filepath.Join(dir, deploy.PortalName(0))
	c, l := Config{Clock: true}, new(Link)
	c.Node, err = node.LoadNode(filepath.Join(dir, node.NodeFile))
	require.NoError(t, err)
	c.Cluster, err = node.LoadCluster(filepath.Join(dir, c.Node.Cluster), node.Catalog())
	require.NoError(t, err)
	l.system, err = cluster.NewClientSystem(c.Cluster, c.Cluster.Resolved(), c.Node, slog.Default(), nil)
	require.NoError(t, err)
	l.host, err = cluster.NewClientHost(c.Cluster, l.system, c.Node, nettcp.Config{})
	require.NoError(t, err)

	var clients protocols.Group
	require.NoError(t, l.addSenders(&c, func(id protocols.NodeID) protocols.Client {
		clients = append(clients, id)
		return new(recordingClient)
	}))
	collector := c.Cluster.Portals[0].Collector()
	require.NotEmpty(t, clients)
	require.NotContains(t, clients, collector)
	require.Equal(t, collector, l.outbox.batcherClientID, "the collector shares the senders' event loop")
}
