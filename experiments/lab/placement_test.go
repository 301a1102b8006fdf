// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
)

func writeInputFile(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

const cityPings = ",Zürich,New York,Москва,Moon,Broken\nZürich,,80,40,2600,0\nNew York,,,120,2600,down\nМосква,,,,2600,\n"

func resolveScenario(t *testing.T, set ...string) *scenario.Scenario {
	s, err := loadScenario(run.Catalog(), "{protocol: chain, n: 7, duration: 1s}", set)
	require.NoError(t, err)
	return s
}

func TestPlacementInSimulatorAndOnShapedLinks(t *testing.T) {
	table := "topology=" + writeInputFile(t, "p.csv", cityPings)
	for _, c := range []struct {
		set, text string
		// latencyMS is the time from Zurich along the chain and back.
		latencyMS float64
	}{
		{"placement=spread", "round-robin: Zurich 0, 3, 6; New York 1, 4; Москва 2, 5", 240},
		{"placement=grouped", "grouped: Zurich 0-2; New York 3-4; Москва 5-6", 120},
		{"replica_sites=[Москва, Москва, Zürich]", "explicit: Москва 0, 1, ... (5 replicas); Zurich 2, 5", 120},
	} {
		set := []string{table, "sites=Zurich, New York, Москва", "clients=1", "costs=none", c.set}
		out, err := run.Sim(t.Context(), run.Catalog(), resolveScenario(t, set...), run.Options{})
		require.NoError(t, err)
		require.Equal(t, c.text, placementRows(out.Result.Placement)[0][1])
		require.InDelta(t, c.latencyMS, float64(out.Result.LatencyMS.P50)/1e6, 5, c.set)

		source, err := run.Shape(resolveScenario(t, append(set, "mode=local")...))
		require.NoError(t, err)
		shaped, err := topology.Parse("shaped", source)
		require.NoError(t, err)
		require.Equal(t, out.Result.Sim.TopologyHash, shaped.Hash)
		require.Equal(t, []int{0, 1, 2}, shaped.Gateways, "only replicas move")
	}
}

func TestDelaysFollowPlacement(t *testing.T) {
	table := "topology=" + writeInputFile(t, "p.csv", cityPings)
	delays := func(set string) scenario.Delays {
		d, err := assembly.Delays(resolveScenario(t, table, "sites=Zurich,New York,Moon", "n=31", set))
		require.NoError(t, err)
		return d
	}
	spread := delays("placement=spread")
	require.Less(t, delays("replica_sites=Zurich,New York").Replica, spread.Replica/10)
	require.Less(t, delays("placement=grouped").Expected.Latency, spread.Expected.Latency/2)
}

func TestDryRunNamesSites(t *testing.T) {
	for set, want := range map[string]string{
		"n=4": "unused sites: 3 of 7 (",
		"sites=tokyo,sydney,oregon,ireland,São Paulo": "3 at ireland, 3 at São Paulo\n",
	} {
		var out, log bytes.Buffer
		o := SimOptions{File: "{protocol: pbft, topology: wan}", Set: []string{set}, DryRun: true}
		require.NoError(t, Sim(t.Context(), IO{Out: &out, Err: &log}, o))
		require.Contains(t, log.String(), want)
		_, err := loadScenario(run.Catalog(), out.String(), nil)
		require.NoError(t, err)
	}
}

func TestAxisOfSitesExpandsFromRecordedFiles(t *testing.T) {
	table := writeInputFile(t, "p.csv", cityPings)
	const text = "{suite: s, base: {protocol: pbft, placement: grouped}, matrix: {n: [4, 7]}}"
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	s, err = s.With([]string{"topology=" + table, "sites=[[Zurich, Moon], [Москва, New York]]"})
	require.NoError(t, err)
	c := run.Catalog()
	cells, err := s.Expand(c)
	require.NoError(t, err)
	require.Len(t, cells, 4)
	require.Contains(t, cells[0].Label(), "sites=Zurich+Moon")

	require.NoError(t, os.Remove(table))
	c.Files = map[string]*scenario.File{}
	for _, cell := range cells {
		c.Files[cell.Scenario.TopologyFile.Path] = cell.Scenario.TopologyFile
	}
	again, err := s.Expand(c)
	require.NoError(t, err)
	for i := range cells {
		require.Equal(t, cells[i].ID, again[i].ID)
	}
}

func TestUnsupportedTopologyFilesListTheFormats(t *testing.T) {
	for name, content := range map[string]string{"a.gml": "graph [\n]\n", "a.md": "| a | b |\n", "lte.up": "0\n4\n"} {
		path := writeInputFile(t, name, content)
		_, err := loadScenario(run.Catalog(), "{protocol: pbft}", []string{"topology=" + path})
		require.ErrorContains(t, err, ".csv or .tsv")
		require.ErrorContains(t, List(IO{}, "topologies", path), ".csv or .tsv")
	}
}

func TestChainBatchesUnderEveryPlacement(t *testing.T) {
	testenv.Campaign(t)
	for _, placement := range []string{"placement=spread", "placement=grouped"} {
		var bytes []float64
		for _, batch := range []string{"options.chain_batch=1", "options.chain_batch=64"} {
			s := resolveScenario(t, append(threeSites, "n=49", "clients=48", "window.warmup=6s", "duration=6s",
				"workload.think=20ms", placement, batch)...)
			out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
			require.NoError(t, err)
			bytes = append(bytes, out.Result.Cost.BytesPerReq.Float())
		}
		require.Less(t, bytes[1], bytes[0]/2, placement)
	}
}
