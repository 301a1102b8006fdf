// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDemoVerifierResumesBothCameras(t *testing.T) {
	t.Chdir(t.TempDir())
	// Each iteration merges the second camera's state file into the main file, which does not exist initially. The last
	// iteration merges the same record again, as happens after an interrupted merge.
	for _, second := range []string{`[{"epoch": 1}]`, `null`, `[{"epoch": 2}]`, `[{"epoch": 2}]`} {
		require.NoError(t, os.WriteFile("voter-camera-1.json", []byte(second), 0o600))
		_, err := verifierStateFile(".", "voter")
		require.NoError(t, err)
		require.NoFileExists(t, "voter-camera-1.json")
	}
	path, err := verifierStateFile(".", "voter")
	require.NoError(t, err)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.JSONEq(t, `[{"epoch": 1}, {"epoch": 2}]`, string(text))
}

func TestDemoAuctionsSellAMonth(t *testing.T) {
	for recorded, hours := range map[uint64]float64{0: 720, 4: 720, 48: 48} {
		require.Equal(t, hours, deviceRecord{Term: recorded * 3_600_000}.accessDuration().Hours())
	}
	for _, x := range appliances {
		require.GreaterOrEqual(t, 4*x.minPrice, 720*x.hourPrice, x.title)
	}
	for _, x := range append(allSensors, cityCamera) {
		require.GreaterOrEqual(t, 4*x.minPrice, 720*x.hourlyPrice, x.title)
	}
}
