// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
)

const farmWithAShed = `schema: 1
name: farm
doc: the first board is far from the access point
links: {l: {up: unlimited, down: unlimited}}
channels: {wifi: {rate: 72.2Mbit/s}}
places:
  - {name: shed, link: l, channel: wifi, host: 127.0.0.2, radio: {rate: 7.2Mbit/s}}
  - {name: barn, link: l, channel: wifi, host: 127.0.0.3, radio: {errors: 20%}}
  - {name: house, link: l, channel: wifi}
  - {name: rack, link: l, host: 127.0.0.5}
within: {delay: {median: 10us}}
default: {delay: {median: 10us}}
replicas: [shed, barn, house, rack]
clients: [house]
`

func TestChooseOrdersTheBoardsByTheirRadios(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "farm.yaml")
	require.NoError(t, os.WriteFile(file, []byte(farmWithAShed), 0o644))
	w, out := newCapturingIO()
	o := ChooseOptions{Set: []string{"topology=" + file, "nodes=4", "devices=20", "interval=1s"}, Out: filepath.Join(dir, "c.yaml")}
	o.Sweep.Results = dir
	require.NoError(t, Choose(t.Context(), w, o))
	require.Contains(t, out.String(), "rack (127.0.0.5): replica 0, the first leader and the active portal")
	require.Contains(t, out.String(), "--hosts 127.0.0.5,HOST-AT-HOUSE,127.0.0.3,127.0.0.2\n")
	require.NotContains(t, out.String(), "cluster up")

	cluster := ClusterOptions{Dir: filepath.Join(dir, "c"), File: o.Out, Fsync: "never", Log: "info"}
	err := ClusterInit(w, cluster)
	require.ErrorContains(t, err, "shaped links between processes cannot emulate")
	require.Equal(t, exit.Usage, exit.Code(err))

	cluster.Hosts = []string{"127.0.0.5", "127.0.0.4", "127.0.0.3", "127.0.0.2"}
	cluster.Set = []string{"wifi.errors=10%"}
	require.NoError(t, ClusterInit(w, cluster))
	model, err := topology.Load(filepath.Join(cluster.Dir, "model", "topology.yaml"))
	require.NoError(t, err)
	require.Equal(t, []int{3, 2, 1, 0}, model.Replicas)
	require.EqualValues(t, 100_000, model.RadioOf(2).ErrorsPPM)

	cluster.Dir, cluster.File = filepath.Join(dir, "flags"), ""
	cluster.Set = append(cluster.Set, "protocol=pbft", "topology=site-2.4ghz")
	require.NoError(t, ClusterInit(w, cluster))
	require.FileExists(t, filepath.Join(cluster.Dir, "model", "topology.yaml"))
}

func TestSweepRefusesRadiosBetweenLocalProcessesBeforeAnyRun(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "suite.yaml")
	text := "{suite: s, mode: local, base: {protocol: pbft, topology: site-2.4ghz}, matrix: {wifi.errors: [0%, 10%]}}"
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	w, _ := newCapturingIO()
	err := Sweep(t.Context(), w, SweepOptions{Suite: file, Results: dir})
	require.ErrorContains(t, err, "shaped links between processes cannot emulate")
	require.Equal(t, exit.Usage, exit.Code(err))
}
