// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

func planMarketplace(t *testing.T, machines string, set ...string) (*openedSuite, error) {
	w, _ := newCapturingIO()
	o := SweepOptions{Suite: "marketplace", Results: "results", DryRun: true, Set: set}
	o.Machines.Machines = strings.Fields(machines)
	x, err := openSuite(w, o)
	require.NoError(t, err)
	require.NoError(t, x.selectStore(t.Context(), w, o))
	return x, x.adaptToMachines(t.Context(), w, o, suite.Shard{}, nil)
}

func clusterSizes(cells []*suite.Cell) (list []int) {
	for _, c := range cells {
		list = append(list, c.Scenario.N)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func TestSweepMeasuresTheSizesThatFitAndSimulatesAll(t *testing.T) {
	t.Chdir(t.TempDir())
	w, _ := newCapturingIO()
	for machines, want := range map[string][]int{"a b c d": {4}, "a b c d e f g h": {4, 7}} {
		x, err := planMarketplace(t, machines)
		require.NoError(t, err)
		require.Equal(t, want, clusterSizes(x.cells))
		require.Equal(t, scenario.Cluster, x.cells[0].Scenario.Mode)
		require.Equal(t, []int{4, 7, 10, 16}, clusterSizes(x.openSimulatedTwin(w).cells))
	}
	_, err := planMarketplace(t, "a b c")
	require.ErrorContains(t, err, "3 machines, but the smallest cluster of the suite has 4 replicas")
	require.Equal(t, exit.Usage, exit.Code(err))
	_, err = planMarketplace(t, "a b c d", "costs=pi4")
	require.ErrorContains(t, err, "name both files")
}

func TestCalibrationSetsTimeoutsAndBelongsToItsMachines(t *testing.T) {
	testenv.Slow(t)
	t.Chdir(t.TempDir())
	bin := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\necho \"hostname $3\"\n"), 0o755))
	links, err := topology.Source("lte-m")
	require.NoError(t, err)
	board, err := profile.Load("pi4")
	require.NoError(t, err)
	dir := filepath.Join("results", "marketplace-cluster", calibrationDir)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	for name, data := range map[string][]byte{
		topologyFile: links, profileFile: board.Encode(),
		machinesFile: []byte(`[{"host": "a"}, {"host": "b"}, {"host": "c"}, {"host": "d"}]`),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
	w, _ := newCapturingIO()
	x, err := planMarketplace(t, "a b c d e")
	require.NoError(t, err)
	require.Contains(t, x.cells[0].Scenario.Derived(), "options.delta")
	require.Equal(t, x.cells[0].Scenario.Options.Set, x.openSimulatedTwin(w).cells[0].Scenario.Options.Set)
	require.Equal(t, x.cells[0].Scenario.Workload.Options.Set, x.openSimulatedTwin(w).cells[0].Scenario.Workload.Options.Set)

	var stderr strings.Builder
	o := SweepOptions{Suite: "marketplace", Results: "results", DryRun: true, Rerun: "all"}
	o.Machines.Machines = strings.Fields("a b c d")
	rerun, err := o.check()
	require.NoError(t, err)
	again, err := openSuite(w, o)
	require.NoError(t, err)
	again.store = x.store
	require.NoError(t, again.adaptToMachines(t.Context(), IO{Err: &stderr}, o, suite.Shard{}, rerun))
	require.Contains(t, stderr.String(), "min: calibration")
	require.False(t, again.shouldRecalibrate(w, suite.Shard{N: 2}, rerun))

	second := &openedSuite{store: x.store}
	require.NoError(t, x.lockMachines())
	require.ErrorContains(t, second.lockMachines(), "another sweep")
	require.NoError(t, x.closeBench())

	merged := store.At("merged")
	require.NoError(t, mergeCalibration(merged, x.store))
	require.Len(t, calibratedMachines(merged), 4)
	require.NoError(t, os.WriteFile(filepath.Join("merged", calibrationDir, topologyFile), nil, 0o644))
	require.ErrorContains(t, mergeCalibration(merged, x.store), "different calibrations")

	for _, others := range []string{"a b c e", "a b c d e f g"} {
		x, err = planMarketplace(t, others)
		require.NoError(t, err)
		require.Nil(t, x.cells[0].Scenario.TopologyFile)
		require.Equal(t, "results/marketplace-cluster.2-sim", x.openSimulatedTwin(w).store.Dir)
	}
}

func TestMachinesLeaveTheModesOfAMixedSuite(t *testing.T) {
	t.Chdir(t.TempDir())
	text := "{suite: s, base: {protocol: pbft}, runs: [{name: real, set: {mode: cluster}}]}"
	require.NoError(t, os.WriteFile("s.yaml", []byte(text), 0o644))
	w, _ := newCapturingIO()
	o := SweepOptions{Suite: "s.yaml"}
	o.Machines.Machines = strings.Fields("a b c d")
	x, err := openSuite(w, o)
	require.NoError(t, err)
	require.Equal(t, "s", x.suite.Name)
	require.Equal(t, scenario.Sim, x.cells[0].Scenario.Mode)
}
