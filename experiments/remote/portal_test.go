// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func newMarketplace(t *testing.T) *deploy.Cluster { return newMarketplaceWithPortals(t, 1) }

func newMarketplaceWithPortals(t *testing.T, count int) *deploy.Cluster {
	genesis, _, err := founders.Trial(4)
	require.NoError(t, err)
	s, err := deploy.FoundedScenario(run.Catalog(), genesis, nil)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "edge")
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{Scenario: s, Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now(), Genesis: genesis, Portals: count}))
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	return c
}

func TestPortalMovesWithItsFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: copies the test binary twice over SSH")
	}
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 2)
	if _, err := exec.LookPath("busybox"); err == nil {
		for _, m := range machines {
			m.restrictToBusyBox(t, config)
		}
	}
	c := newMarketplace(t).Cluster
	self, err := os.Executable()
	require.NoError(t, err)
	o := Options{SSHConfig: config, Programs: []string{self}, Say: t.Logf}
	install := func(hosts ...string) ([]Machine, error) {
		o := o
		o.Portals = hosts
		return DeployPortals(t.Context(), c, o)
	}
	for _, hosts := range [][]string{{"m0"}, nil} {
		list, err := install(hosts...)
		require.NoError(t, err)
		require.Len(t, list, 1)
		require.Equal(t, "1", machines[0].countServiceStarts(t))
	}
	require.Equal(t, "/var/lib/private/edgebft-portal", machines[0].runDirectly(t, "realpath "+portalStateDir))
	require.NoError(t, os.WriteFile(c.Path("portal-0/portal.env"), []byte("FLAGS=--no-clock\n"), 0o644))
	_, err = install()
	require.NoError(t, err)
	require.Equal(t, "FLAGS=--no-clock", machines[0].runDirectly(t,
		"cat "+portalFlagsFile+"; echo FLAGS= >"+portalFlagsFile))
	_, err = install()
	require.ErrorContains(t, err, "its flags were not deployed from this directory")

	machines[0].runDirectly(t, "echo secret >"+portalNodeDir+"/broker.key")
	require.NoError(t, FetchPortalFiles(t.Context(), c, o))
	require.Equal(t, "secret\n", string(mustReadFile(t, c.Path("portal-0/broker.key"))))

	description := portalNodeDir + "/things/" + strings.Repeat("a", 64) + ".td.json"
	machines[0].runDirectly(t, "mkdir "+filepath.Dir(description)+"; echo sensor >"+description)
	_, err = install("m1")
	require.ErrorContains(t, err, "must not run twice")
	_, err = Uninstall(t.Context(), c, UninstallOptions{Options: o, Hosts: []string{"m0"}})
	require.ErrorContains(t, err, "m0 has portal-0")
	_, err = Uninstall(t.Context(), c, UninstallOptions{Options: o, Hosts: []string{"m0"}, Force: true})
	require.NoError(t, err)
	require.Empty(t, machines[0].listInstalled(t))
	_, err = install("m1")
	require.NoError(t, err)
	require.Equal(t, "secret\nsensor", machines[1].runDirectly(t, "cat "+portalNodeDir+"/broker.key "+description))
}

// A standby with --no-clock would leave ledger time stopped after the first portal fails.
func TestStandbyPortalMayTakeOverTheClock(t *testing.T) {
	dir := newMarketplace(t).Path(deploy.PortalName(0))
	require.NoError(t, (&machine{Machine: Machine{Portal: deploy.PortalName(1)}}).recordPortalMachine(dir))
	flags := string(mustReadFile(t, filepath.Join(dir, localPortalFlagsFile)))
	require.Contains(t, flags, "--listen 127.0.0.1:8080")
	require.NotContains(t, flags, "--no-clock")
}

func TestLostMachineDoesNotBlockTheOtherPortal(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 1)
	c := newMarketplaceWithPortals(t, 2).Cluster
	self, err := os.Executable()
	require.NoError(t, err)
	const lost = "ssh://127.0.0.1:1" // the host of the replicas, on a closed port
	require.NoError(t, os.WriteFile(c.Path("portal-0/"+destinationFile), []byte(lost), 0o644))
	o := Options{SSHConfig: config, Programs: []string{self}, Say: t.Logf, Portals: []string{"", "m0"}}
	_, err = DeployPortals(t.Context(), c, o)
	require.ErrorContains(t, err, "--exclude portal-0")
	require.Equal(t, "1", machines[0].countServiceStarts(t))

	byName, byReplica := o, o
	byName.WithoutServices, byReplica.Without = []string{"portal-0"}, []int{0}
	for i, o := range []Options{byName, byReplica} {
		flags := fmt.Sprint("FLAGS=--listen :808", i)
		require.NoError(t, os.WriteFile(c.Path("portal-1/portal.env"), []byte(flags), 0o644))
		list, err := DeployPortals(t.Context(), c, o)
		require.NoError(t, err)
		require.Len(t, list, 1)
		require.Equal(t, flags, machines[0].runDirectly(t, "cat "+portalFlagsFile))
		require.Equal(t, fmt.Sprintf("http://%s:808%d\n", machines[0].address, i),
			string(mustReadFile(t, c.Path("portal-1/url"))))
	}
	o.WithoutServices = []string{"portal-2"}
	_, err = CheckServices(t.Context(), c, o)
	require.ErrorContains(t, err, "does not exist")
}
