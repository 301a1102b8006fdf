// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"bufio"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// One command starts a marketplace with devices. It exits when interrupted, and resumes when rerun.
func TestDemo(t *testing.T) {
	testenv.Slow(t)
	testenv.Unix(t, "real replicas")
	edgebft, dir := testenv.Program(t, "edgebft"), t.TempDir()
	applied := ""
	for run := range 2 {
		cmd := testenv.Command(t, edgebft, "portal", "demo", "shop", "--listen", "127.0.0.1:0")
		cmd.Dir = dir
		cmd.Stderr = t.Output()
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		started := time.Now()
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGINT), cmd.Wait() })
		lines := bufio.NewScanner(out)
		require.True(t, lines.Scan(), "no address")
		url := lines.Text()
		get := func(path string, into any) {
			a, err := http.Get(url + path)
			require.NoError(t, err)
			defer a.Body.Close()
			require.Equal(t, http.StatusOK, a.StatusCode)
			require.NoError(t, json.NewDecoder(a.Body).Decode(into))
		}
		var status struct{ Applied string }
		get("/v1/status", &status)
		require.GreaterOrEqual(t, len(status.Applied), len(applied), "the demo resumes its ledger")
		// Wait until all devices have checked in. The stream also replays earlier events.
		events, err := http.Get(url + "/v1/events?type=deviceCheckedIn&after=0.0")
		require.NoError(t, err)
		if applied == "" {
			stream := bufio.NewScanner(events.Body)
			for offered := 0; offered < len(appliances)+len(allSensors)+2; {
				require.True(t, stream.Scan())
				if strings.HasPrefix(stream.Text(), "event: deviceCheckedIn") {
					offered++
				}
			}
		}
		require.NoError(t, events.Body.Close())
		checkForecasts(t, url, filepath.Join(dir, "shop", "keys"), started)
		var devices struct {
			Items []struct {
				CheckedIn bool
				Hops      int
				Device    string
			}
		}
		get("/v1/devices", &devices)
		require.Len(t, devices.Items, len(appliances)+len(allSensors)+3, "with charger, meter and weather station")
		weather := fmt.Sprintf("%x", weatherStation(t, filepath.Join(dir, "shop", "keys")).ID())
		for _, d := range devices.Items {
			require.True(t, d.CheckedIn || d.Hops > 1 || d.Device == weather, "only a sale checks a sensor out")
		}
		output, err := testenv.Command(t, edgebft, "portal", "compare", url, url).CombinedOutput()
		require.NoError(t, err, "%s", output)
		require.Contains(t, string(output), "no difference")
		require.ErrorContains(t, testenv.Command(t, edgebft, "portal", "compare", url, url, "things").Run(), fmt.Sprint(exit.Usage))
		for range 5 { // the devices already have event streams from the same address
			a, err := http.Get(url + "/v1/events")
			require.NoError(t, err)
			defer a.Body.Close()
			require.Equal(t, http.StatusOK, a.StatusCode)
		}
		get("/v1/status", &status)
		applied = status.Applied
		// Each simulated device holds an event stream open. Browsers must still be able to open further streams.
		for range 4 {
			events, err := http.Get(url + "/v1/events")
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, events.StatusCode)
			defer events.Body.Close()
		}
		testenv.Eventually(t, "a sample device is certified", func() bool {
			var sample struct{ Certificate string }
			get("/owner/sample", &sample)
			return sample.Certificate != ""
		})
		if run == 0 {
			sellDevices(t, url, filepath.Join(dir, "shop", "keys"))
		} else {
			for _, name := range []string{"device-0", "device-1"} {
				h, err := loadHardware(filepath.Join(dir, "shop", "keys"), name, "bob")
				require.NoError(t, err)
				testenv.Eventually(t, "a sold device publishes", func() bool {
					var activity struct{ Heard bool }
					get(fmt.Sprintf("/v1/devices/%x/activity", h.ID()), &activity)
					return activity.Heard
				})
			}
		}
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		require.NoError(t, cmd.Wait())
	}
}

// sellDevices sells two plugs, one to an account whose key the demo lacks, and sells and revokes a third.
func sellDevices(t *testing.T, url, keys string) {
	c := client.New(url)
	for i, name := range []string{"bob", "provider", "alice"} {
		h, err := loadHardware(keys, fmt.Sprint("device-", i), appliances[i].owner)
		require.NoError(t, err)
		seller, err := c.Account(t.Context(), *h.Owner)
		require.NoError(t, err)
		key, err := loadOrCreateKey(keys, name)
		require.NoError(t, err)
		buyer, err := c.Account(t.Context(), key)
		require.NoError(t, err)
		var d struct{ Head string }
		require.NoError(t, c.Get(t.Context(), fmt.Sprintf("/v1/devices/%x", h.ID()), &d))
		head, err := hex.DecodeString(d.Head)
		require.NoError(t, err)
		sale := &market.OwnershipTransfer{Device: h.ID(), PrevLink: market.Hash(head), To: buyer.Number}
		_, err = seller.Send(t.Context(), sale, market.Signer{Role: market.RoleCounterparty, Account: buyer.Number, Seed: key})
		require.NoError(t, err)
		if name == "alice" {
			_, err = buyer.Send(t.Context(), &market.DeviceRevoke{Device: h.ID()})
			require.NoError(t, err)
		}
	}
	require.NoError(t, os.Remove(filepath.Join(keys, "provider.key")))
}

func TestDemoLocksAFile(t *testing.T) {
	dir := t.TempDir()
	otherHost, err := disk.Lock(filepath.Join(dir, lockFile))
	require.NoError(t, err)
	_, err = lockDir(dir)
	require.ErrorContains(t, err, "already running")
	require.NoError(t, otherHost.Close())
	unlock, err := lockDir(dir)
	require.NoError(t, err)
	unlock()
}

func TestDemoRejectsFlagsBeforeWriting(t *testing.T) {
	for want, flags := range map[string]options{
		`did you mean "rbft"`: {listen: "127.0.0.1:0", protocol: "rbtf"},
		"trust each other":    {listen: "127.0.0.1:0", protocol: "raft"},
		"not a valid address": {listen: "8080"},
		"not an IP address":   {listen: "localhost:0", lan: true},
		"needs version 7":     {listen: "127.0.0.1:0", siteCount: 2, rules: 6},
		"3 consecutive ports": {listen: "127.0.0.1:65534", siteCount: 2},
		`did you mean "pbft"`: {listen: "127.0.0.1:0", siteCount: 2, protocol: "pbtf"},
	} {
		dir := filepath.Join(t.TempDir(), "demo")
		err := runInDir(t.Context(), &command.Env{Out: io.Discard, Err: io.Discard}, dir, flags)
		require.ErrorContains(t, err, want)
		require.ErrorAs(t, err, new(command.UsageError))
		require.NoDirExists(t, dir)
	}
}
