// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

// One command opens a marketplace with devices, ends when it is interrupted, and goes on where it was.
func TestDemo(t *testing.T) {
	edgebft, dir := binary(t), t.TempDir()
	applied := ""
	for range 2 {
		cmd := exec.Command(edgebft, "portal", "demo", "shop", "--listen", "127.0.0.1:0")
		cmd.Dir = dir
		log := new(strings.Builder)
		cmd.Stderr = log
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Process.Kill() })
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
		require.GreaterOrEqual(t, len(status.Applied), len(applied), "it goes on")
		// All devices are there once the last one was offered, which events tell, the earlier ones included.
		events, err := http.Get(url + "/v1/events?type=deviceCheckedIn&after=0.0")
		require.NoError(t, err)
		if applied == "" {
			stream := bufio.NewScanner(events.Body)
			for offered := 0; offered < len(demoDevices)+1; {
				require.True(t, stream.Scan())
				if strings.HasPrefix(stream.Text(), "event: deviceCheckedIn") {
					offered++
				}
			}
		}
		require.NoError(t, events.Body.Close())
		var devices struct{ Items []struct{ CheckedIn bool } }
		get("/v1/devices", &devices)
		require.Len(t, devices.Items, len(demoDevices)+1, "with the charging station")
		for _, d := range devices.Items {
			require.True(t, d.CheckedIn)
		}
		said, err := exec.Command(edgebft, "portal", "compare", url, url).CombinedOutput()
		require.NoError(t, err, "%s", said)
		require.Contains(t, string(said), "no difference")
		require.ErrorContains(t, exec.Command(edgebft, "portal", "compare", url, url, "things").Run(), fmt.Sprint(exit.Usage))
		for range 5 { // the devices have theirs, from the same address
			a, err := http.Get(url + "/v1/events")
			require.NoError(t, err)
			defer a.Body.Close()
			require.Equal(t, http.StatusOK, a.StatusCode)
		}
		get("/v1/status", &status)
		applied = status.Applied
		// Each device follows the events, and pages still can.
		for range 4 {
			events, err := http.Get(url + "/v1/events")
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, events.StatusCode)
			defer events.Body.Close()
		}
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		require.NoError(t, cmd.Wait(), log)
	}
}
