// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/workloads/market"
)

// Certificates and timestamps in the recorded files grow old. These functions refresh an unpacked copy, so that a test
// has the same result on every date.

// renewCertificates replaces the CA and renews the certificates if they are due, as an operator would.
func renewCertificates(t *testing.T, c *deploy.Cluster) {
	read := func() *deploy.Certificates {
		certificates, err := c.Certificates(t.Context(), time.Now(), deploy.Lifetimes{})
		require.NoError(t, err)
		return certificates
	}
	if certificates := read(); certificates.Authorities[0].Due != "" {
		_, err := certificates.AddAuthority()
		require.NoError(t, err)
	}
	if certificates := read(); certificates.Due() > 0 {
		require.NoError(t, certificates.Renew(false))
	}
}

// refreshLastSaleTimes edits a device's file of payment promises (format version 1): it sets the time of each channel's
// last sale to now. Once the recording is a day old, the device would otherwise redeem its promises at startup. The
// signed promises do not change.
func refreshLastSaleTimes(t *testing.T, path string) {
	const (
		slotSize   = 128
		timeAt     = market.PromiseSize + 8 // offset of the time, which follows the number of readings
		checksumAt = timeAt + 8 + 8         // offset of the checksum, which follows the last reading
	)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	redated := 0
	for at := slotSize; at+slotSize <= len(data); at += slotSize {
		slot := data[at:]
		if crc32.ChecksumIEEE(slot[:checksumAt]) == binary.BigEndian.Uint32(slot[checksumAt:]) {
			binary.BigEndian.PutUint64(slot[timeAt:], uint64(time.Now().UnixMilli()))
			binary.BigEndian.PutUint32(slot[checksumAt:], crc32.ChecksumIEEE(slot[:checksumAt]))
			redated++
		}
	}
	require.Positive(t, redated, "%s has no promise", path)
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

// simulateReboot edits a device's file of ledger records (format version 1), so that the records belong to another boot.
// On the machine that recorded them, their age would otherwise count until its next reboot.
func simulateReboot(t *testing.T, path string) {
	var file map[string]json.RawMessage
	readJSON(t, path, &file)
	require.Contains(t, file, "Boot")
	file["Boot"] = json.RawMessage(`{"ID": "another boot", "Seconds": 1}`)
	data, err := json.Marshal(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, data, 0o600))
}
