// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
)

type portalStatus struct {
	Chain            uint64
	Genesis, Cluster string
	Applied          uint64 `json:",string"`
}

// portalDevice has the fields of a device that the demo never changes.
type portalDevice struct{ Device, Key, Owner, Head string }

// TestDemo reopens the demo marketplace of a released revision: it is the same ledger, has the same devices, and
// accepts new transactions.
func TestDemo(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "portal/demo.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		var want struct {
			Status  portalStatus
			Devices []portalDevice
		}
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		dir, c := openDemo(t, archive)
		url, _ := startServer(t, testenv.Program(t, "edgebft"), "portal", "demo", dir)
		p := demoPortal{t, dir, url}

		height := max(p.status().Applied, want.Status.Applied)
		testenv.Eventually(t, "the ledger advances", func() bool { return p.status().Applied > height })
		status := p.status()
		status.Applied = want.Status.Applied
		require.Equal(t, want.Status, status)
		var devices struct{ Items []portalDevice }
		p.get("/v1/devices", &devices)
		// If the released demo had no weather station, the current demo adds one to the ledger.
		if seed, err := founders.ReadSeed(filepath.Join(dir, "keys", "weather-station.key")); err == nil {
			devices.Items = slices.DeleteFunc(devices.Items, func(d portalDevice) bool {
				return d.Key == fmt.Sprintf("%x", [32]byte(seed.Public())) && !slices.Contains(want.Devices, d)
			})
		}
		require.Equal(t, want.Devices, devices.Items)
		requireRecoveredFromLog(t, c)
	})
}

// A stored demo's last clock tick is long ago. That is a fault of a running cluster, but not of a starting cluster.
func TestOnlyStatusWarnsOfStoppedLedgerTime(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	_, c := openDemo(t, filepath.Join("testdata", testenv.LastRelease(t), "portal", "demo.tar.zst"))
	warns := func(command string) bool {
		out, err := exec.Command(testenv.Program(t, "edgebft"), "cluster", command, c.Dir).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.Contains(string(out), "ledger time has stood still")
	}
	require.False(t, warns("up"))
	testenv.Eventually(t, "cluster status warns", func() bool { return warns("status") })
}

// openDemo unpacks a demo and prepares its cluster to run on this machine.
func openDemo(t *testing.T, archive string) (dir string, c *deploy.Cluster) {
	dir = filepath.Join(unpack(t, archive), "demo")
	return dir, openMarketplace(t, dir)
}

// openMarketplace prepares the cluster in an unpacked marketplace's directory to run on this machine.
func openMarketplace(t *testing.T, dir string) *deploy.Cluster {
	reassignPorts(t, filepath.Join(dir, "cluster"))
	c, err := deploy.Open(filepath.Join(dir, "cluster"), run.Catalog())
	require.NoError(t, err)
	renewCertificates(t, c)
	t.Cleanup(func() { stopReplicas(t, c) })
	return c
}

// startPortal starts a cluster's portal without a broker, and with a rate limit that allows polling.
func startPortal(t *testing.T, c *deploy.Cluster, flags ...string) (url string, stop func()) {
	args := append([]string{"portal", "serve", c.Dir, "--mqtt=", "--reads=10000", "--log=warn"}, flags...)
	return startServer(t, testenv.Program(t, "edgebft"), args...)
}

// demoPortal is a running portal of the demo in dir.
type demoPortal struct {
	t        *testing.T
	dir, url string
}

func (p demoPortal) get(path string, into any) {
	require.NoError(p.t, client.New(p.url).Get(p.t.Context(), path, into), path)
}

// requireResponses checks that the portal's responses contain the recorded responses, which are keyed by path.
func (p demoPortal) requireResponses(recorded map[string]any) {
	require.NotEmpty(p.t, recorded)
	for path, was := range recorded {
		var is any
		p.get(path, &is)
		require.Empty(p.t, missingOrChanged(path, was, is))
	}
}

// awaitCurrentTime waits until ledger time has advanced twice. The first change may come from a recorded block that the
// portal lacked; the second shows that the clock has ended the outage since the recording.
func (p demoPortal) awaitCurrentTime() {
	var s struct{ Time string }
	p.get("/v1/status", &s)
	for range 2 {
		before := s.Time
		p.await("/v1/status", &s, func() bool { return s.Time != before })
	}
}

func (p demoPortal) status() (s portalStatus) {
	p.get("/v1/status", &s)
	return s
}
