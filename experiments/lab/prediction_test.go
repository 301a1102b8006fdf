// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/netsim/topology"
)

func TestPredictionVerdicts(t *testing.T) {
	figures := func(goodput int64, p50, p99 result.Millis) *result.Result {
		r := &result.Result{GoodputTPS: result.FixedRatio(goodput, 1), Real: new(result.Real)}
		r.LatencyMS.P50, r.LatencyMS.P99 = p50, p99
		return r
	}
	usual, silent := figures(100, 100, 200), figures(0, result.None, result.None)
	for name, c := range map[string]struct {
		predicted, measured *result.Result
		faults              []string
		code                int
	}{
		"the tail does not decide": {figures(119, 81, 900), usual, nil, exit.OK},
		"goodput":                  {figures(121, 100, 200), usual, nil, exit.Liveness},
		"median":                   {figures(100, 79, 200), usual, nil, exit.Liveness},
		"no transaction":           {silent, silent, nil, exit.Liveness},
		"fault":                    {usual, usual, []string{"portal g0 is down"}, exit.Invalid},
	} {
		p := comparePrediction(c.predicted, c.measured, c.faults)
		require.Equal(t, c.code, exit.Code(p.err()), name)
		require.NoError(t, p.printComparison(IO{Out: io.Discard, JSON: true}), name)
	}
}

// siteOptions describe a cluster whose scenario has the form that choose writes, with a topology file.
func siteOptions(t *testing.T) ClusterOptions {
	dir := t.TempDir()
	links, err := topology.Source("site-2.4ghz")
	require.NoError(t, err)
	o := ClusterOptions{
		Dir: filepath.Join(t.TempDir(), "edge"), File: filepath.Join(dir, "cluster.yaml"), Fsync: "never", Log: "warn",
		Hosts: []string{"127.0.0.1:10", "127.0.0.1:20", "127.0.0.1:30", "127.0.0.1:40"}, Portals: 1, AdoptPortals: true,
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "links.yaml"), links, 0o644))
	require.NoError(t, os.WriteFile(o.File, []byte(`{protocol: chain, f: 1, topology: links.yaml, costs: pi4, devices: 300,
  radios: 300, portals: 2, interval: 10s, workload: {app: market, options: {stories: true}}}`), 0o644))
	return o
}

func TestClusterKeepsTheModelOfItsSite(t *testing.T) {
	var warnings bytes.Buffer
	w, o := IO{Out: io.Discard, Err: &warnings}, siteOptions(t)
	require.NoError(t, ClusterInit(w, o))
	require.Contains(t, warnings.String(), "anyone can derive the keys")
	require.NoError(t, os.RemoveAll(filepath.Dir(o.File)))
	c, catalog, err := openCluster(w, o.Dir)
	require.NoError(t, err)
	require.Nil(t, c.Topology(), "real links are not shaped")
	s, err := c.Simulation(catalog, "window={warmup: 0s, measure: 3s}")
	require.NoError(t, err)
	require.Equal(t, "pi4", s.Costs)
	require.Equal(t, defaultServiceEpochCount, s.Workload.Options.Set["epochs"])
	out, err := run.Sim(t.Context(), catalog, s, run.Options{})
	require.NoError(t, err)
	require.Equal(t, "300 devices on 300 radios, through 2 portals", out.Result.Shape.String())
	require.NotEmpty(t, out.Result.Channels)
	require.InDelta(t, 90, out.Result.Committed, 30)
	require.Zero(t, out.Result.Rejected)
	require.NoError(t, c.Down(t.Context(), true))
	require.NoDirExists(t, o.Dir)
}

func TestProductionClusterAdoptsPortalsAndRefusesPredictions(t *testing.T) {
	w, o := IO{Out: io.Discard, Err: io.Discard}, siteOptions(t)
	genesis, _, err := founders.Trial(4)
	require.NoError(t, err)
	o.Genesis = filepath.Join(t.TempDir(), "genesis.yaml")
	require.NoError(t, os.WriteFile(o.Genesis, genesis.Data(), 0o644))
	require.NoError(t, ClusterInit(w, o))
	c, catalog, err := openCluster(w, o.Dir)
	require.NoError(t, err)
	require.Equal(t, "chain", c.Resolved().Protocol)
	require.Len(t, c.Portals, 2)
	_, err = c.Simulation(catalog)
	require.ErrorContains(t, err, "without --genesis")
}
