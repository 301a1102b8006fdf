// SPDX-License-Identifier: Apache-2.0

//go:build unix

package hostprobe

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBitRateIsTheSendingRateThatIwReports(t *testing.T) {
	const connected = "Connected to 02:00:00:00:01:00 (on wlan0)\n\tSSID: tx bitrate: 1.0 MBit/s\n\trx bitrate: 1.0 MBit/s\n"
	for output, want := range map[string]float64{
		connected + "\ttx bitrate: 7.2 MBit/s MCS 0 short GI\n": 7.2e6,
		connected + "\ttx bitrate: 433.3 MBit/s\n":              433.3e6,
		connected + "\ttx bitrate: (unknown)\n":                 0,
		"Not connected.\n":                                      0,
	} {
		dir := t.TempDir()
		script := "#!/bin/sh\n[ \"$*\" = 'dev wlan0 link' ] && printf '%s' '" + output + "'\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, "iw"), []byte(script), 0o755))
		t.Setenv("PATH", dir)
		require.InDelta(t, want, bitRate(t.Context(), "wlan0"), 1, output)
	}
}
