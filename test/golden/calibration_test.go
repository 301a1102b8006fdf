// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestCalibration runs a simulation with a hardware profile that a release measured. The throughput of one client on a
// LAN is determined by the profile's costs. It must therefore stay close to the release's result, even if the protocols
// and the network model change.
func TestCalibration(t *testing.T) {
	testenv.Slow(t)
	forEachGoldenFile(t, "calibration/sim.json", func(t *testing.T, file string) {
		var want, got struct {
			Throughput float64 `json:"throughput_tps"`
		}
		readJSON(t, file, &want)
		out := runEdgebft(t, filepath.Dir(file), "sim", "--protocol", "pbft", "--clients", "1", "--duration", "2s",
			"--set", "costs=profile.yaml", "--json")
		require.NoError(t, json.Unmarshal([]byte(out), &got))
		require.InEpsilon(t, want.Throughput, got.Throughput, 0.05)
	})
}
