// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

var threeSites = []string{"topology=wan", "sites=ireland,virginia,oregon"}

func TestUplinkLimitsTheFourProtocols(t *testing.T) {
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		s := resolveScenario(t, append(threeSites, "protocol="+protocol, "n=4", "clients=48", "workload.request_bytes=2kB",
			"window.warmup=10s", "duration=20s", "uplink={up: 1Mbit/s, down: 4Mbit/s, rtt: {median: 40ms}}")...)
		out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
		require.NoError(t, err)
		r := out.Result
		require.Zero(t, r.ViewChanges, "%s: timeouts must allow for the queue", protocol)
		require.Zero(t, r.TimedOut, protocol)
		require.Equal(t, "site-uplink", r.Validity.Bottleneck, protocol)
		var mbit float64
		for _, u := range r.Uplinks {
			require.LessOrEqual(t, u.Up.Mbit.Float(), 1.0, protocol)
			mbit += u.Up.Mbit.Float()
		}
		require.Len(t, r.Uplinks, 3, "sites without hosts are left out")
		require.Positive(t, r.Committed, protocol)
		require.Greater(t, mbit, r.ThroughputTPS.Float()*2000*8/1e6, "%s: every request leaves a site", protocol)
	}
}

func TestDelaysIncludeTheOutagesOfATrace(t *testing.T) {
	trace := writeInputFile(t, "lte.csv", "time_s,rate_mbit\n0,100\n5,0\n")
	d, err := assembly.Delays(resolveScenario(t, append(threeSites, "uplink.down=100Mbit/s", "uplink.up="+trace)...))
	require.NoError(t, err)
	require.InDelta(t, 5*time.Second, d.Replica, float64(time.Second/2))
}

func TestAxisOfUplinksExpandsFromRecordedFiles(t *testing.T) {
	trace := writeInputFile(t, "lte.up", "1\n5\n")
	s, err := suite.Parse(filepath.Join(filepath.Dir(trace), "s.yaml"), []byte(`{suite: s,
base: {protocol: pbft, topology: wan, uplink: {up: lte.up, usd_gb: 1.5}}, matrix: {uplink.down: [1Mbit/s, lte.up]}}`), "")
	require.NoError(t, err)
	c := run.Catalog()
	cells, err := s.Expand(c)
	require.NoError(t, err)
	require.Len(t, cells, 2)

	require.NoError(t, os.Remove(trace))
	c.Files = map[string]*scenario.File{}
	for _, cell := range cells {
		c.Files[cell.Scenario.TopologyFile.Path] = cell.Scenario.TopologyFile
	}
	again, err := s.Expand(c)
	require.NoError(t, err)
	for i, cell := range cells {
		require.Equal(t, cell.ID, again[i].ID)
		text, err := cell.Scenario.MarshalJSON()
		require.NoError(t, err)
		recorded, err := scenario.Parse("manifest", text, scenario.AsRecorded)
		require.NoError(t, err)
		c.Files = map[string]*scenario.File{"wan": cell.Scenario.TopologyFile}
		require.NoError(t, recorded.Resolve(c))
		require.Equal(t, cell.ID, recorded.ID())
	}
}

const uplinkScenario = "{protocol: pbft, topology: wan, uplink: {up: 100kbit/s, down: 1Mbit/s}}"

func TestInvalidUplinksNameTheirKey(t *testing.T) {
	for set, want := range map[string]string{
		"uplink.up=12Mbs":        "uplink.up: give a rate such as 12Mbit/s",
		"uplink={up: 1Mbit/s}":   "uplink.down",
		"uplink.rtt.p99=1s":      "uplink.rtt",
		"uplink.loss_ppm=999999": "uplink.loss_ppm",
		"uplink.rtt=45ms":        "{median: ...}",
		"topology=lan":           "has one site",
		"topology=site-2.4ghz":   "topology file instead",
		"transport=datagram":     "needs transport tcp",
	} {
		_, err := loadScenario(run.Catalog(), uplinkScenario, []string{set})
		require.ErrorContains(t, err, want, set)
	}
}

func TestUplinkOnlyDescribesTheNetworkOfACluster(t *testing.T) {
	w := IO{Out: io.Discard, Err: io.Discard}
	o := ClusterOptions{Dir: filepath.Join(t.TempDir(), "c"), File: uplinkScenario, Fsync: "always", Log: "info"}
	require.ErrorContains(t, ClusterInit(w, o), "cannot emulate")
	for i := range 4 {
		o.Hosts = append(o.Hosts, fmt.Sprint("127.0.0.", i+1))
	}
	require.NoError(t, ClusterInit(w, o))
	text, err := os.ReadFile(filepath.Join(o.Dir, "scenario.yaml"))
	require.NoError(t, err)
	require.NotContains(t, string(text), "uplink")
	require.Contains(t, string(text), "view_change_timeout")
}

func TestWindowOfOneTraceCycleIsSteady(t *testing.T) {
	trace := writeInputFile(t, "lte.csv", "time_s,rate_mbit\n0,20\n10,0.3\n")
	s := resolveScenario(t, append(threeSites, "protocol=pbft", "clients=16", "workload.request_bytes=2kB",
		"window.warmup=1s", "duration=20s", "uplink.down=100Mbit/s", "uplink.up="+trace)...)
	out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
	require.NoError(t, err)
	require.Greater(t, out.Load.Halves[0], 2*out.Load.Halves[1])
	require.True(t, out.Result.Steady.Steady)
}
