// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
)

func TestIdentitySurvivesReissueAndRestore(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	for _, protocol := range mainProtocols {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := startCluster(t, "--workload counter --protocol "+protocol)
			cl.run("cluster identity add clients-1")
			identity := cl.path("clients-1")
			require.NoError(t, nettcp.LiveAfter(identity, math.MaxUint32-1000)) // a clock that is decades ahead
			c := dial(t, identity)
			require.Equal(t, 1, invokeCounter(t, c, nil))
			require.NoError(t, c.Close())
			require.NoError(t, os.RemoveAll(identity))
			cl.run("cluster identity revoke clients-1")
			cl.run("cluster identity add clients-1")
			require.True(t, nettcp.Lived(identity))

			g, backup := cl.startGateway(identity), filepath.Join(cl.dir, "backup")
			require.Equal(t, "200 2", g.post("saved", "x"))
			cl.run("cluster backup " + backup)
			require.Equal(t, "200 3", g.post("later", "x"))
			g.kill()

			restored := cluster{t, t.TempDir()}
			require.Contains(t, string(restored.run("cluster restore "+backup+" edgebft-cluster --fsync never")), "clients-1")
			restored.up("")
			require.NoError(t, os.Rename(cl.path("clients-1/gateway.db"), restored.path("clients-1/gateway.db")))
			g = restored.startGateway(restored.path("clients-1"))
			require.Equal(t, "200 2 true", g.post("saved", "x"))
			require.Equal(t, "200 3", g.post("later", "x"))
		})
	}
}

func TestMovedIdentitySurvivesRotationOfTheCA(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	for _, protocol := range append([]string{"pbft"}, mainProtocols...) {
		t.Run(protocol, func(t *testing.T) { rotateWithMovedIdentity(t, protocol) })
	}
}

func rotateWithMovedIdentity(t *testing.T, protocol string) {
	cl := cluster{t, t.TempDir()}
	cl.run("cluster init --workload counter --fsync never --protocol " + protocol)
	require.NoError(t, os.Rename(cl.path("clients-0"), cl.path("moved")))
	refused := func(line, want string) {
		cmd := cl.command(line)
		require.Error(t, cmd.Run(), line)
		require.Contains(t, fmt.Sprint(cmd.Stderr), want)
	}
	refused("cluster cert renew --check", "1 certificates are due")
	cl.run("cluster cert authority")
	require.Contains(t, string(cl.run("cluster cert renew")), "clients-0.crt")
	refused("cluster cert authority --retire", "may still depend on an old CA: clients-0")
	cl.run("cluster cert authority --retire --copied")
	cl.run("cluster cert renew --check")
	require.NoError(t, os.Rename(cl.path("clients-0.crt"), cl.path("moved/tls.crt")))
	cl.up("")
	require.Equal(t, 1, invokeCounter(t, dial(t, cl.path("moved")), nil))
}

func TestNewXPaxosClusterRotatesAKey(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	cl := startCluster(t, "--workload counter --protocol xpaxos")
	cl.run("cluster key rotate 1")
	require.Equal(t, 1, invokeCounter(t, dial(t, cl.path("clients-0")), nil))
}
