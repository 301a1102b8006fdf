// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// unreachableCluster creates the files of a cluster with a relay, and an ssh that only prints $SSH_ERROR.
func unreachableCluster(t *testing.T, o deploy.InitOptions) *deploy.Cluster {
	testenv.Unix(t, "sh")
	bin, dir := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\necho $SSH_ERROR >&2; exit 255"), 0o755))
	t.Setenv("PATH", bin)
	t.Setenv("SSH_ERROR", "ssh: connect to host board port 22: No route to host")
	s, err := scenario.Parse("test", []byte("{}"), "mode=local", "protocol=xpaxos", "workload.app=kv", "options.block=1")
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	o.Scenario, o.Fsync, o.Log, o.Now, o.Relays = s, "off", "info", time.Now(), 1
	require.NoError(t, deploy.Init(dir, o))
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	require.NoError(t, c.AddLeaves([]string{"leaf-a"}, time.Now()))
	require.NoError(t, followerdir.SetHost(c.Cluster, "leaf-a", "board"))
	return c
}

func TestFollowerMachinesAreCheckedAndTyposCorrected(t *testing.T) {
	c := unreachableCluster(t, deploy.InitOptions{Hosts: []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}})
	w := IO{Out: io.Discard, Err: io.Discard}
	leaf := func(name, host, user string) error {
		o := &FollowerOptions{Names: []string{name}, Hosts: []string{host}, SSH: remote.Options{User: user}}
		_, err := checkNewFollowers(t.Context(), w, c, o)
		return err
	}
	require.ErrorContains(t, leaf("leaf-b", "typo", "pi"), "leaf-b, pi@typo: ssh")
	require.ErrorContains(t, leaf("leaf-b", "pi@board", ""), "leaf-a and leaf-b would both run")
	require.ErrorContains(t, leaf("leaf-a", "other", ""), "must not run twice")
	require.NoError(t, leaf("leaf-a", "root@board", ""))
	require.NoError(t, followerdir.SetPending(c.Cluster, "leaf-a", true))
	require.NoError(t, leaf("leaf-a", "other", ""))

	o := &FollowerOptions{Names: []string{"relay-1"}, SSH: remote.Options{User: "pi"}}
	o.Addresses = []string{"192.0.2.51"}
	plan, err := c.PlanRelays(o.Names, o.RelayOptions, true, time.Now())
	require.NoError(t, err)
	_, err = checkFollowerMachines(t.Context(), w, c, o, plan)
	require.ErrorContains(t, err, "relay-1, pi@192.0.2.51: ssh")

	_, err = c.PlanRelays([]string{"relay-0"}, o.RelayOptions, true, time.Now())
	require.ErrorContains(t, err, "already enrolled")
	require.NoError(t, followerdir.SetPending(c.Cluster, "relay-0", true))
	plan, err = c.PlanRelays([]string{"relay-0"}, o.RelayOptions, true, time.Now())
	require.NoError(t, err)
	require.NotNil(t, plan)
}

func TestDeploymentSkipsOnlyOfflineLeaves(t *testing.T) {
	c := unreachableCluster(t, deploy.InitOptions{Host: "127.0.0.1"})
	list, err := remote.DeployFollowers(t.Context(), c.Cluster, remote.Options{})
	require.NoError(t, err)
	require.True(t, list[0].Offline)
	_, err = remote.DeployFollowers(t.Context(), c.Cluster, remote.Options{}, "leaf-a")
	require.ErrorContains(t, err, "No route to host")

	t.Setenv("SSH_ERROR", "board: Permission denied (publickey).")
	_, err = remote.DeployFollowers(t.Context(), c.Cluster, remote.Options{})
	require.ErrorContains(t, err, "Permission denied")
}

func TestFaultStartRefusesRemoteReplica(t *testing.T) {
	c := unreachableCluster(t, deploy.InitOptions{Hosts: []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}})
	require.ErrorContains(t, c.Fault(deploy.Start, 2, "unused"), "replica-2 belongs to another machine")
}
