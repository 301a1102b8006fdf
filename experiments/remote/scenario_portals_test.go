// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
)

func TestScenarioPortalsFollowTheirReplicas(t *testing.T) {
	s, err := scenario.Parse("site", []byte("{protocol: chain, portals: 2, workload: {app: market}}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	dir := t.TempDir()
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{
		Scenario: s, Hosts: []string{"a", "b", "c", "d"}, Fsync: "never", Log: "warn", Now: time.Now(),
	}))
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	labels := func(o Options) (list []string) {
		all, err := portalMachines(c.Cluster, &o)
		require.NoError(t, err)
		for _, m := range all {
			require.True(t, cluster.IsScenarioPortal(c.Path(m.Portal)))
			require.Equal(t, m.Portal, (&Found{portalIdentity: m.expectedPortalIdentity}).installedPortal(c.Cluster).Name,
				"uninstall recognises it")
			list = append(list, m.label())
		}
		return list
	}
	require.Equal(t, []string{"gateway-0, pi@a", "gateway-1, pi@b"}, labels(Options{User: "pi"}))
	require.Equal(t, []string{"gateway-1, x"}, labels(Options{Without: []int{0}, Machines: []string{"x", "y", "z"}}))
	_, err = portalMachines(c.Cluster, &Options{Portals: []string{"c"}})
	require.ErrorContains(t, err, "omit --portals")
}
