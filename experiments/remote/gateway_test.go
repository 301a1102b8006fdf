// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestGatewayIsInstalledOnceWithItsKeys(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 2)
	c := newMarketplace(t)
	id, err := c.IdentityToChange("clients-0", false)
	require.NoError(t, err)
	require.NoError(t, c.NewIdentityKey(&id, time.Now()))
	c.Clients = append(c.Clients, id.Grant)
	self, err := os.Executable()
	require.NoError(t, err)
	o := Options{SSHConfig: config, Programs: []string{self}, Say: t.Logf}
	install := func(hosts map[string]string) error {
		o := o
		o.Gateways = hosts
		_, err := DeployGateways(t.Context(), c.Cluster, o)
		return err
	}
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(c.Path("clients-0/"+name), []byte(text), 0o600))
	}
	require.ErrorContains(t, install(map[string]string{"portal-0": "m0"}), "not a clients-N identity")

	write("gateway.db", "keys")
	require.NoError(t, install(map[string]string{"clients-0": "m0"}))
	require.NoFileExists(t, c.Path("clients-0/gateway.db"))
	write("gateway.db", "stale")
	require.NoError(t, install(nil))
	require.Equal(t, "1", machines[0].countServiceStarts(t))
	require.Equal(t, "keys", machines[0].runDirectly(t, "cat "+gatewayNodeDir+"/gateway.db"))

	write("token", "secret")
	write(localGatewayFlagsFile, "FLAGS=--token-file token")
	require.NoError(t, install(nil))
	require.Equal(t, "2", machines[0].countServiceStarts(t))
	require.Equal(t, "600", machines[0].runDirectly(t, "stat -c %a "+gatewayNodeDir+"/token; echo FLAGS= >"+gatewayFlagsFile))
	require.ErrorContains(t, install(nil), "its flags were not deployed from this directory")
	require.ErrorContains(t, install(map[string]string{"clients-0": "m1"}), "must not run twice")

	_, err = Uninstall(t.Context(), c.Cluster, UninstallOptions{Options: o, Hosts: []string{"m0"}})
	require.ErrorContains(t, err, "m0 has the gateway of clients-0")
	_, err = Uninstall(t.Context(), c.Cluster, UninstallOptions{Options: o, Hosts: []string{"m0"}, Force: true})
	require.NoError(t, err)
	require.Empty(t, machines[0].listInstalled(t))
	require.Empty(t, deployedDestination(c.Cluster, "clients-0"))
}
