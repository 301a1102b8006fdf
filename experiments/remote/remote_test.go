// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// newRemoteCluster creates a cluster for the machines, and returns its directory and a function that deploys it.
func newRemoteCluster(t *testing.T, machines []*testMachine, config string, set ...string) (dir string, o Options, ship func(o Options) ([]Machine, error)) {
	catalog := run.Catalog()
	s, err := scenario.Parse("test", []byte("{}"), append([]string{"mode=local", "protocol=pbft", "workload.app=kv"}, set...)...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(catalog))
	dir = filepath.Join(t.TempDir(), "edge")
	var hosts, names []string
	for _, m := range machines {
		hosts, names = append(hosts, m.address), append(names, m.name)
	}
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{Scenario: s, Hosts: hosts, Metrics: true, Fsync: "always", Log: "info", Now: time.Now()}))
	self, err := os.Executable()
	require.NoError(t, err)
	return dir, Options{Machines: names, SSHConfig: config, Programs: []string{self}, Wait: waitTimeout, Say: t.Logf}, func(o Options) ([]Machine, error) {
		c, err := node.LoadCluster(filepath.Join(dir, node.ClusterFile), catalog)
		require.NoError(t, err)
		return Deploy(t.Context(), c, o)
	}
}

// A dry run changes nothing, and the checks report all problems at once. CopySecrets installs the locally generated
// keys.
func TestDeployDryRunMoveAndUninstall(t *testing.T) {
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 2)
	dir, o, ship := newRemoteCluster(t, machines, config, "n=2", "f=0")
	o.Look = true
	list, err := ship(o)
	require.NoError(t, err)
	for i, m := range list {
		require.Equal(t, "Linux", m.Found.OS)
		require.False(t, m.Found.Active || m.Found.Data)
		require.Equal(t, "0", machines[i].countServiceStarts(t))
		require.Empty(t, machines[i].runDirectly(t, "ls /var/lib"))
	}
	o.Look = false
	names := o.Machines
	o.Machines = []string{names[0], "root@" + names[0]}
	_, err = ship(o)
	require.ErrorContains(t, err, "the machine also hosts replica 0")

	o.Machines = names
	machines[0].runDirectly(t, "mkdir -p /var/lib/edgebft/node; cd /var/lib/edgebft; echo 'cluster: 7' >cluster.yaml; echo 'node: 3' >node/node.yaml")
	machines[1].runDirectly(t, "mount -t tmpfs -o size=1M tmpfs /var/lib")
	list, err = ship(o)
	require.ErrorContains(t, err, "replica 0, m0: the machine already has replica 3 of cluster 7")
	require.ErrorContains(t, err, "replica 1, m1: 1 MB are free")
	for _, m := range list {
		require.Empty(t, m.Changed)
	}

	machines[0].runDirectly(t, "rm -r /var/lib/edgebft; mkdir -p /var/lib/private/edgebft")
	machines[1].runDirectly(t, "umount /var/lib")
	_, err = ship(o)
	require.ErrorContains(t, err, "replica 0, m0: the machine still has the files of an earlier replica")

	machines[0].runDirectly(t, "rm -r /var/lib/private/edgebft")
	o.CopySecrets = true
	_, err = ship(o)
	require.NoError(t, err)
	for i, m := range machines {
		require.Equal(t, strings.TrimSpace(string(mustReadFile(t,
			filepath.Join(dir, deploy.ReplicaName(i), node.SeedFile)))), m.runDirectly(t, "cat /var/lib/edgebft/node/seed"))
	}

	// A machine gets a new address. Removing the old address is slow, because the other replica's connections must time
	// out.
	if !testing.Short() {
		machines[0].runDirectly(t, "ip addr flush dev eth0")
	}
	machines[0].runDirectly(t, "ip addr add 10.77.0.33/24 dev eth0")
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	move, err := c.PlanMove([]int{0}, []string{"10.77.0.33"})
	require.NoError(t, err)
	require.NoError(t, move.Save())
	list, err = ship(o)
	require.NoError(t, err)
	require.True(t, list[0].Started)
	require.Contains(t, machines[1].runDirectly(t, "cat /var/lib/edgebft/addresses.yaml"), "10.77.0.33")

	_, err = Uninstall(t.Context(), c.Cluster, UninstallOptions{Options: o})
	require.ErrorContains(t, err, "m1 has replica 1")
	other := *c.Cluster
	other.ID++
	_, err = Uninstall(t.Context(), &other, UninstallOptions{Options: o, Force: true})
	require.ErrorContains(t, err, "belongs to another cluster")
	require.NotEmpty(t, machines[0].listInstalled(t))
	for range 2 {
		_, err = Uninstall(t.Context(), c.Cluster, UninstallOptions{Options: o, Force: true})
		require.NoError(t, err)
		require.Empty(t, machines[0].listInstalled(t)+machines[1].listInstalled(t))
	}
}

// A cluster is deployed to four machines. Later deployments update only the machines with changes.
func TestDeploy(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a cluster several times")
	}
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 5)
	spare := machines[4]
	machines = machines[:4]
	dir, o, ship := newRemoteCluster(t, machines, config, "f=1")
	for _, m := range machines[1:] { // a binary that is already installed is not copied again
		m.runDirectly(t, "cp -p "+o.Programs[0]+" /usr/local/bin/edgebftd")
	}

	list, err := ship(o)
	require.NoError(t, err)
	for i, m := range list {
		require.True(t, m.Started)
		require.Equal(t, "1", machines[i].countServiceStarts(t))
		require.NoDirExists(t, filepath.Join(dir, deploy.ReplicaName(i), node.DataDir), "the first-start marker is used only once")
		require.NoFileExists(t, filepath.Join(dir, deploy.ReplicaName(i), node.SeedFile), "the machine generated its own key")
	}

	// Run a load, because replicas that have executed nothing take longer to report that they have caught up.
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	_, out, err := c.Load(t.Context(), run.Catalog(), deploy.LoadOptions{Set: []string{"window={warmup: 0s, measure: 300ms, cooldown: 0s}"}})
	require.NoError(t, err)
	require.Positive(t, out.Result.Committed)

	guessed := filepath.Join(dir, deploy.ReplicaName(0), node.NodeFile)
	require.NoError(t, os.WriteFile(guessed, append([]byte(deploy.GuessedNodeFile), mustReadFile(t, guessed)...), 0o644))
	list, err = ship(o)
	require.NoError(t, err)
	for i, m := range list {
		require.Empty(t, m.Changed)
		require.True(t, m.Found.CaughtUp, m.Found.Behind)
		require.Equal(t, "1", machines[i].countServiceStarts(t))
	}

	// One machine has lost its disk, a second gets a new setting, and a third had a deployment interrupted before the
	// restart.
	secret := machines[1].runDirectly(t, `cat /var/lib/edgebft/node/seed; kill -9 "$(cat /run/edgebft.pid)"; rm -rf /var/lib/edgebft /var/lib/private`)
	_, err = ship(o)
	require.ErrorContains(t, err, "the private key of replica 1 is missing")
	require.Empty(t, machines[1].runDirectly(t, "ls /var/lib"))
	machines[1].runDirectly(t, "umask 077; mkdir -p /var/lib/edgebft/node; echo "+secret+" >/var/lib/edgebft/node/seed")
	file := filepath.Join(dir, deploy.ReplicaName(2), node.NodeFile)
	require.NoError(t, os.WriteFile(file, append(mustReadFile(t, file), "# for a reason\n"...), 0o644))
	machines[3].runDirectly(t, "touch /var/lib/edgebft/restart-due")
	list, err = ship(o)
	require.NoError(t, err)
	require.False(t, list[0].Started)
	require.True(t, list[1].Started && list[2].Started && list[3].Started)
	require.Empty(t, list[3].Changed)
	require.Equal(t, []string{"/var/lib/edgebft/node/node.yaml"}, list[2].Changed)
	require.Contains(t, machines[1].runDirectly(t, "cat /run/edgebft.log"), `"boot":"wiped"`, "it must not boot as fresh")

	// A machine is lost permanently. The other machines can be updated without it, but must not restart.
	machines[3].runDirectly(t, `kill -9 "$(cat /run/edgebft.pid)"; ip link set eth0 down; rm /usr/local/bin/systemctl`)
	o.Machines, o.Without = o.Machines[:3:3], []int{3}
	machines[0].runDirectly(t, "touch /var/lib/edgebft/restart-due")
	_, err = ship(o)
	require.ErrorContains(t, err, "replica 0, m0: cannot restart the replica without losing the quorum")
	machines[0].runDirectly(t, "rm /var/lib/edgebft/restart-due")

	// A new replica replaces it, without a restart of the remaining members.
	c, err = deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	_, err = c.Enrol([]string{spare.address}, time.Now())
	require.NoError(t, err)
	plan := &epoch.Plan{F: 1, Lead: protocols.Nobody, Remove: []protocols.NodeID{3}}
	for _, id := range []int{0, 1, 2, 4} {
		plan.Add = append(plan.Add, c.Member(id))
	}
	require.NoError(t, c.Change(t.Context(), plan, slog.New(slog.DiscardHandler), nil))
	o.Machines, o.Without = append(o.Machines, spare.name), nil
	list, err = ship(o)
	require.NoError(t, err)
	require.False(t, list[0].Started || list[1].Started || list[2].Started)
	require.True(t, list[3].Started)
	machines[3] = spare

	// A replica gets a new key, which is made on its machine.
	c, err = deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	before, next := c.Member(0), c.Member(0)
	var certificate []byte
	require.NoError(t, NextKeys(t.Context(), c.Cluster, 0, o, func(k node.Keys) (_ []byte, err error) {
		next.TLS, next.Verify, next.Agree = protocols.Digest(k.TLS), protocols.Digest(k.Verify), protocols.Digest(k.Agree)
		certificate, err = c.CertifyNext(0, k, time.Now())
		return certificate, err
	}))
	require.NotEqual(t, before, next)
	plan, _, err = c.Step(nil, nil, 1)
	require.NoError(t, err)
	plan.Add, plan.Lead = []epoch.Member{next}, 1
	require.NoError(t, c.Change(t.Context(), plan, slog.New(slog.DiscardHandler), nil))
	require.NoError(t, c.Renewed(0, certificate))
	wait, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	require.NoError(t, c.CaughtUp(wait, 0))
	require.Equal(t, strings.TrimSpace(string(certificate)),
		machines[0].runDirectly(t, "cat /var/lib/edgebft/node/tls.crt"))

	stale, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	stale.Replicas[0].TLS = node.Key(before.TLS)
	_, err = Deploy(t.Context(), stale.Cluster, o)
	require.ErrorContains(t, err, "replica 0, m0: the replica has another key")

	// If the whole cluster is stalled, Deploy updates all machines before it waits for any replica.
	for _, m := range machines {
		m.runDirectly(t, `kill -9 "$(cat /run/edgebft.pid)"; sleep 300 >/dev/null 2>&1 & echo $! >/run/edgebft.pid`)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, node.ScenarioFile),
		append(mustReadFile(t, filepath.Join(dir, node.ScenarioFile)), "# mended\n"...), 0o644))
	list, err = ship(o)
	require.NoError(t, err)
	for _, m := range list {
		require.True(t, m.Started)
	}
}

func mustReadFile(t *testing.T, path string) []byte {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return text
}
