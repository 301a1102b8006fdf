// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestCapacitySimulatesDevicesOfMarketplaceOnChannel(t *testing.T) {
	for set, want := range map[string]string{
		"workload.rate=1100/s": "11000 devices on 2000 radios, through 2 portals",
		"devices=300":          "300 devices on 300 radios, through 2 portals",
		"client_hosts=16":      "2000 devices on 16 radios, through 2 portals",
		"f=3":                  "2000 devices on 1997 radios, through 4 portals",
		"portals=0":            "direct",
		"workload.app=kv":      "direct",
		"topology=lan":         "direct",
	} {
		w, out := newCapturingIO()
		sim := SimOptions{DryRun: true, Set: []string{"protocol=chain", "topology=site-2.4ghz", "workload.app=auctions", set}}
		require.NoError(t, Capacity(t.Context(), w, CapacityOptions{
			Sim: sim, Percentile: "p99", Limit: time.Second, Interval: 10 * time.Second,
		}), set)
		s, err := loadScenario(run.Catalog(), out.String(), nil)
		require.NoError(t, err, set)
		require.Contains(t, result.ShapeOf(s).String(), want, set)
	}
}

func TestSimCommandOmitsReplacedOverrides(t *testing.T) {
	require.Equal(t, "edgebft sim 'a b.yaml' --devices 9 --interval 1s --seed 2 --set 'faults=[]'", simCommand("a b.yaml",
		[]string{"clients=4", "seed=1", "workload.rate=5/s", "devices=9", "interval=1s", "faults=[]", "seed=2"}))
}

func TestChooseWritesSiteThatItSimulated(t *testing.T) {
	testenv.Campaign(t)
	dir := t.TempDir()
	choose := func(latency string) (c chooseOutput, err error) {
		w, out := newCapturingIO()
		w.JSON = true
		err = Choose(t.Context(), w, ChooseOptions{
			File: "factory", Sweep: SweepOptions{Results: dir, Jobs: 1},
			Set: []string{"nodes=3", "faults=cross-fault", "topology=lan", "devices=10", "latency=" + latency},
		})
		require.NoError(t, json.Unmarshal(out.Bytes(), &c), "%v", err)
		return c, err
	}
	c, err := choose("1s")
	require.NoError(t, err)
	require.Equal(t, 20, c.Measured[0].Devices)
	s, err := loadScenario(run.Catalog(), c.Cluster, nil)
	require.NoError(t, err)
	require.Equal(t, "10 devices on 10 radios, through 2 portals", c.Site.Shape.String())
	require.Equal(t, c.Site.Shape, result.ShapeOf(s))
	require.Equal(t, 2, c.Lifetime.History.BoardGB)
	require.Positive(t, c.Lifetime.Card.BytesPerDay)

	c, err = choose("1ms")
	require.Equal(t, exit.Liveness, exit.Code(err))
	require.Contains(t, c.Measured[0].Verdict, "before the crash")
}
