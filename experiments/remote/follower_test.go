// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/run"
)

func TestDeployFollowers(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: copies the test binary three times over SSH")
	}
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 2)
	dir, o, ship := newRemoteCluster(t, machines[:1], config, "n=1", "f=0")
	_, err := ship(o)
	require.NoError(t, err)
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	relay := deploy.RelayOptions{Addresses: []string{machines[0].address}} // it shares the replica's machine
	plan, err := c.PlanRelays([]string{"relay-0"}, relay, false, time.Now())
	require.NoError(t, err)
	require.NoError(t, c.Change(t.Context(), plan, slog.New(slog.DiscardHandler), nil))
	block, _ := c.Record().Setting("block")
	require.EqualValues(t, 1, block, "the relay would fill longer blocks with no-ops")
	require.NoError(t, c.AddLeaves([]string{"leaf-a", "leaf-b"}, time.Now()))
	require.NoError(t, followerdir.SetHost(c.Cluster, "relay-0", "m0"))
	require.NoError(t, followerdir.SetHost(c.Cluster, "leaf-a", "m1"))
	for range 2 { // each deployment returns once every follower's upstream answers
		list, err := DeployFollowers(t.Context(), c.Cluster, o)
		require.NoError(t, err)
		require.Len(t, list, 2)
		require.Equal(t, []string{"2", "1"}, []string{machines[0].countServiceStarts(t), machines[1].countServiceStarts(t)})
	}
	require.Equal(t, 1, c.RelayStatus(t.Context())[0].Peers)
	require.Equal(t, "600", machines[1].runDirectly(t, "stat -c %a "+leafFile))

	require.NoError(t, followerdir.SetHost(c.Cluster, "leaf-b", "m1"))
	require.NoError(t, os.WriteFile(c.Path("relay-0/seed"), mustReadFile(t, c.Path("clients-0/seed")), 0o600))
	_, err = DeployFollowers(t.Context(), c.Cluster, o, "relay-0", "leaf-b")
	require.ErrorContains(t, err, "relay-0, m0: this directory lacks the relay's current key")
	require.ErrorContains(t, err, "leaf-b, m1: the machine has another follower")

	u := UninstallOptions{Options: o, FollowersOnly: true}
	_, err = Uninstall(t.Context(), c.Cluster, u)
	require.ErrorContains(t, err, "m1 has leaf-a")
	u.Force = true
	_, err = Uninstall(t.Context(), c.Cluster, u)
	require.NoError(t, err)
	require.Empty(t, machines[1].listInstalled(t))
	require.NotContains(t, machines[0].listInstalled(t), followerUnit)
	machines[0].runDirectly(t, "/usr/local/bin/systemctl is-active edgebft")
}
