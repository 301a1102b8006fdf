// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListenNote(t *testing.T) {
	for flags, want := range map[string]string{
		"":                           "loopback only",
		"--listen 127.0.0.1:8080":    "loopback only",
		"--listen=pi4:8080":          "may resolve to loopback",
		"--listen :8080":             "^$",
		"--listen 192.168.1.11:8080": "^$",
	} {
		require.Regexp(t, want, portalReachabilityNote("FLAGS="+flags), flags)
	}
}
