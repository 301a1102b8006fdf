// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/testenv"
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
	each(t, "portal/demo.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		var want struct {
			Status  portalStatus
			Devices []portalDevice
		}
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		dir := filepath.Join(unpack(t, archive), "demo")
		move(t, filepath.Join(dir, "cluster"))
		c, err := deploy.Open(filepath.Join(dir, "cluster"), run.Catalog())
		require.NoError(t, err)
		t.Cleanup(func() { down(t, c) })

		cmd := exec.CommandContext(t.Context(), testenv.Program(t, "edgebft"), "portal", "demo", dir, "--listen", "127.0.0.1:0", "--quiet")
		cmd.Stderr = t.Output()
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		lines := bufio.NewScanner(out)
		require.True(t, lines.Scan(), "the demo printed no address")
		get := func(path string, into any) {
			response, err := http.Get(lines.Text() + path)
			require.NoError(t, err)
			defer response.Body.Close()
			require.Equal(t, http.StatusOK, response.StatusCode)
			require.NoError(t, json.NewDecoder(response.Body).Decode(into))
		}

		var first, status portalStatus
		get("/v1/status", &first)
		testenv.Eventually(t, "the ledger advances", func() bool {
			get("/v1/status", &status)
			return status.Applied > max(first.Applied, want.Status.Applied)
		})
		status.Applied = want.Status.Applied
		require.Equal(t, want.Status, status)
		var devices struct{ Items []portalDevice }
		get("/v1/devices", &devices)
		require.Equal(t, want.Devices, devices.Items)
		whole(t, c)

		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, cmd.Wait())
	})
}
